// Measures how long an operator has been silent, and skips the simulated time in which it only waits for the cluster.

import { isReady } from '../../cluster/objects/conditions.ts';
import { numberAt } from '../../cluster/objects/fields.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { isEnded, isTerminating } from '../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { list } from '../../cluster/state/query.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { listApplications } from '../scenario/runner/applications.ts';
import { longestDelayMs } from '../scenario/runner/setup.ts';
import { operatorLimits } from '../serve/limits.ts';
import type { Pace } from '../serve/pace.ts';

export interface Silence {
  /**
   * Real time since anything changed. Time in which the operator or the simulator was working, or waiting for a core,
   * hardly counts, so a busy machine makes a test slower but doesn't change its verdict.
   */
  ms(): number;
  /** Likewise since the stage began. */
  stageMs(): number;
  /** Whether the machine has held up the simulator for seconds. */
  hasStalled(): boolean;
  /** Something has changed, or the operator has something new to react to. */
  reset(): void;
  /** The operator made a request. */
  heard(): void;
  /** Whether the stage has lasted its length, and pods have started and stopped as far as they will. */
  isClusterIdle(): boolean;
  beginStage(lengthMs: number): void;
  /** Lets one turn of the simulation pass. */
  tick(): Promise<void>;
}

/** How often the operator's threads are looked at. */
const sampleMs = 10;

export function createSilence(
  cluster: Cluster,
  pace: Pace,
  isBusy: () => boolean,
  skips: boolean,
  isCalling: () => boolean,
): Silence {
  const { tickMsMax, busyWeight, reactionMs, skipSliceMs, clusterQuietMs, clusterStuckMs, stageSkipMsMax } =
    operatorLimits;
  const longestRunMs = Math.max(0, ...cluster.spec.images.map(({ run = 0 }) => run));
  let silentMs = 0,
    stageMs = 0,
    sampledAt = performance.now(),
    wasHeard = false,
    hasStalled = false;
  let changedAtMs = 0,
    stageEndMs = 0;

  function isClusterIdle(): boolean {
    const nowMs = cluster.nowMs(),
      state = cluster.state();
    if (nowMs > stageEndMs + stageSkipMsMax) return true;
    if (nowMs < Math.max(stageEndMs, changedAtMs + clusterQuietMs)) return false;
    const pods = list<Pod>(state, resources.pods);
    const isPending =
      pods.some(
        (pod) => isTerminating(pod) || (!isEnded(pod) && (!isReady(pod) || pod.spec.restartPolicy !== 'Always')),
      ) ||
      listApplications(state).some(
        (each) =>
          each.spec.minReadySeconds && numberAt(each, 'status.availableReplicas') !== numberAt(each, 'status.replicas'),
      );
    if (!isPending) return true;
    const sinceMs = Math.max(changedAtMs, cluster.programs.busyUntilMs());
    return nowMs > sinceMs + clusterStuckMs + longestRunMs + longestDelayMs(cluster, pods);
  }

  return {
    isClusterIdle,
    ms: () => silentMs,
    stageMs: () => stageMs,
    hasStalled: () => hasStalled,
    heard() {
      wasHeard = true;
    },
    reset() {
      silentMs = 0;
      changedAtMs = cluster.nowMs();
    },
    beginStage(lengthMs) {
      silentMs = stageMs = 0;
      changedAtMs = cluster.nowMs();
      stageEndMs = changedAtMs + lengthMs;
    },
    async tick() {
      await pace.tick();
      const elapsedMs = performance.now() - sampledAt;
      if (elapsedMs >= sampleMs) {
        hasStalled ||= elapsedMs > operatorLimits.stallMs;
        const countedMs = Math.min(elapsedMs, tickMsMax) * (wasHeard || isCalling() || isBusy() ? busyWeight : 1);
        silentMs += countedMs;
        if (skips || isClusterIdle() || silentMs < reactionMs) stageMs += countedMs;
        sampledAt += elapsedMs;
        wasHeard = false;
      }
      // Skipped time would count against a webhook's timeout.
      if (skips && silentMs >= reactionMs && !isCalling() && !isClusterIdle())
        pace.skipTo(cluster.nowMs() + skipSliceMs);
    },
  };
}
