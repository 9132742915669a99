// Most of a long run is heartbeats and probes that find nothing. While the cluster is at rest, their clocks run slowly.
// Whatever could change their results restores the speed first, so each is then due within its usual period.

import type { Pod } from '../../../../cluster/objects/types.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { Cluster } from './cluster.ts';

export interface Rest {
  isResting(): boolean;
  /** Something has changed that the cluster doesn't announce. */
  wake(): void;
}

export const neverRests: Rest = { isResting: () => false, wake: () => {} };

/** A node's Lease, which shows its last heartbeat, is still renewed in time at this rate. */
const restingRate = 0.1;
/** Gossip, elections and self-checks have reacted to a fault or to its end by then. */
const afterFaultMs = 30_000;
const afterChangeMs = 5_000;
const reviewMs = 1_000;

export function watchRest(cluster: Cluster): Rest {
  const { events, world, nowMs } = cluster;
  let isResting = false;
  let awakeUntilMs = nowMs() + afterFaultMs;
  /** A lossy link or a slow disk affects each heartbeat anew. */
  let partialFaults = 0;

  function setResting(next: boolean): void {
    if (next === isResting) return;
    isResting = next;
    for (const { life } of world.machines) life?.clock.setRoutineRate(next ? restingRate : 1);
  }

  function wakeFor(ms: number): void {
    awakeUntilMs = Math.max(awakeUntilMs, nowMs() + ms);
    setResting(false);
  }

  const wake = (): void => wakeFor(afterChangeMs);
  const mayRest = (): boolean =>
    nowMs() >= awakeUntilMs &&
    partialFaults === 0 &&
    cluster.leader() !== undefined &&
    !list<Pod>(cluster.state(), resources.pods).some(willHang);

  for (const event of ['commit', 'containers', 'podFault', 'write'] as const) events.on(event, wake);
  events.on('reachability', () => wakeFor(afterFaultMs));
  events.on('fault', (_nodes, phase, action, _willEnd, detail) => {
    if (detail?.isUnseen) return;
    if (action === 'degrade') partialFaults += phase === 'begin' ? 1 : -1;
    wakeFor(afterFaultMs);
  });
  (function review(): void {
    if (!isResting) setResting(mayRest());
    world.heap.at(nowMs() + reviewMs, review);
  })();
  return { isResting: () => isResting, wake };
}

/** Only its probes would notice. */
const willHang = ({ spec }: Pod): boolean =>
  spec.containers.some(({ env }) => env?.some(({ name }) => name === 'SIM_HANGS_AFTER_MS'));
