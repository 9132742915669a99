// Measures this node's local volumes and the replicated ones that it has mounted. It warns of claims that are nearly
// full, and of local ones that hold more than their size: no eviction frees that space. Where the size is enforced, the
// leader stops the writers once it is recorded, so those volumes are measured more often.

import { setup } from 'xstate';
import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { dataAnnotation, usedBytesAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';
import { updateOp } from '../../../../cluster/objects/objects.ts';
import { quantityValue } from '../../../../cluster/objects/quantity.ts';
import { claimKey, localVolumeOf, storage, volumeKey, volumeSize } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import {
  fullnessOf,
  hasDrifted,
  isDataMissing,
  missingUse,
  recordedUse,
  useAnnotation,
  useText,
} from '../../../../cluster/objects/records/volumes/volume-use.ts';
import type { VolumeUse } from '../../../../cluster/objects/records/volumes/volume-use.ts';
import { mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { recordOf } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import { createRecorder } from '../../../core/recorder.ts';
import { startRoot } from '../../../core/root.ts';
import type { PeerServices } from '../../../core/services.ts';
import type { Agent, ClaimUse } from '../../agent.ts';
import { callVolumes, hasVolumesPort } from './calls.ts';
import { callEngine } from './engine-calls.ts';
import { withDataRecord } from './local-data.ts';
import { enforcesSizes } from '../../../../cluster/state/volumes/enforced-sizes.ts';

export interface ClaimMeter extends Agent {
  /** The latest readings of the bound claims on this node. */
  claimUses(): readonly ClaimUse[];
}

interface Rounds {
  /** Ends with a `measured` or an `empty` event. */
  measure(): void;
  pauseMs(): number;
}

export const meterMachine = setup({
  types: {
    input: {} as Rounds,
    context: {} as Rounds,
    events: {} as { readonly type: 'found' | 'foundEnforced' | 'measured' | 'empty' },
  },
  actions: { measure: ({ context }) => context.measure() },
  delays: { pause: ({ context }) => context.pauseMs() },
}).createMachine({
  id: 'claim-meter',
  context: ({ input }) => input,
  initial: 'noVolumes',
  states: {
    noVolumes: { on: { found: 'waiting' } },
    waiting: { after: { pause: 'measuring' }, on: { foundEnforced: 'measuring' } },
    measuring: { entry: 'measure', on: { measured: 'waiting', empty: 'noVolumes' } },
  },
});

/** A size beyond the capacity is recorded again once it is off by this share. */
const driftShareMax = 0.1;

export function createClaimMeter(services: PeerServices): ClaimMeter | null {
  if (!hasVolumesPort(services)) return null;
  const { name: node } = services.self;
  const recorder = createRecorder(services, 'claim-meter', node);
  /** By the name of the volume. */
  const readings = new Map<string, VolumeUse & { readonly atMs: number }>();
  let stopped = false;
  let fullPauseMs: number = volumeLimits.claimCheckIntervalMs;
  let fullRoundEndedMs = -Infinity;
  let enforcedPauseMs: number = volumeLimits.enforcedCheckIntervalMs;
  const pauseMs = (): number => (volumesHere().some(isEnforced) ? Math.min(enforcedPauseMs, fullPauseMs) : fullPauseMs);
  const isEnforced = (volume: PersistentVolume): boolean =>
    localVolumeOf(volume) !== null && enforcesSizes(services.state(), volume.spec.claimRef?.namespace);
  const actor = startRoot(meterMachine, { id: 'claim-meter', clock: services.clock, input: { measure, pauseMs } });
  const find = (name: string): PersistentVolume | null => get<PersistentVolume>(services.state(), volumeKey(name));
  const isHere = (volume: PersistentVolume | null): volume is PersistentVolume =>
    volume !== null &&
    (localVolumeOf(volume) ?? recordOf(services.state(), volume.metadata.name)?.attachment)?.node === node;
  const volumesHere = (): PersistentVolume[] =>
    list<PersistentVolume>(services.state(), storage.volumes).filter(isHere);

  function measure(): void {
    const startMs = services.nowMs();
    const enforced = volumesHere().filter(isEnforced);
    const isFull = enforced.length === 0 || startMs >= fullRoundEndedMs + fullPauseMs;
    const volumes = isFull ? volumesHere() : enforced;
    for (const name of readings.keys()) if (!isHere(find(name))) readings.delete(name);
    function next(): void {
      if (stopped) return;
      const volume = volumes.shift();
      if (volume === undefined) {
        endRound(isFull, services.nowMs() - startMs);
        return actor.send({ type: 'measured' });
      }
      measureVolume(services, volume, (use) => {
        const latest = find(volume.metadata.name);
        if (use === undefined || latest?.metadata.uid !== volume.metadata.uid || stopped) return next();
        if (use === missingUse) reportMissing(volume);
        else report(latest, use);
        next();
      });
    }
    if (volumes.length === 0) actor.send({ type: 'empty' });
    else next();
  }

  function endRound(isFull: boolean, tookMs: number): void {
    const restMs = tookMs / volumeLimits.claimCheckTimeShareMax;
    if (isFull) {
      fullPauseMs = Math.max(volumeLimits.claimCheckIntervalMs, restMs);
      fullRoundEndedMs = services.nowMs();
    } else enforcedPauseMs = Math.max(volumeLimits.enforcedCheckIntervalMs, restMs);
  }

  /** Takes the volume as it was before the measurement, because its directory may have been created since. */
  function reportMissing(volume: PersistentVolume): void {
    readings.delete(volume.metadata.name);
    const hadData = volume.metadata.annotations?.[dataAnnotation] === 'created';
    if (!hadData || isDataMissing(volume)) return;
    services.submit([updateOp(storage.volumes, volume, withUse(volume, missingUse))], null, () => {});
  }

  function report(volume: PersistentVolume, use: VolumeUse): void {
    readings.set(volume.metadata.name, { ...use, atMs: services.wallMs() });
    const { namespace, name = '' } = volume.spec.claimRef ?? {};
    const warn = (reason: string, message: string): void =>
      recorder.event(get(services.state(), claimKey(namespace, name)) ?? volume, 'Warning', reason, message);
    const isLocal = localVolumeOf(volume) !== null,
      isOver = isLocal && use.usedBytes > sizeOf(volume);
    let next = volume;
    const recordedBytes = Number(volume.metadata.annotations?.[usedBytesAnnotation] ?? 0);
    if (isLocal && !(isOver && Math.abs(use.usedBytes - recordedBytes) <= recordedBytes * driftShareMax)) {
      next = withDataRecord(volume, isOver ? use.usedBytes : undefined);
      if (isOver)
        warn(
          'VolumeOverCapacity',
          `The volume holds ${mebibytes(use.usedBytes)} on node ${node}, more than its size of ${volumeSize(volume)}`,
        );
    }
    if (hasDrifted(recordedUse(volume), use)) {
      next = withUse(next, useText(use));
      if (!isOver && fullnessOf(use) !== null) warn('VolumeNearlyFull', `The volume ${fullnessOf(use)}`);
    }
    // A write that fails is repeated in the next round.
    if (next !== volume) services.submit([updateOp(storage.volumes, volume, next)], null, () => {});
  }

  return {
    claimUses: () =>
      [...readings].flatMap(([volumeName, reading]) => {
        const volume = find(volumeName);
        if (!isHere(volume) || volume.status?.phase !== 'Bound') return [];
        const { namespace = '', name = '' } = volume.spec.claimRef ?? {};
        const capacityBytes =
          localVolumeOf(volume) === null ? reading.usedBytes + reading.availableBytes : sizeOf(volume);
        return { ...reading, namespace, name, capacityBytes };
      }),
    start() {
      if (volumesHere().length > 0) actor.send({ type: 'found' });
    },
    changes({ volumes = [] }) {
      const changed = volumes.map(find).filter(isHere);
      if (changed.length > 0) actor.send({ type: 'found' });
      if (changed.some((volume) => isEnforced(volume) && !readings.has(volume.metadata.name)))
        actor.send({ type: 'foundEnforced' });
    },
    stop() {
      stopped = true;
      recorder.stop();
      actor.stop();
    },
  };
}

const withUse = (volume: PersistentVolume, text: string): PersistentVolume =>
  withAt(volume, 'metadata.annotations', { ...volume.metadata.annotations, [useAnnotation]: text });

const sizeOf = (volume: PersistentVolume): number => quantityValue(volumeSize(volume)) ?? 0;

function measureVolume(
  services: PeerServices,
  volume: PersistentVolume,
  done: (use: VolumeUse | typeof missingUse | undefined) => void,
): void {
  const { name } = volume.metadata;
  const handle = localVolumeOf(volume)?.handle;
  if (handle === undefined) {
    const attachment = recordOf(services.state(), name)?.attachment;
    if (attachment?.report?.state !== 'mounted') return done(undefined);
    return callEngine(services, { call: 'measure', volume: name, attachment: attachment.id }, (reply) =>
      done(reply.ok ? reply.use : undefined),
    );
  }
  callVolumes(services, { call: 'measure-local', handle }, (reply) => {
    if (reply.ok && reply.isMissing === true) return done(missingUse);
    const usedBytes = reply.ok ? reply.bytes?.[handle] : undefined;
    done(usedBytes === undefined ? undefined : { usedBytes, availableBytes: Math.max(0, sizeOf(volume) - usedBytes) });
  });
}
