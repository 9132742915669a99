// Frees a short disk of finished pods' containers, with their logs and writable layers.
//
// A pod counts only once its final status is stored. From then on its status is never rewritten and none of its
// containers is started, whatever the runtime remembers.

import type { PressureReading } from '../../../cluster/ports/pressure.ts';
import type { PeerServices } from '../../core/services.ts';
import type { PodContext } from '../pod/context.ts';
import { shortagesIn } from './conditions.ts';
import { readPressure } from './measure.ts';

export interface StoppedPod {
  context(): PodContext;
  gone?(type: 'container-gone', id: string): void;
}

export function removeDeadContainers(
  services: PeerServices,
  pods: readonly StoppedPod[],
  warn: (reason: string, message: string) => void,
  done: () => void,
): void {
  const dead = pods
    .filter((pod) => pod.context().finished)
    .flatMap((pod) =>
      pod
        .context()
        .containers.filter(({ fact, gone }) => !gone && fact.state === 'exited')
        .map(({ fact }) => ({ pod, id: fact.id })),
    );
  if (dead.length === 0) return done();

  function remove([first, ...rest]: typeof dead): void {
    if (first === undefined) return done();
    services.runtime({ call: 'remove-container', id: first.id }, (result) => {
      if (result.ok) first.pod.gone?.('container-gone', first.id);
      else warn('ContainerGCFailed', `Failed to remove container ${first.id}: ${result.failure.message}`);
      remove(!result.ok && result.failure.reason === 'RuntimeUnavailable' ? [] : rest);
    });
  }

  readPressure(
    services,
    dead.map(({ id }) => id),
    (reading) => remove(dead.filter(({ id }) => holdsShortDisk(id, reading))),
  );
}

/** A container also keeps its image from being removed. */
function holdsShortDisk(id: string, reading: PressureReading): boolean {
  return shortagesIn(reading).some(({ disk }) => {
    if (disk === undefined) return false;
    const contents = reading.disks?.[disk];
    return (
      contents === undefined || contents.holdsImages || (contents.bytes[id] ?? 0) > 0 || (contents.inodes[id] ?? 0) > 0
    );
  });
}
