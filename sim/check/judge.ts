// Decides what the symptoms of a run, and the outcomes of a rehearsal, say about the manifests, and how serious that is.

import { at, fieldsOf, textAt } from '../../cluster/objects/fields.ts';
import { tolerates } from '../../cluster/objects/kinds/taints.ts';
import { taintUnreachable } from '../../actors/leader/node/lifecycle.ts';
import { matchesLabels, matchesSelector } from '../../cluster/objects/selector.ts';
import type { LabelSelector, PodSpec, Service } from '../../cluster/objects/types.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { impactsOn, verdict } from '../../sdk/rehearsal.ts';
import type { Rehearsal } from '../../sdk/rehearsal.ts';
import { hidesPostgresVolume, localDataAnnotation, runsDurableDatabase } from '../../cluster/objects/kinds/pod-data.ts';
import { causeAt, findsNoNode } from '../scenario/runner/cause.ts';
import type { Cause, CauseKind } from '../scenario/runner/cause.ts';
import type { ScenarioResult, Symptom, SymptomKind } from '../scenario/runner/result.ts';
import { annotationOf, namespaceOf, ofKind, templateOf, titleOf } from '../scenario/file/surroundings/objects.ts';
import { withUsersClassName } from '../scenario/file/surroundings/storage.ts';
import { byId, rules } from './findings.ts';
import type { Observation, Rule, Severity } from './findings.ts';
import type { Plan } from './plans.ts';

export interface Setting {
  readonly objects: readonly ObjectInput[];
  /** Whether the user gave the Nodes. Otherwise, a lack of nodes may be the stand-ins' fault. */
  readonly hasRealNodes: boolean;
}

const renamed: Partial<Record<SymptomKind, Rule>> = {
  pending: 'replicas',
  spread: 'placement',
  affinity: 'placement',
  memory: 'cascade',
};
/** With two things wrong at once, or with everything down, these are to be expected. What stays broken is not. */
const passing: readonly SymptomKind[] = [
  'outage',
  'budget',
  'cascade',
  'dependency',
  'endpoints',
  'reference',
  'network',
  'spread',
];

export function observationsOf(plan: Plan, result: ScenarioResult, setting: Setting): Observation[] {
  const { objects } = setting;
  const isDisaster = plan.hasFault || plan.kind === 'cold-start';
  const all = result.symptoms
    .filter(({ kind, minor }) => !minor && !(isDisaster && passing.includes(kind)))
    .map((symptom): Observation => {
      const { kind, object = symptom.subject, message, story, field, cause = { kind: 'unknown', object } } = symptom;
      const rule = ruleOf(kind, cause);
      const severity = severityOf(rule, { ...symptom, cause }, plan, setting);
      const observation = {
        rule,
        object,
        severity,
        cause,
        message,
        plan: plan.title,
        planKind: plan.kind,
        story,
        field,
      };
      // If a webhook is down, report the finding on the webhook, rather than on each workload that it blocks.
      return cause.kind === 'webhook-down'
        ? { ...observation, rule: 'webhook', object: cause.object, field: cause.field }
        : observation;
    });
  // Whoever waits for a broken workload is not broken itself. Of a circle, the first stands for all.
  const isStuck = ({ rule }: Observation): boolean => ['replicas', 'rollout', 'webhook', 'refused'].includes(rule);
  const isWaiting = (each: Observation): boolean => isStuck(each) && each.cause.kind === 'waits-for-service';
  const { waiting = [], own = [] } = Object.groupBy(
    all.filter((each) => !all.some((other) => followsFrom(each, other))),
    (each) => (isWaiting(each) ? 'waiting' : 'own'),
  );
  const circle = own.some(isStuck)
    ? []
    : waiting.slice(0, 1).map((first) => ({ ...first, message: waiting.map(({ message }) => message).join('; ') }));
  return [...own, ...circle, ...(plan.kind === 'restart' && !plan.hasFault ? rolloutGaps(plan, result, objects) : [])];
}

function ruleOf(kind: SymptomKind, cause: Cause): Rule {
  if (cause.kind === 'root-user') return 'replicas';
  return renamed[kind] ?? (kind in rules ? (kind as Rule) : 'unrest');
}

/** Whether the first observation is only a consequence of `other`. */
function followsFrom({ rule, object, cause }: Observation, other: Observation): boolean {
  if (other.rule === 'data') return cause.kind === 'missing-object' && cause.detail === other.object;
  // If the API refused the object's update, its mounts didn't change, so a data-loss finding about it is redundant.
  return other.rule === 'refused' && rule === 'data' && object === other.object;
}

/**
 * Causes that a rollback triggers just by undoing the upgrade's changes, such as to a port or a NetworkPolicy. No edit
 * of the new manifests can avoid them.
 */
const undoing: readonly CauseKind[] = [
  'port-closed',
  'port-unconfirmed',
  'stray-pods',
  'ingress-policy',
  'egress-policy',
  'address-withdrawn',
  'scaled-to-zero',
];

function severityOf(rule: Rule, symptom: Symptom & { cause: Cause }, plan: Plan, setting: Setting): Severity {
  const { object = '', kind, cause, neededReplicas } = symptom;
  const { objects, hasRealNodes } = setting;
  const workload = byId(objects, object);
  const isUnprobedWorker =
    cause.kind === 'no-readiness-probe' && neededReplicas === 1 && servicesOf(workload, objects).length === 0;
  const isIntended = cause.kind === 'path-removed' || cause.kind === 'workload-removed';
  if (isUnprobedWorker || isIntended || kind === 'spread') return 'note';
  // Going back to a flawed release shows its flaws, which the change can't help.
  if (plan.kind === 'rollback') return undoing.includes(cause.kind) ? 'note' : 'warning';
  if (cause.inDoubt || rule === 'placement' || rule === 'unrest') return 'warning';
  // `maxUnavailable` only paces maintenance, but `minAvailable` states a need.
  if (rule === 'budget')
    return budgetsOf(workload, objects).some((each) => at(each, 'spec.minAvailable') !== undefined)
      ? 'error'
      : 'warning';
  const isAway = plan.hasFault || ['node', 'zone', 'drain'].includes(plan.kind);
  if (rule === 'replicas' && isAway && cause.kind === 'topology-spread') return 'warning';
  const needsMoreNodes = plan.kind === 'zone' || (plan.kind === 'scale' && findsNoNode(cause));
  return needsMoreNodes && !hasRealNodes ? 'warning' : 'error';
}

/** A run takes the downtime of `Recreate`, or of a single replica, for intended. Behind a Service it may not be. */
const rolloutGaps = (
  { title, kind: planKind }: Plan,
  { applications }: ScenarioResult,
  objects: readonly ObjectInput[],
): Observation[] =>
  applications.flatMap(({ namespace, kind, name, replicas, downtimeSeconds }) => {
    const object = `${namespace}/${kind}/${name}`;
    const workload = byId(objects, object);
    if (workload === undefined || downtimeSeconds === 0 || servicesOf(workload, objects).length === 0) return [];
    const { maxUnavailable, maxSurge } = fieldsOf(at(workload, 'spec.strategy.rollingUpdate'));
    // A single pod with a claim or a host port has a reason to stop first.
    const isExclusive = /"(persistentVolumeClaim|hostPath|hostPort)":|"hostNetwork":true/.test(
      JSON.stringify(workload),
    );
    const isRecreated = (replicas > 1 || !isExclusive) && textAt(workload, 'spec.strategy.type') === 'Recreate';
    const isHasty = replicas === 1 && Number(maxUnavailable) > 0 && maxSurge !== 0;
    if (!isRecreated && !isHasty) return [];
    const why = isRecreated ? 'its strategy is Recreate' : `maxUnavailable is ${String(maxUnavailable)}`;
    const message = `${name} stops ${replicas > 1 ? 'all its replicas' : 'its only replica'} before a new one is ready, because ${why}`;
    // Recreate is how a program that must not run twice asks for this gap.
    const severity = isRecreated && replicas === 1 ? 'note' : 'warning';
    const field = ['spec', 'strategy'];
    const cause = causeAt('rollout-strategy', workload, field);
    return { rule: 'outage', severity, object, cause, message, plan: title, planKind, field };
  });

/** A rehearsal adds what the runs don't show: data that is left behind, and nodes that never return. */
export function rehearsed({ applications, trials }: Rehearsal, { objects, hasRealNodes }: Setting): Observation[] {
  return applications.flatMap(({ id: object, replicas, ready }) => {
    const workload = byId(objects, object);
    const spec = workload && templateOf(workload)?.spec;
    if (workload === undefined || spec === undefined || ready === 0 || workload.kind === 'Job') return [];
    const impacts = impactsOn(object, trials).flatMap(({ trial: { failure }, outcome }): Observation[] => {
      const found = (
        rule: Rule,
        severity: Severity,
        kind: CauseKind,
        what = `is ${verdict(outcome)}`,
      ): Observation[] => [
        {
          rule,
          severity,
          object,
          cause: causeAt(kind, workload),
          message: `${titleOf(workload)} ${what} when ${failure.title}: ${withUsersClassName(outcome.why)}`,
        },
      ];
      if (outcome.losesData) {
        const isPrecious = annotationOf(workload, localDataAnnotation) === 'important' || runsDurableDatabase(spec);
        return found('data', isPrecious ? 'error' : 'note', 'local-data', 'loses files');
      }
      if (failure.kind === 'zone') return [];
      if (outcome.obstacle === 'room' && hasRealNodes) return found('replicas', 'error', 'no-room');
      if (failure.kind === 'drain') return [];
      if (
        workload.kind === 'Deployment' &&
        outcome.degradedSeconds === null &&
        outcome.obstacle === 'other' &&
        staysOnDeadNode(spec)
      )
        return found('replicas', 'warning', 'tolerates-outage');
      const isLost = outcome.timeline.some((sample) => sample.ready === 0);
      return replicas === 1 && isLost ? found('single-replica', 'note', 'single-replica') : [];
    });
    return hidesPostgresVolume(spec) ? [hiddenVolume(object, workload), ...impacts] : impacts;
  });
}

const hiddenVolume = (object: string, workload: ObjectInput): Observation => ({
  rule: 'data',
  severity: 'warning',
  object,
  cause: causeAt('hidden-volume', workload),
  message:
    `On Kubernetes, ${titleOf(workload)} loses its data when its container restarts: its image's VOLUME ` +
    '/var/lib/postgresql/data hides the volume mounted above it',
});

const staysOnDeadNode = ({ tolerations = [] }: PodSpec): boolean =>
  tolerations.some(
    (each) => each.tolerationSeconds === undefined && tolerates(each, { key: taintUnreachable, effect: 'NoExecute' }),
  );

const labelsOf = (workload: ObjectInput): Readonly<Record<string, string>> | undefined =>
  templateOf(workload)?.metadata?.labels;

export const servicesOf = (workload: ObjectInput | undefined, objects: readonly ObjectInput[]): Service[] =>
  ofKind<Service>(objects, 'Service').filter(
    (each) =>
      workload &&
      namespaceOf(each) === namespaceOf(workload) &&
      Object.keys(each.spec?.selector ?? {}).length > 0 &&
      matchesLabels(each.spec.selector, labelsOf(workload)),
  );

export const budgetsOf = (workload: ObjectInput | undefined, objects: readonly ObjectInput[]): ObjectInput[] =>
  ofKind(objects, 'PodDisruptionBudget').filter(
    (each) =>
      workload &&
      namespaceOf(each) === namespaceOf(workload) &&
      matchesSelector(at(each, 'spec.selector') as LabelSelector, labelsOf(workload)),
  );
