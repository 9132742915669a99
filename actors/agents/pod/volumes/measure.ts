// Measures a pod's emptyDir volumes, each by itself, so that one failure doesn't hide the size of the others.

import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Recorder } from '../../../core/recorder.ts';
import type { PeerServices } from '../../../core/services.ts';
import { callVolumes } from './calls.ts';

export function measureEmptyDirs(
  services: PeerServices,
  recorder: Recorder,
  pod: Pod,
  done: (bytes: Readonly<Record<string, number>>) => void,
): void {
  const volumes = (pod.spec.volumes ?? []).filter(({ emptyDir }) => emptyDir !== undefined);
  const bytes: Record<string, number> = {};
  let open = volumes.length;
  if (open === 0) return done(bytes);
  for (const { name } of volumes) {
    callVolumes(services, { call: 'measure', pod: pod.metadata.uid, names: [name] }, (reply) => {
      if (reply.ok) Object.assign(bytes, reply.bytes);
      else {
        recorder.event(
          pod,
          'Warning',
          'FailedDiskUsage',
          `Unable to measure volume "${name}", so it doesn't count against storage limits: ${reply.message}`,
        );
      }
      open -= 1;
      if (open === 0) done(bytes);
    });
  }
}
