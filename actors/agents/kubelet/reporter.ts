// Writes one pod's status into the state; and when nothing of a deleted pod is left, its object goes.
//
// What always holds: one write is under way at most and nothing is queued: a write is made from what is known
// when it is made, so while the quorum is out of reach the newest status waits and no other. A status that is
// final (Succeeded, Failed) is never changed again.

import { keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { conditionOf, nodeLostCondition } from '../../../cluster/objects/conditions.ts';
import { failedChecksOf } from '../../../cluster/objects/records/nodes/node-checks.ts';
import type { Node, Pod, PodStatus } from '../../../cluster/objects/types.ts';
import { objectKey, uid as asUid } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Op } from '../../../cluster/state/types.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PodView } from '../pod/status.ts';
import { podStatus } from '../pod/status.ts';
import type { PeerServices, SubmitOutcome } from '../../core/services.ts';
import { runtimeOf } from '../pod/runtime-fit.ts';

export interface Reporter {
  /** Something changed: write soon, if there is anything to write. */
  touch(): void;
  /** Ends a back-off: after an outage, the Node's change shows that writes get through again. */
  nodeChanged(): void;
  stop(): void;
}

export interface ReporterHooks {
  /** The newest of what is known. */
  readonly view: () => PodView;
  /** The object is gone from the state and nothing of the pod is left here. */
  readonly over: () => void;
}

export function createReporter(services: PeerServices, pod: Pod, hooks: ReporterHooks): Reporter {
  const key = keyOf(resources.pods, pod);
  let timer: unknown = null, writing = false, stopped = false, failures = 0;
  let holdTimer: unknown = null;
  let starting = pod.status?.phase !== 'Running';

  function flushIn(ms: number): void {
    if (timer !== null || stopped || writing) return;
    timer = services.clock.setTimeout(flush, ms);
  }

  function flush(): void {
    timer = null;
    write(true);
  }

  function hold(): void {
    holdTimer ??= services.clock.setTimeout(() => {
      holdTimer = null;
      write(false);
    }, limits.observedGenerationDelayMs);
  }

  function write(mayHold: boolean): void {
    if (stopped || writing) return;
    const view = hooks.view();
    if (view.facts.removed) {
      if (view.ended) hooks.over();
      return;
    }
    const stored = get<Pod>(services.state(), key);
    // Gone or replaced: its deletion is on its way to us.
    if (stored === null || stored.metadata.uid !== pod.metadata.uid) return;
    const status = newStatus(services, view, stored);
    if (mayHold && status !== null && !view.ended && onlyObserves(status, stored.status ?? {})) return hold();
    const op = status !== null ? updateOp(resources.pods, stored, { ...stored, status })
      : view.ended ? farewell(stored) : null;
    if (op === null) return;
    writing = true;
    services.submit([op], null, written);
  }

  function written(outcome: SubmitOutcome): void {
    writing = false;
    if (outcome.ok || outcome.refusal.reason === 'NotFound') failures = 0;
    else failures += 1;
    if (!outcome.ok) {
      services.trace('kubelet', 'status-refused', { pod: key, reason: outcome.refusal.reason });
    }
    // The first conflict is settled at once: the state is newer now. More of them wait, like anything else.
    const atOnce = failures === 0 || (failures === 1 && !outcome.ok && outcome.refusal.reason === 'Conflict');
    const delayMs = backoffMs(failures + 1, limits.statusRetryMsMin, limits.statusRetryMsMax);
    flushIn(atOnce ? 0 : delayMs);
  }

  return {
    touch() {
      if (!starting || stopped || !allReady(hooks.view())) return flushIn(limits.statusSettleMs);
      // Clients are waiting for this status, and no further change is about to follow it.
      starting = false;
      if (timer !== null) services.clock.clearTimeout(timer);
      timer = null;
      flushIn(0);
    },
    nodeChanged() {
      if (failures > 0 && timer !== null) {
        services.clock.clearTimeout(timer);
        timer = null;
      }
      flushIn(limits.statusSettleMs);
    },
    stop() {
      stopped = true;
      if (timer !== null) services.clock.clearTimeout(timer);
      if (holdTimer !== null) services.clock.clearTimeout(holdTimer);
    },
  };
}

const allReady = (view: PodView): boolean =>
  view.facts.containers.length > 0 && view.facts.pod.spec.containers.every(({ name }) => view.container(name).ready);

/** Null: the state has it already, or it is final. */
function newStatus(services: PeerServices, view: PodView, stored: Pod): PodStatus | null {
  if (isEnded(stored)) return null;
  const status = keepingDoubt(services, stored, podStatus(view, stored, {
    time: { nowMs: services.nowMs(), wallMs: services.wallMs() },
    hostIP: services.self.hostIP, scheme: runtimeOf(services.self.nodeInfo) ?? 'shoal',
  }));
  return sameContent(status, stored.status) ? null : status;
}

/** The leader takes pods out of their Services while this node fails a check. Their state may be unknown here, too. */
function keepingDoubt(services: PeerServices, stored: Pod, status: PodStatus): PodStatus {
  const doubt = conditionOf(stored.status?.conditions, 'Ready');
  if (doubt?.reason !== 'NodeNotReady' && conditionOf(status.conditions, nodeLostCondition) === null) return status;
  const node = get<Node>(services.state(), objectKey(resources.nodes, '', services.self.name));
  if (node === null || failedChecksOf(node).length === 0) {
    return { ...status, conditions: (status.conditions ?? []).filter(({ type }) => type !== nodeLostCondition) };
  }
  if (doubt?.reason !== 'NodeNotReady') return status;
  return { ...status, conditions: (status.conditions ?? []).map((one) => (one.type === 'Ready' ? doubt : one)) };
}

/** The two differ in nothing but the generation that they have observed. */
function onlyObserves(next: PodStatus, stored: PodStatus): boolean {
  const masked = (status: PodStatus): PodStatus => ({
    ...status, observedGeneration: 0,
    conditions: (status.conditions ?? []).map((condition) => ({ ...condition, observedGeneration: 0 })),
  });
  return next.observedGeneration !== stored.observedGeneration && sameContent(masked(next), masked(stored));
}

/** Nothing runs any more: the object may go, once nobody's finalizer holds it. */
export function farewell(stored: Pod): Op | null {
  const { metadata } = stored;
  if (metadata.deletionTimestamp === undefined) return null;
  if ((metadata.finalizers ?? []).length === 0) {
    return { op: 'delete', key: keyOf(resources.pods, stored), expect: { uid: asUid(metadata.uid) } };
  }
  // As in Kubernetes, a grace of 0 says that the node is done with it.
  if (metadata.deletionGracePeriodSeconds === 0) return null;
  const done = { ...metadata, deletionGracePeriodSeconds: 0 };
  return updateOp(resources.pods, stored, { ...stored, metadata: done });
}
