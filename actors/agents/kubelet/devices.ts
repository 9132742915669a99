// The kubelet's side of device plugins and GPUs: it offers their devices on the Node, and adds them to containers.

import { deviceLimits } from '../../../cluster/limits/devices.ts';
import {
  exclusiveGpuResource,
  gpuNeedsAnnotation,
  gpuRequestOf,
  heldCardsOf,
  parseGpuNeeds,
  sharedGpuResource,
} from '../../../cluster/objects/kinds/gpu-requests.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { forbidsGpus } from '../../../cluster/objects/records/grants.ts';
import { gpusOn, hasGpus, noGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { NodeGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import type { DeviceAccess, DeviceInventory, DevicesEvent } from '../../../cluster/ports/devices.ts';
import { supports } from '../../../cluster/state/level.ts';
import { namespaceNamed } from '../../../cluster/state/projects/previews.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import type { PeerServices, RuntimeResult } from '../../core/services.ts';
import { ownNode } from '../own-node.ts';
import { containerNamed, initContainersOf, roleOf } from '../pod/context.ts';
import { gpuOffers, namesCards, withCardsHidden, withHistory } from './gpus.ts';

export interface DeviceManager {
  inventory(): DeviceInventory;
  /** What the Node should say about its GPUs. Undefined if it should stay as it is. */
  gpus(): NodeGpus | undefined;
  event(event: DevicesEvent): void;
  /** Calls `next` with the spec and the container's devices, at once if it asks for none. */
  attach(
    pod: Pod,
    spec: ContainerSpec,
    next: (spec: ContainerSpec) => void,
    failed: (result: RuntimeResult) => void,
  ): void;
}

export function createDeviceManager(
  services: PeerServices,
  livePods: () => readonly string[],
  changed: () => void,
): DeviceManager {
  const { host } = services;
  let plugins: DeviceInventory = {};
  let found: NodeGpus | undefined;

  function storedGpus(): NodeGpus {
    const node = ownNode(services);
    return node === null ? noGpus : gpusOn(node);
  }

  function gpus(): NodeGpus | undefined {
    if (host?.ports.devices === undefined || !supports(services.state(), 'gpus')) return undefined;
    const stored = storedGpus();
    const current = found === undefined ? stored : withHistory(found, stored);
    return hasGpus(current) || hasGpus(stored) ? current : undefined;
  }

  function inventory(): DeviceInventory {
    const current = gpus();
    return current === undefined ? plugins : { ...plugins, ...gpuOffers(current, storedGpus()) };
  }

  function heldCounts(): Record<string, number> {
    const live = livePods();
    const pods = podsOnNode(services.state(), services.self.name).filter((pod) => live.includes(pod.metadata.uid));
    return Object.fromEntries(pods.map((pod) => [pod.metadata.uid, heldCardsOf(requestOf(pod))]));
  }

  /** Other extended resources are patched into the Node, and are only counted. */
  function isHandedOver(resource: string): boolean {
    if (resource === sharedGpuResource || Object.hasOwn(plugins, resource)) return true;
    if (resource !== exclusiveGpuResource) return false;
    // The pods of a node that has lost its cards must not start without them.
    return Object.hasOwn(inventory(), resource) || ownNode(services)?.status?.capacity?.[resource] === '0';
  }

  /** Whether a container that has asked for these resources must be kept from NVIDIA's runtime. */
  function hidesCardsFrom({ metadata }: Pod, asked: readonly string[]): boolean {
    if (gpus()?.nvidia === undefined) return false;
    if (asked.some((name) => name === sharedGpuResource || name.startsWith('nvidia.com/'))) return false;
    return forbidsGpus(namespaceNamed(services.state(), metadata.namespace ?? '')?.metadata.labels);
  }

  return {
    inventory,
    gpus,
    event(event) {
      if (event.type !== 'inventory') return;
      plugins = event.inventory;
      found = event.gpus;
      changed();
    },
    attach(pod, spec, next, failed) {
      const port = host?.ports.devices;
      if (host === undefined || port === undefined) return next(spec);
      const asked = Object.entries(containerNamed(pod, spec.name).resources?.limits ?? {})
        .map(([name, amount]) => [name, quantityValue(String(amount)) ?? 0] as const)
        .filter(([, count]) => count > 0);
      const counts = asked.filter(([name]) => isHandedOver(name));
      const guarded = hidesCardsFrom(
        pod,
        asked.map(([name]) => name),
      )
        ? withCardsHidden(spec)
        : spec;
      if (counts.length === 0) return next(guarded);
      if (parseGpuNeeds(pod.metadata.annotations?.[gpuNeedsAnnotation] ?? '{}') === null) {
        const message = `the annotation ${gpuNeedsAnnotation} is not valid`;
        return failed({ ok: false, failure: { reason: 'CreateContainerError', message, retry: true } });
      }
      const gpu = gpuRequestOf(pod).shared.get(spec.name);
      const op = host.expect('devices', deviceLimits.allocateTimeoutMs, (reply) => {
        if (reply?.type === 'allocated')
          return next(withAccess(namesCards(reply.access) ? spec : guarded, reply.access));
        const message = reply?.type === 'failed' ? reply.message : 'the device plugin did not answer in time';
        failed({ ok: false, failure: { reason: 'CreateContainerError', message, retry: true } });
      });
      port.allocate(op, {
        pod: pod.metadata.uid,
        container: spec.name,
        counts: Object.fromEntries(counts),
        successorOf: predecessorsOf(pod, spec.name),
        livePods: livePods(),
        ...(gpu && { gpu, heldCounts: heldCounts() }),
      });
    },
  };
}

function predecessorsOf(pod: Pod, container: string): string[] {
  const names = initContainersOf(pod).map(({ name }) => name),
    position = names.indexOf(container);
  return (position < 0 ? names : names.slice(0, position)).filter((name) => roleOf(pod, name) === 'init');
}

/** As in Kubernetes, the container's own variables win. */
function withAccess(spec: ContainerSpec, { env, devices, groups, ...access }: DeviceAccess): ContainerSpec {
  const { security } = spec;
  return {
    ...spec,
    ...access,
    ...(groups && { security: { ...security, groups: [...new Set([...(security?.groups ?? []), ...groups])] } }),
    devices: [...(spec.devices ?? []), ...devices],
    env: [...env.filter(({ name }) => !spec.env.some((own) => own.name === name)), ...spec.env],
  };
}
