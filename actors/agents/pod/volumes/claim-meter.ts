// Measures this node's local volumes, and names the claims that hold more than their size. Nothing enforces that
// size, and no eviction frees the space, so the operator has to know.

import { setup } from 'xstate';
import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import { usedBytesAnnotation } from '../../../../cluster/objects/local-data.ts';
import { quantityValue } from '../../../../cluster/objects/quantity.ts';
import { claimKey, localVolumeOf, volumeKey, volumeSize } from '../../../../cluster/objects/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/storage.ts';
import { mebibytes } from '../../../../cluster/objects/volume-files.ts';
import { get } from '../../../../cluster/state/query.ts';
import { createRecorder } from '../../../core/recorder.ts';
import { startRoot } from '../../../core/root.ts';
import type { PeerServices } from '../../../core/services.ts';
import type { Agent } from '../../agent.ts';
import { callVolumes, hasVolumesPort } from './calls.ts';
import { localVolumesOn, recordData } from './local-data.ts';

interface Rounds {
  /** Ends with a `measured` or an `empty` event. */
  measure(): void;
  pauseMs(): number;
}

const meterMachine = setup({
  types: {
    input: {} as Rounds,
    context: {} as Rounds,
    events: {} as { readonly type: 'found' | 'measured' | 'empty' },
  },
  actions: { measure: ({ context }) => context.measure() },
  delays: { pause: ({ context }) => context.pauseMs() },
}).createMachine({
  id: 'claim-meter',
  context: ({ input }) => input,
  initial: 'noVolumes',
  states: {
    noVolumes: { on: { found: 'waiting' } },
    waiting: { after: { pause: 'measuring' } },
    measuring: { entry: 'measure', on: { measured: 'waiting', empty: 'noVolumes' } },
  },
});

/** A recorded size is renewed once it is off by this share, so that a growing volume costs few writes. */
const driftShareMax = 0.1;

export function createClaimMeter(services: PeerServices): Agent | null {
  if (!hasVolumesPort(services)) return null;
  const recorder = createRecorder(services, 'local-provisioner', services.self.name);
  let tookMs = 0,
    stopped = false;
  const pauseMs = (): number =>
    Math.max(volumeLimits.claimCheckIntervalMs, tookMs / volumeLimits.claimCheckTimeShareMax);
  const actor = startRoot(meterMachine, { id: 'claim-meter', clock: services.clock, input: { measure, pauseMs } });
  const find = (name: string): PersistentVolume | null => get<PersistentVolume>(services.state(), volumeKey(name));

  function measure(): void {
    const volumes = localVolumesOn(services),
      startMs = services.nowMs();
    function next(): void {
      if (stopped) return;
      const volume = volumes.shift();
      if (volume === undefined) {
        tookMs = services.nowMs() - startMs;
        return actor.send({ type: 'measured' });
      }
      const handle = localVolumeOf(volume)?.handle ?? '';
      callVolumes(services, { call: 'measure-local', handle }, (reply) => {
        const bytes = reply.ok ? reply.bytes?.[handle] : undefined,
          latest = find(volume.metadata.name);
        if (bytes !== undefined && latest?.metadata.uid === volume.metadata.uid && !stopped) report(latest, bytes);
        next();
      });
    }
    if (volumes.length === 0) actor.send({ type: 'empty' });
    else next();
  }

  function report(volume: PersistentVolume, bytes: number): void {
    const isOver = bytes > (quantityValue(volumeSize(volume)) ?? Infinity);
    const recorded = Number(volume.metadata.annotations?.[usedBytesAnnotation] ?? 0);
    if (isOver && Math.abs(bytes - recorded) <= recorded * driftShareMax) return;
    // A write that fails is repeated in the next round.
    recordData(services, volume, isOver ? bytes : undefined, () => {});
    if (!isOver) return;
    const { namespace, name = '' } = volume.spec.claimRef ?? {};
    recorder.event(
      get(services.state(), claimKey(namespace, name)) ?? volume,
      'Warning',
      'VolumeOverCapacity',
      `The volume holds ${mebibytes(bytes)} on node ${services.self.name}, more than its size of ${volumeSize(volume)}`,
    );
  }

  return {
    start() {
      if (localVolumesOn(services).length > 0) actor.send({ type: 'found' });
    },
    changes({ volumes = [] }) {
      const isHere = (volume: PersistentVolume | null): boolean =>
        volume !== null && localVolumeOf(volume)?.node === services.self.name;
      if ([...volumes].map(find).some(isHere)) actor.send({ type: 'found' });
    },
    stop() {
      stopped = true;
      recorder.stop();
      actor.stop();
    },
  };
}
