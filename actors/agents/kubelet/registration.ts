// This peer's Node object: made at its first start, corrected when what it says of this machine is wrong.
//
// What always holds: only the fields that are this peer's are written (its labels and annotations, capacity,
// allocatable, addresses, nodeInfo, pressure); Ready, taints and `unschedulable` have other writers. A Node that
// was deleted is not made again by a running peer: it may have left the cluster.

import { canonicalQuantity } from '../../../cluster/objects/quantity.ts';
import { createOp, keyOf, newborn, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { withCondition } from '../../../cluster/objects/conditions.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Condition, Node } from '../../../cluster/objects/types.ts';
import { limits } from '../../../cluster/limits.ts';
import { memoryBudgetKey } from '../../../cluster/state/capacity.ts';
import { get } from '../../../cluster/state/query.ts';
import { withRestoredSettings } from '../../../cluster/state/backups/restore.ts';
import type { Op } from '../../../cluster/state/types.ts';
import { canonicalText, sameContent } from '../../../cluster/canonical.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PeerServices, SubmitOutcome } from '../../core/services.ts';
import { runtimeLabel, runtimeOf } from '../pod/runtime-fit.ts';
import { nodeGpusAnnotation } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { NodeGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import { pausedAnnotation } from '../../../cluster/objects/records/nodes/node-pause.ts';
import { controlPlaneLabel, isWorkerNode, workerLabel } from '../../../cluster/objects/records/nodes/workers.ts';
import type { DeviceInventory } from '../../../cluster/ports/devices.ts';
import { engineFeaturesAnnotation } from '../../../cluster/ports/engine-capabilities.ts';
import { providedAddressAnnotation, withOwnAddress } from '../../../cluster/objects/network/cloud-provider.ts';
import type { Addresses } from '../../../cluster/objects/network/cloud-provider.ts';
import { membersAreControlPlane } from './control-plane.ts';
import { witnessLabel } from '../../../cluster/objects/records/nodes/witness.ts';

export interface Registration {
  start(): void;
  /** The Node object changed. */
  changed(deleted: boolean): void;
  /** The Node object is in the state as this peer wants it. */
  done(): boolean;
  node(): Node | null;
  labels(): Readonly<Record<string, string>>;
  stop(): void;
}

export const apiPortKey = 'shoal.dev/api-port';
const peerIdKey = 'shoal.dev/peer-id';

export function createRegistration(
  services: PeerServices, conditions: () => readonly Condition[] = () => [], devices: () => DeviceInventory = () => ({}),
  gpus: () => NodeGpus | undefined = () => undefined,
): Registration {
  const { self } = services;
  const key = keyOf(resources.nodes, { metadata: { name: self.name } });
  let started = false, stopped = false, writing = false, failures = 0;
  /** This run has had its Node object: from then on its deletion is somebody's wish, before it is history. */
  let registered = false, left = false;
  let timer: unknown = null;

  const stored = (): Node | null => get<Node>(services.state(), key);

  function check(): void {
    timer = null;
    if (!started || stopped || left || writing) return;
    const op = registrationOp(services, stored(), conditions(), gpus(), devices());
    registered ||= op === null;
    if (op === null) return;
    writing = true;
    services.submit([op], null, written);
  }

  function written(outcome: SubmitOutcome): void {
    writing = false;
    registered ||= outcome.ok;
    failures = outcome.ok ? 0 : failures + 1;
    if (!outcome.ok) services.trace('kubelet', 'not-registered', { reason: outcome.refusal.reason });
    const delayMs = outcome.ok ? 0
      : backoffMs(failures + 1, limits.statusRetryMsMin, limits.statusRetryMsMax);
    if (timer === null && !stopped) timer = services.clock.setTimeout(check, delayMs);
  }

  return {
    start() {
      started = true;
      check();
    },
    changed(deleted) {
      if (deleted && registered) left = true;
      else if (timer === null) check();
    },
    done: () => registrationOp(services, stored(), conditions(), gpus(), devices()) === null,
    node: stored,
    labels: () => ({ ...ownLabels(services), ...stored()?.metadata.labels }),
    stop() {
      stopped = true;
      if (timer !== null) services.clock.clearTimeout(timer);
    },
  };
}

/** What brings the Node object in line; null: nothing has to change. */
function registrationOp(
  services: PeerServices, stored: Node | null, own: readonly Condition[], gpus: NodeGpus | undefined, devices: DeviceInventory,
): Op | null {
  const labels = { ...roleLabels(services, stored), ...ownLabels(services) };
  const annotations = { ...ownAnnotations(services), ...gpus && { [nodeGpusAnnotation]: canonicalText(gpus) } };
  let conditions = stored?.status?.conditions;
  for (const condition of own) {
    const now = rfc3339(services.wallMs());
    conditions = withCondition(conditions, { ...condition, lastHeartbeatTime: now }, now);
  }
  const status = { ...ownStatus(services, stored, devices), ...conditions === undefined ? {} : { conditions } };
  if (stored === null) {
    const { name } = services.self;
    // From here on the leader keeps this label in line with the log.
    const role = services.isWitness?.(services.self.id) === true && { [witnessLabel]: 'true' };
    const metadata = { name, labels: { ...labels, ...role }, annotations };
    const taints = services.self.kubelet?.taints;
    const node = { apiVersion: 'v1', kind: 'Node', metadata, spec: { ...taints && { taints } }, status };
    const birth = { uid: services.newUid(), nowWallMs: services.wallMs() };
    return createOp(resources.nodes, newborn(withRestoredSettings(services.state(), node), birth));
  }
  // A promoted worker loses its label.
  const { [workerLabel]: _, ...keptLabels } = stored.metadata.labels ?? {};
  const { [pausedAnnotation]: __, [providedAddressAnnotation]: ___, ...keptAnnotations } = stored.metadata.annotations ?? {};
  const next: Node = {
    ...stored,
    metadata: {
      ...stored.metadata,
      labels: { ...keptLabels, ...labels },
      annotations: { ...keptAnnotations, ...annotations },
    },
    status: { ...stored.status, ...status },
  };
  return sameContent(next, stored) ? null : updateOp(resources.nodes, stored, next);
}

/** Facts that are no labels: they go into annotations. */
const notLabels = [apiPortKey];

function ownLabels({ self }: PeerServices): Readonly<Record<string, string>> {
  // An empty hostname leaves the label out, which keeps the node out of spread constraints.
  const { 'kubernetes.io/hostname': hostname = self.name, ...others } = self.labels;
  const given = Object.entries(others).filter(([name]) => !notLabels.includes(name) && name !== witnessLabel);
  const runtime = runtimeOf(self.nodeInfo);
  const os = self.nodeInfo['operatingSystem'] ?? 'linux', arch = self.nodeInfo['architecture'] ?? 'amd64';
  return {
    ...hostname && { 'kubernetes.io/hostname': hostname }, 'kubernetes.io/os': os, 'kubernetes.io/arch': arch,
    ...Object.fromEntries(given),
    ...runtime === undefined ? {} : { [runtimeLabel]: runtime },
  };
}

/** Set once, when the node becomes a member, so that an administrator can remove it. */
function roleLabels(services: PeerServices, stored: Node | null): Readonly<Record<string, string>> {
  const { kubelet, labels } = services.self;
  if (!kubelet?.labelsRole || workerLabel in labels || (stored !== null && !isWorkerNode(stored))) return {};
  return membersAreControlPlane(services.state()) ? { [controlPlaneLabel]: '' } : {};
}

function addressesOf({ hostIP, name, kubelet }: PeerServices['self'], stored: Node | null): Addresses {
  const known = kubelet?.cloudProvider && stored?.status?.addresses;
  if (!known) return [{ type: 'InternalIP', address: hostIP }, { type: 'Hostname', address: name }];
  const former = stored?.metadata.annotations?.[providedAddressAnnotation];
  return withOwnAddress(known.filter(({ address }) => address === hostIP || address !== former), hostIP);
}

function ownAnnotations({ self, paused }: PeerServices): Readonly<Record<string, string>> {
  const apiPort = self.labels[apiPortKey] ?? self.nodeInfo[apiPortKey];
  const features = self.kubelet?.features;
  const budget = self.nodeInfo[memoryBudgetKey];
  return {
    ...budget && { [memoryBudgetKey]: budget },
    ...self.kubelet?.cloudProvider && { [providedAddressAnnotation]: self.hostIP },
    [peerIdKey]: self.id, ...features && { [engineFeaturesAnnotation]: features.join(',') },
    ...(apiPort === undefined ? {} : { [apiPortKey]: apiPort }), ...paused && { [pausedAnnotation]: paused.join(',') },
  };
}

function ownStatus({ self }: PeerServices, stored: Node | null, devices: DeviceInventory): NonNullable<Node['status']> {
  const { [apiPortKey]: _port, [memoryBudgetKey]: _budget, ...info } = self.nodeInfo;
  const { ephemeralStorageBytes, reserved } = self.capacity;
  // Extended resources are patched into the capacity by whoever manages the devices.
  const patched = Object.entries(stored?.status?.capacity ?? {}).filter(([name]) => name.includes('/'));
  const allocatable = {
    ...Object.fromEntries(patched),
    ...self.capacity.extended,
    cpu: canonicalQuantity(`${self.capacity.cpuMilli}m`),
    ...ephemeralStorageBytes === undefined ? {}
      : { 'ephemeral-storage': `${Math.floor(ephemeralStorageBytes / 1024)}Ki` },
    memory: `${Math.floor(self.capacity.memoryBytes / 1024)}Ki`,
    pods: String(self.capacity.pods),
  };
  const capacity = reserved === undefined ? allocatable : {
    ...allocatable,
    cpu: canonicalQuantity(`${self.capacity.cpuMilli + reserved.cpuMilli}m`),
    memory: `${Math.floor((self.capacity.memoryBytes + reserved.memoryBytes) / 1024)}Ki`,
  };
  const counts = (key: 'total' | 'healthy'): Record<string, string> =>
    Object.fromEntries(Object.entries(devices).map(([name, count]) => [name, canonicalQuantity(String(count[key]))]));
  return {
    capacity: { ...capacity, ...counts('total') }, allocatable: { ...allocatable, ...counts('healthy') },
    ...self.kubelet?.port === undefined ? {} : { daemonEndpoints: { kubeletEndpoint: { Port: self.kubelet.port } } },
    addresses: addressesOf(self, stored),
    nodeInfo: { kubeletVersion: self.version, operatingSystem: 'linux', architecture: 'amd64', ...info },
  };
}
