// The devices port: Kubernetes' device plugin API, and the GPUs that the peer finds itself.
//
// A grant is on disk before its container is created, so a restarted peer never hands a device out twice.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exclusiveGpuResource, sharedGpuResource } from '../../cluster/objects/kinds/gpu-requests.ts';
import type { GpuNeed } from '../../cluster/objects/kinds/gpu-requests.ts';
import type { NvidiaDriver } from '../../cluster/objects/records/nodes/gpus.ts';
import type { DeviceAccess, DeviceRequest, DevicesEvent, DevicesPort } from '../../cluster/ports/devices.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import { writeOwnFile } from '../host/ownership.ts';
import { watchPlugins } from '../host/plugin-registry.ts';
import type { Grant, GrantedAccess } from './devices/allocator.ts';
import { listenForPlugins } from './devices/kubelet-socket.ts';
import { apiVersion } from './devices/messages.ts';
import { createResources } from './devices/resources.ts';
import { findGpus } from './gpus/finder.ts';
import type { FinderOptions, GpuFinder } from './gpus/finder.ts';
import { messageOf } from './shared/errors.ts';

export interface DevicesOptions {
  /** The peer's directory. */
  readonly dir: string;
  readonly kubeletRoot: string;
  /** Where CDI specifications are. Null if the engine reads them itself. */
  readonly cdiDirs: readonly string[] | null;
  /** Without it, the node offers no GPUs of its own. */
  readonly gpus?: FinderOptions | undefined;
  readonly deliver: (event: HostEvent<'devices'>) => void;
  readonly log: (line: string) => void;
}

export interface Devices extends DevicesPort {
  close(): void;
}

interface Checkpoint {
  readonly ids: Readonly<Record<string, readonly string[]>>;
  readonly grants: readonly Grant[];
}

const checkpointFile = 'runtime/devices.json';

export async function openDevices(options: DevicesOptions): Promise<Devices> {
  const { dir, kubeletRoot, cdiDirs, deliver, log } = options;
  let saved = readCheckpoint(join(dir, checkpointFile));
  const resources = createResources(saved.ids, report, log);
  /** The last allocation of each resource, which the next one waits for. */
  const queues = new Map<string, Promise<unknown>>();
  let livePods: ReadonlySet<string> = new Set();
  const finder = options.gpus && findGpus(options.gpus, report, log);

  function save(grants: readonly Grant[]): void {
    const next = { ids: resources.ids(), grants },
      text = JSON.stringify(next);
    if (text !== JSON.stringify(saved)) writeOwnFile(dir, checkpointFile, text);
    saved = next;
  }

  function report(): void {
    try {
      save(saved.grants);
    } catch (error) {
      log(`warning: can't save the list of devices: ${messageOf(error)}`);
    }
    const found = finder?.gpus();
    const gpus =
      found?.nvidia === undefined ? found : { ...found, nvidia: { ...found.nvidia, plugin: nvidiaPlugin() } };
    const inventory = resources.inventory();
    deliver({ type: 'host', port: 'devices', event: { type: 'inventory', inventory, ...(gpus && { gpus }) } });
  }

  const live = (): Grant[] => saved.grants.filter(({ pod }) => livePods.has(pod));

  /** Saves what `decide` grants, once all earlier calls for the same queue have ended. */
  function inTurn(queue: string, decide: () => Grant | Promise<Grant>): Promise<GrantedAccess> {
    const turn = (queues.get(queue) ?? Promise.resolve()).then(async () => {
      const granted = await decide();
      const isReplaced = ({ resource, pod, container }: Grant): boolean =>
        resource === granted.resource && pod === granted.pod && container === granted.container;
      save([...live().filter((each) => !isReplaced(each)), granted]);
      return granted.allocation;
    });
    queues.set(
      queue,
      turn.catch(() => undefined),
    );
    return turn;
  }

  async function fromPlugin(name: string, request: DeviceRequest): Promise<Grant> {
    const { grantDevices } = await import('./devices/allocator.ts');
    const resource = resources.get(name) ?? { plugin: null, devices: new Map() };
    const counts = (each: Grant): boolean =>
      each.resource === name || (name === exclusiveGpuResource && each.resource === sharedGpuResource);
    return grantDevices(name, resource, request, live().filter(counts));
  }

  async function fromGpus(name: string, request: DeviceRequest, gpus: GpuFinder): Promise<GrantedAccess[]> {
    const { grantCards, otherGpuAccess, readyNvidia } = await import('./gpus/handover.ts');
    const need: GpuNeed = name === sharedGpuResource ? (request.gpu ?? {}) : { nvidia: 'all' };
    const others = await otherGpuAccess(need, gpus);
    if (need.nvidia === undefined) return [others];
    const look = await readyNvidia(gpus);
    const claimant = nvidiaPlugin() === 'slices' ? { ...request, heldCounts: {} } : request;
    return [others, await inTurn(exclusiveGpuResource, () => grantCards(name, look, claimant, live()))];
  }

  async function accessTo(name: string, request: DeviceRequest): Promise<GrantedAccess[]> {
    const isOwn = name === sharedGpuResource || (name === exclusiveGpuResource && nvidiaPlugin() === undefined);
    if (isOwn && finder !== undefined) return fromGpus(name, request, finder);
    if (name === sharedGpuResource) throw new Error('this node has no container engine');
    return [await inTurn(name, () => fromPlugin(name, request))];
  }

  /** A plugin that has left keeps its devices for a while, because it may only be restarting. */
  function nvidiaPlugin(): NvidiaDriver['plugin'] {
    const ids = [...(resources.get(exclusiveGpuResource)?.devices.keys() ?? [])];
    if (ids.length === 0) return undefined;
    return ids.some((id) => id.includes('::')) ? 'slices' : 'cards';
  }

  async function allocate(request: DeviceRequest): Promise<DeviceAccess> {
    livePods = new Set([...request.livePods, request.pod]);
    const parts: GrantedAccess[] = [];
    for (const name of Object.keys(request.counts).sort()) {
      const granted = await accessTo(name, request).catch((error: unknown) => {
        throw new Error(`can't allocate ${name}: ${messageOf(error)}`);
      });
      parts.push(...granted);
    }
    return (await import('./devices/access.ts')).accessOf(parts, cdiDirs);
  }

  if (Object.keys(saved.ids).length > 0) report();
  const stopListening = await listenForPlugins(join(kubeletRoot, 'device-plugins'), resources.register, log).catch(
    (error: unknown) => log(`warning: device plugins can't register: ${messageOf(error)}`),
  );
  const stopWatching = watchPlugins({
    dir: join(kubeletRoot, 'plugins_registry'),
    type: 'DevicePlugin',
    log,
    async register({ name, endpoint, supportedVersions }) {
      if (!supportedVersions.includes(apiVersion)) throw new Error(`it does not support the API version ${apiVersion}`);
      await resources.register(name, endpoint);
    },
    // The end of its list of devices shows when a plugin is gone.
    unregister() {},
  });
  return {
    allocate(op, request) {
      const reply = (event: DevicesEvent): void => deliver({ type: 'host', port: 'devices', op, event });
      allocate(request).then(
        (access) => reply({ type: 'allocated', access }),
        (error: unknown) => reply({ type: 'failed', message: messageOf(error) }),
      );
    },
    close() {
      stopListening?.();
      stopWatching();
      resources.close();
      finder?.close();
    },
  };
}

function readCheckpoint(path: string): Checkpoint {
  if (!existsSync(path)) return { ids: {}, grants: [] };
  try {
    return { ids: {}, grants: [], ...(JSON.parse(readFileSync(path, 'utf8')) as Partial<Checkpoint>) };
  } catch (error) {
    throw new Error(
      `${path} can't be read (${messageOf(error)}); delete the pods that use devices on this node, then that file`,
    );
  }
}
