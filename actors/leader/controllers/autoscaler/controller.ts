// The HorizontalPodAutoscaler controller. Its history lives in the leader's memory. A new leader starts from the
// current replica count, so a failover can delay a scale-down but never hasten one past the stabilization window.

import { isWanted, Wanted } from '../../../../cluster/protocol/call.ts';
import type { Callout } from '../../../../cluster/protocol/call.ts';
import type { UsageFound } from '../../../../cluster/usage.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { nodeName, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { autoscalerLimits } from '../../../../cluster/limits/autoscaler.ts';
import { autoscalers, sourceFields } from '../../../../cluster/objects/kinds/autoscaler.ts';
import type { Autoscaler } from '../../../../cluster/objects/kinds/autoscaler.ts';
import { withCondition } from '../../../../cluster/objects/conditions.ts';
import { updateOp } from '../../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { Condition } from '../../../../cluster/objects/types.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation } from '../controller.ts';
import { noteOf } from '../pod-creation.ts';
import { keysOfAll, warningOf, writeOne } from '../steps.ts';
import { recommendFromAdapter } from './adapter-metrics.ts';
import { remember } from './behavior.ts';
import type { ScalingHistory, Timed } from './behavior.ts';
import { ableToScale, decide, metricStatus } from './decision.ts';
import type { Reading } from './decision.ts';
import { recommendFromResource } from './resource-metrics.ts';
import { targetOf } from './target.ts';
import type { Target } from './target.ts';

interface Memory extends ScalingHistory {
  readonly uid: string;
  /** The spec that was last evaluated. A new one doesn't wait for `dueMs`. */
  spec: Autoscaler['spec'] | null;
  dueMs: number;
  usage: UsageFound | 'measuring' | null;
  /** A change that was submitted, and the `lastScaleTime` that will show that it took effect. */
  submitted: { readonly change: Timed; readonly time: string } | null;
}

export function createAutoscalerController(services: PeerServices): ControllerDefinition {
  const memories = new Map<string, Memory>();
  return {
    name: 'horizontalpodautoscaler',
    component: 'horizontal-pod-autoscaler',
    keysOf: (_, { key }) => (splitKey(key).resource === autoscalers ? [key] : []),
    allKeys: (state) => keysOfAll(state, autoscalers),
    forget: (key) => void memories.delete(key),
    reconcile(state, key, context) {
      const autoscaler = get<Autoscaler>(state, key as ObjectKey);
      if (memories.get(key)?.uid !== autoscaler?.metadata.uid) memories.delete(key);
      if (autoscaler === null) return nothing;
      const memory = memories.get(key) ?? {
        uid: autoscaler.metadata.uid,
        spec: null,
        dueMs: 0,
        usage: null,
        submitted: null,
        recommendations: [],
        changes: [],
      };
      memories.set(key, memory);
      confirmChange(autoscaler, memory);
      const waitMs = memory.dueMs - services.nowMs();
      if (waitMs > 0 && sameContent(memory.spec, autoscaler.spec)) return { steps: [], requeueAfterMs: waitMs };
      return evaluate(services, autoscaler, memory, context);
    },
  };
}

/** Only a change that was committed counts against the rate policies. One that lost a race is decided again. */
function confirmChange(autoscaler: Autoscaler, memory: Memory): void {
  if (memory.submitted === null) return;
  if (autoscaler.status?.lastScaleTime === memory.submitted.time) remember(memory.changes, memory.submitted.change);
  else memory.dueMs = 0;
  memory.submitted = null;
}

function evaluate(
  services: PeerServices,
  autoscaler: Autoscaler,
  memory: Memory,
  context: ReconcileContext,
): Reconciliation {
  const target = targetOf(services.state(), autoscaler),
    nowMs = services.nowMs();
  const readings = 'pods' in target && target.replicas > 0 ? readMetrics(services, target, memory, context) : [];
  if (!Array.isArray(readings)) return readings;
  Object.assign(memory, { spec: autoscaler.spec, dueMs: nowMs + autoscalerLimits.syncPeriodMs, usage: null });
  if (!('pods' in target)) return writeStatus(autoscaler, {}, [target], context);

  if (memory.recommendations.length === 0) remember(memory.recommendations, { atMs: nowMs, replicas: target.replicas });
  const decision = decide(target, readings, memory, nowMs),
    { replicas, conditions } = decision;
  const counts = {
    currentReplicas: target.replicas,
    desiredReplicas: replicas,
    currentMetrics: readings.map(metricStatus),
  };
  if (replicas === target.replicas) {
    return writeStatus(autoscaler, counts, [decision.ableToScale, ...conditions], context);
  }

  const op = target.scaleTo(replicas);
  if (typeof op === 'string') {
    const failed = ableToScale('FailedUpdateScale', `the HPA controller was unable to update the target scale: ${op}`);
    return writeStatus(autoscaler, counts, [{ ...failed, status: 'False' }, ...conditions], context);
  }
  const lastScaleTime = rfc3339(context.nowWallMs);
  memory.submitted = { change: { atMs: nowMs, replicas: replicas - target.replicas }, time: lastScaleTime };
  const scaled = ableToScale(
    'SucceededRescale',
    `the HPA controller was able to update the target scale to ${replicas}`,
  );
  const { steps } = writeStatus(autoscaler, { ...counts, lastScaleTime }, [scaled, ...conditions], context);
  const note = noteOf(autoscaler, 'SuccessfulRescale', `New size: ${replicas}; reason: ${decision.why}`);
  const refused = warningOf(autoscaler, 'FailedRescale', `New size: ${replicas}; reason: ${decision.why}; error: `);
  return { steps: [{ ops: [op, ...steps.flatMap(({ ops }) => ops)], notes: [note], refused }] };
}

/** The readings, or what to wait for first. */
function readMetrics(
  services: PeerServices,
  target: Target,
  memory: Memory,
  context: ReconcileContext,
): Reading[] | Reconciliation {
  const readings: Reading[] = [],
    calls: Callout[] = [];
  for (const metric of target.autoscaler.spec.metrics ?? []) {
    const { type } = metric,
      source = metric[sourceFields[type]];
    if (source === undefined) continue;
    if (type === 'Resource' || type === 'ContainerResource') {
      const usage = (memory.usage ??= measure(services, target, memory, context));
      if (usage === 'measuring') return nothing;
      readings.push({ type, source, result: recommendFromResource(target, source, usage, context.nowWallMs) });
      continue;
    }
    const result = recommendFromAdapter(services.state(), target, type, source, context.answers);
    if (isWanted(result)) calls.push(...result.calls);
    else readings.push({ type, source, result });
  }
  return calls.length === 0 ? readings : { steps: [{ ops: [], denied: new Wanted(calls) }] };
}

function measure(
  services: PeerServices,
  target: Target,
  memory: Memory,
  context: ReconcileContext,
): UsageFound | 'measuring' {
  if (services.usage === undefined) return new Map();
  const nodes = [...new Set(target.pods.flatMap(({ spec }) => (spec.nodeName ? nodeName(spec.nodeName) : [])))];
  services.usage({ nodes, pods: true }, (found) => {
    if (memory.usage === 'measuring') memory.usage = found;
    context.wake?.();
  });
  return 'measuring';
}

/** A failure is also reported as an event, once, when its condition changes. */
function writeStatus(
  autoscaler: Autoscaler,
  fields: Autoscaler['status'],
  updates: readonly Condition[],
  { nowWallMs }: ReconcileContext,
): Reconciliation {
  let conditions = autoscaler.status?.conditions ?? [];
  const notes: Note[] = [];
  for (const update of updates) {
    const before = conditions,
      { reason = '', message = '' } = update;
    conditions = withCondition(before, update, rfc3339(nowWallMs));
    if (conditions !== before && reason.startsWith('Failed')) notes.push(warningOf(autoscaler, reason, message));
  }
  const { generation } = autoscaler.metadata;
  const observed = generation === undefined ? {} : { observedGeneration: generation };
  const status = { ...autoscaler.status, ...fields, ...observed, conditions };
  if (sameContent(status, autoscaler.status)) return { steps: [], requeueAfterMs: autoscalerLimits.syncPeriodMs };
  return writeOne(updateOp(autoscalers, autoscaler, { ...autoscaler, status }), ...notes);
}
