// How long an application's pods take from being placed until they are ready.

import { conditionOf } from '../../cluster/objects/conditions.ts';
import { parseTime } from '../../cluster/objects/values/time.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import type { Startup } from './report.ts';

/** For applications whose pods don't tell. */
const assumedSeconds = 10;
/** A pod that became ready later than this has more likely failed a probe since it started. */
const plausibleSecondsMax = 900;

/** The median over the pods that have been ready since their first start. */
export function measureStartup(pods: readonly Pod[]): Startup {
  const times = pods
    .map(startupSeconds)
    .filter((seconds) => seconds <= plausibleSecondsMax)
    .sort((a, b) => a - b);
  const seconds = times[Math.floor(times.length / 2)];
  return seconds === undefined ? { seconds: assumedSeconds, source: 'assumed' } : { seconds, source: 'measured' };
}

function startupSeconds({ status }: Pod): number {
  // Unlike Ready, ContainersReady doesn't change when the node misses heartbeats.
  const ready = conditionOf(status?.conditions, 'ContainersReady');
  if (ready?.status !== 'True' || status?.containerStatuses?.some(({ restartCount }) => restartCount > 0)) return NaN;
  // Both times come from the node's clock.
  const ms = (parseTime(ready.lastTransitionTime) ?? NaN) - (parseTime(status?.startTime) ?? NaN);
  return Math.max(0, Math.round(ms / 1000));
}
