// The node's half of an expansion: once the driver's resizer has grown a volume, its file system has to grow too.

import { conditionOf, withCondition } from '../../../../../cluster/objects/conditions.ts';
import { allowsManyNodes } from '../../../../../cluster/objects/kinds/csi.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import { compareQuantities, quantityValue } from '../../../../../cluster/objects/quantity.ts';
import { claimKey, storage, volumeKey, volumeSize } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import type { CsiReply, RegisteredDriver } from '../../../../../cluster/ports/csi.ts';
import type { CsiSource } from '../../../../../cluster/ports/volumes.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { Recorder } from '../../../../core/recorder.ts';
import type { PeerServices } from '../../../../core/services.ts';
import { callCsi } from './calls.ts';
import { expandRequest } from './requests.ts';

export interface Expander {
  isDue(source: CsiSource): boolean;
  /** The volume must be published for this pod. */
  expand(source: CsiSource, pod: Pod, driver: RegisteredDriver, done: (ok: boolean) => void): void;
}

/** The resizer sets this on a claim whose driver has nothing to do on the nodes. */
const notRequiredAnnotation = 'volume.kubernetes.io/node-expansion-not-required';
const resizeConditions = ['Resizing', 'FileSystemResizePending', 'ControllerResizeError', 'NodeResizeError'];
/** The driver will never accept this size. */
const infeasibleCodes = ['INVALID_ARGUMENT', 'OUT_OF_RANGE', 'NOT_FOUND'];

/** One for each volume on the node. */
export function createExpander(services: PeerServices, recorder: Recorder): Expander {
  /** The size that this node's file system is known to have. */
  let knownSize: string | undefined;

  function due(source: CsiSource): Binding | null {
    const binding = source.isInline || source.readOnly ? null : bindingOf(services.state(), source.name);
    if (binding === null) return null;
    const { claim, volume } = binding,
      size = volumeSize(volume);
    knownSize ??= claim.status?.capacity?.['storage'] ?? size;
    if (awaitsNode(claim) && isLarger(size, claim.status?.capacity?.['storage'] ?? '0')) return binding;
    // The first node to finish completes the claim, but each node of a shared volume has to do its part.
    const isBehind = allowsManyNodes(volume) && isLarger(claim.status?.capacity?.['storage'] ?? '0', knownSize);
    return isBehind && claim.metadata.annotations?.[notRequiredAnnotation] === undefined ? binding : null;
  }

  function expand(source: CsiSource, pod: Pod, driver: RegisteredDriver, done: (ok: boolean) => void): void {
    const binding = due(source);
    if (binding === null) return done(true);
    const size = volumeSize(binding.volume),
      { name: node } = services.self;
    const request = expandRequest(source, pod.metadata.uid, quantityValue(size) ?? 0, {
      state: services.state(),
      node,
      driver,
    });

    function finish(reply: CsiReply): void {
      const claim = bindingOf(services.state(), source.name)?.claim;
      if (claim === undefined) return done(true);
      const subject = `MountVolume.NodeExpandVolume ${reply.ok ? 'succeeded' : 'failed'} for volume "${source.name}"`;
      for (const object of [pod, claim]) {
        if (reply.ok) recorder.event(object, 'Normal', 'FileSystemResizeSuccessful', `${subject} ${node}`);
        else recorder.event(object, 'Warning', 'VolumeResizeFailed', `${subject} : ${reply.message}`);
      }
      if (reply.ok) knownSize = size;
      const next = !awaitsNode(claim)
        ? claim
        : reply.ok
          ? resized(claim, size)
          : failed(claim, reply, rfc3339(services.wallMs()));
      if (next === claim) return done(reply.ok);
      services.submit([updateOp(storage.claims, claim, next)], null, ({ ok }) => done(ok && reply.ok));
    }

    if ('error' in request) finish({ ok: false, message: request.error });
    else if (driver.capabilities.includes('EXPAND_VOLUME')) callCsi(services, request, finish);
    else finish({ ok: true });
  }

  return { expand, isDue: (source) => due(source) !== null };
}

interface Binding {
  readonly volume: PersistentVolume;
  readonly claim: PersistentVolumeClaim;
}

function bindingOf(state: State, volumeName: string): Binding | null {
  const volume = get<PersistentVolume>(state, volumeKey(volumeName)),
    { namespace, name = '' } = volume?.spec.claimRef ?? {};
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  return volume === null || claim === null ? null : { volume, claim };
}

const isLarger = (a: string, b: string): boolean => (compareQuantities(a, b) ?? 0) > 0;

/** Older resizers set only the condition. */
const awaitsNode = ({ status }: PersistentVolumeClaim): boolean =>
  status?.allocatedResourceStatuses?.['storage']?.startsWith('NodeResize') ??
  conditionOf(status?.conditions, 'FileSystemResizePending') !== null;

function resized(claim: PersistentVolumeClaim, size: string): PersistentVolumeClaim {
  const {
    conditions = [],
    allocatedResourceStatuses: { storage: _, ...statuses } = {},
    ...status
  } = claim.status ?? {};
  const kept = conditions.filter(({ type }) => !resizeConditions.includes(type));
  return {
    ...claim,
    status: {
      ...status,
      capacity: { ...status.capacity, storage: size },
      ...(kept.length > 0 && { conditions: kept }),
      ...(Object.keys(statuses).length > 0 && { allocatedResourceStatuses: statuses }),
    },
  };
}

/** Only the first error is stored, because a driver's messages may differ on every attempt. */
function failed(
  claim: PersistentVolumeClaim,
  { message, code = '' }: Extract<CsiReply, { ok: false }>,
  now: string,
): PersistentVolumeClaim {
  const { status = {} } = claim;
  if (conditionOf(status.conditions, 'NodeResizeError') !== null) return claim;
  const conditions = withCondition(
    status.conditions,
    { type: 'NodeResizeError', status: 'True', message: `failed to expand pvc with ${message}` },
    now,
  );
  const allocatedResourceStatuses = { ...status.allocatedResourceStatuses, storage: 'NodeResizeInfeasible' };
  return {
    ...claim,
    status: { ...status, conditions, ...(infeasibleCodes.includes(code) && { allocatedResourceStatuses }) },
  };
}
