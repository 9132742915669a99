// Decides whether a pod's real containers serve. The API lags behind them.

import type { Pod } from '../../cluster/objects/types.ts';
import type { ContainerFact } from '../../cluster/ports.ts';

/** After a restart or a power cut, the pod's status is for a while still that of the containers before. */
export function isServing({ spec, status }: Pod, running: readonly Pick<ContainerFact, 'id' | 'name'>[]): boolean {
  return spec.containers.every(({ name, readinessProbe, startupProbe }) => {
    const container = running.find((each) => each.name === name);
    if (container === undefined) return false;
    if (readinessProbe === undefined && startupProbe === undefined) return true;
    const reported = status?.containerStatuses?.find((each) => each.name === name);
    return reported?.containerID?.endsWith(`://${container.id}`) === true;
  });
}
