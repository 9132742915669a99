// Reads what the node has left, and how much disk its pods use.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import type { PressureReading, RunningContainer } from '../../../cluster/ports/pressure.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { PeerServices } from '../../core/services.ts';
import type { PodContext } from '../pod/context.ts';
import { noFootprint } from '../pod/volumes/footprint.ts';
import type { Footprint } from '../pod/volumes/footprint.ts';
import type { VolumeManager } from '../pod/volumes/volume-manager.ts';
import type { PodUse } from './victims.ts';

export interface DiskMeterParts {
  readonly volumes: Pick<VolumeManager, 'measure'> & Partial<Pick<VolumeManager, 'footprint'>>;
  readonly recorder: Recorder;
}

const noReading: PressureReading = { signals: {}, diskBytes: {} };

export function readPressure(
  { host }: PeerServices,
  containers: readonly string[],
  done: (reading: PressureReading) => void,
  running?: readonly RunningContainer[],
): void {
  if (host?.ports.pressure === undefined) return done(noReading);
  const op = host.expect('pressure', pressureLimits.measureTimeoutMs, (reading) => done(reading ?? noReading));
  host.ports.pressure.measure(op, containers, running);
}

export function measureDisks(
  services: PeerServices,
  { volumes, recorder }: DiskMeterParts,
  pods: readonly PodContext[],
  done: (uses: readonly PodUse[], reading: PressureReading) => void,
  isThorough: boolean = false,
): void {
  if (pods.length === 0) return done([], noReading);
  const ids = pods.flatMap(({ containers }) => containers.filter(({ gone }) => !gone).map(({ fact }) => fact.id));
  readPressure(services, ids, (reading) => {
    const uses: PodUse[] = [];
    for (const facts of pods) {
      for (const {
        fact: { id, name, state },
      } of facts.containers) {
        const error = state === 'running' ? reading.diskErrors?.[id] : undefined;
        if (error === undefined) continue;
        recorder.event(facts.pod, 'Warning', 'FailedDiskUsage', `Unable to measure container "${name}": ${error}`);
      }
      const { uid } = facts.pod.metadata;
      volumes.measure(uid, (bytes) => {
        function add(footprint: Footprint): void {
          uses.push({ ...useOf(facts, reading.diskBytes, bytes), footprint });
          if (uses.length === pods.length) done(uses, reading);
        }
        if (volumes.footprint === undefined) add(noFootprint);
        else volumes.footprint(uid, isThorough, add);
      });
    }
  });
}

/** Of each container, only the newest run counts. */
export function useOf(facts: PodContext, bytesById: PodUse['containers'], volumes: PodUse['volumes']): PodUse {
  const byName = facts.containers.map(({ fact }) => [fact.name, bytesById[fact.id] ?? 0]);
  return { pod: facts.pod, volumes, containers: Object.fromEntries(byName) };
}
