// Finds objects that don't fit together. A run can't show these, because they are wrong from the start and no simulated
// program minds. Whatever the cluster or an operator might supply is given the benefit of the doubt.

import { distance } from 'fastest-levenshtein';
import { sameContent } from '../../cluster/canonical.ts';
import { at, numberAt, textAt } from '../../cluster/objects/fields.ts';
import { tolerates } from '../../cluster/objects/kinds/taints.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { startupEstimator, stopSecondsOf } from '../rehearse/copy/pod-times.ts';
import { causeAt, stepsOf } from '../scenario/runner/cause.ts';
import type { CauseKind } from '../scenario/runner/cause.ts';
import {
  asksForPods,
  containersOf,
  idOf,
  isKept,
  isReleased,
  namespaceOf,
  podSpecPathOf,
  rollingKinds,
  scaledId,
  templateOf,
  titleOf,
} from '../scenario/file/surroundings/objects.ts';
import { prerequisitesOf } from '../scenario/file/surroundings/prerequisites.ts';
import { byId } from './findings.ts';
import type { Observation, Rule, Severity } from './findings.ts';
import { budgetsOf, servicesOf } from './judge.ts';
import type { Versions } from './plans.ts';
import { runsQuorum } from '../../cluster/objects/kinds/pod-data.ts';

type Misfit = [rule: Rule, severity: Severity, cause: CauseKind, field: string, text: string, sharedWith?: string[]];

interface Context extends Versions {
  /** Those of the object's namespace. */
  readonly workloads: readonly ObjectInput[];
  readonly ids: ReadonlySet<string>;
  /** The ids of the objects that pods need. */
  readonly used: ReadonlySet<string>;
}

export function misfitsIn(versions: Versions): Observation[] {
  const objects = versions.objects.filter(isReleased);
  const workloads = objects.filter((each) => templateOf(each) && !each.metadata.ownerReferences?.length);
  const ids = new Set(objects.map(idOf));
  const used = new Set(objects.flatMap(neededBy));
  const byNamespace = Map.groupBy(workloads, namespaceOf);
  return objects.flatMap((object) => {
    const context = { ...versions, objects, ids, used, workloads: byNamespace.get(namespaceOf(object)) ?? [] };
    const readers = context.workloads.includes(object)
      ? [references, deadlines, staleness, pruning, deregistration, startOrder, tolerance]
      : (readersByKind.get(object.kind) ?? []);
    return readers
      .flatMap((read) => [...read(object, context)])
      .map(([rule, severity, kind, field, text, sharedWith]) => ({
        rule,
        severity,
        object: idOf(object),
        field: stepsOf(field),
        cause: { ...causeAt(kind, object, stepsOf(field)), sharedWith },
        message: `${titleOf(object)} ${text}`,
      }));
  });
}

const isLasting = ({ kind }: ObjectInput): boolean => rollingKinds.includes(kind);

function* coverage(budget: ObjectInput, { objects, workloads }: Context): Generator<Misfit> {
  const bare = workloads.find((each) => isLasting(each) && budgetsOf(each, objects).length === 0);
  if (
    bare !== undefined &&
    !objects.some(asksForPods) &&
    workloads.every((each) => budgetsOf(each, [budget]).length === 0)
  )
    yield [
      'reference',
      'error',
      'budget-selects-nothing',
      'spec.selector',
      `selects no pod, so drains can evict all of ${titleOf(bare)} at once`,
    ];
}

function* target(scaler: ObjectInput, { objects, workloads }: Context): Generator<Misfit> {
  const [, kind = '', name] = scaledId(scaler).split('/');
  const rival = objects.find((each) => each.kind === scaler.kind && scaledId(each) === scaledId(scaler));
  if (rollingKinds.includes(kind) && workloads.length > 0 && byId(objects, scaledId(scaler)) === undefined)
    yield [
      'autoscaler',
      'error',
      'missing-scale-target',
      'spec.scaleTargetRef',
      `scales ${kind} ${name}, which the manifests don't have`,
    ];
  else if (rival !== undefined && rival !== scaler)
    yield [
      'autoscaler',
      'error',
      'rival-autoscaler',
      'spec.scaleTargetRef',
      `scales the same pods as ${titleOf(rival)}, so Kubernetes stops both`,
      [idOf(rival)],
    ];
}

const readersByKind = new Map<string, ((object: ObjectInput, context: Context) => Iterable<Misfit>)[]>([
  ['PodDisruptionBudget', [coverage]],
  ['HorizontalPodAutoscaler', [target]],
]);

const neededBy = (workload: ObjectInput): string[] =>
  prerequisitesOf(templateOf(workload)?.spec ?? { containers: [] }).map(
    ({ kind, name }) => `${namespaceOf(workload)}/${kind}/${name}`,
  );

/** What is missing gets a stand-in, which would hide a typo or a wrong namespace. */
function* references(workload: ObjectInput, { objects, ids, used }: Context): Generator<Misfit> {
  for (const id of neededBy(workload).filter((each) => !ids.has(each))) {
    const [, kind, name = ''] = id.split('/');
    const similar = objects.find(
      (each) => each.kind === kind && !used.has(idOf(each)) && distance(each.metadata.name ?? '', name) <= 2,
    );
    // An object without a namespace may be meant for any.
    if (similar !== undefined && !similar.metadata.namespace === !workload.metadata.namespace)
      yield [
        'reference',
        'warning',
        'similar-name',
        podSpecPathOf(workload) ?? '',
        `needs the ${kind} ${name}, but the manifests only have ${titleOf(similar)}, which no pod uses`,
      ];
  }
}

function* deadlines(workload: ObjectInput): Generator<Misfit> {
  const spec = templateOf(workload)?.spec;
  const path = podSpecPathOf(workload);
  if (spec === undefined) return;
  const { terminationGracePeriodSeconds: grace = 30 } = spec;
  const sleep = stopSecondsOf({ ...spec, terminationGracePeriodSeconds: Infinity });
  if (sleep > 0 && sleep >= grace && sleep < Infinity)
    yield [
      'timing',
      'warning',
      'sleep-outlasts-grace',
      `${path}.terminationGracePeriodSeconds`,
      `is killed before it can shut down: its preStop hook sleeps ${sleep} s of a grace period of ${grace} s`,
    ];
  const startup = startupEstimator([])(spec);
  if (workload.kind === 'Deployment' && startup > (numberAt(workload, 'spec.progressDeadlineSeconds') ?? 600))
    yield [
      'timing',
      'error',
      'progress-deadline',
      'spec.progressDeadlineSeconds',
      `reports every rollout as failed: its probes take ${startup} s, which is beyond its progress deadline`,
    ];
  for (const [i, { name, livenessProbe, readinessProbe, startupProbe }] of spec.containers.entries()) {
    if (livenessProbe === undefined || startupProbe !== undefined) continue;
    const { initialDelaySeconds = 0, periodSeconds = 10, failureThreshold = 3 } = livenessProbe;
    const patience = initialDelaySeconds + periodSeconds * failureThreshold;
    const expected = readinessProbe?.initialDelaySeconds ?? 0;
    if (expected > patience)
      yield [
        'timing',
        'warning',
        'impatient-liveness-probe',
        `${path}.containers[${i}].livenessProbe`,
        `may never start: the readiness probe of ${name} expects it to take ${expected} s, but its liveness probe restarts it within ${patience} s`,
      ];
  }
}

function* staleness(workload: ObjectInput, { objects, released = [] }: Context): Generator<Misfit> {
  const old = byId(released, idOf(workload));
  const template = templateOf(workload);
  if (old === undefined || template === undefined || !isLasting(workload)) return;
  if (!sameContent(templateOf(old), template)) {
    const hold =
      at(workload, 'spec.paused') === true
        ? 'spec.paused'
        : textAt(workload, 'spec.updateStrategy.type') === 'OnDelete'
          ? 'spec.updateStrategy.type'
          : numberAt(workload, 'spec.updateStrategy.rollingUpdate.partition')
            ? 'spec.updateStrategy.rollingUpdate.partition'
            : undefined;
    if (hold !== undefined)
      yield [
        'stale',
        'warning',
        'rollout-held',
        hold,
        `keeps old pods after the upgrade, because ${hold} is ${String(at(workload, hold))}`,
      ];
    return;
  }
  if (/reloader|wave\.pusher/.test(Object.keys(workload.metadata.annotations ?? {}).join())) return;
  // Mounted files are updated in place, except through a subPath. Charts often draw their Secrets anew for each rendering.
  const frozen = containersOf(template.spec).flatMap(({ volumeMounts = [] }) =>
    volumeMounts.flatMap(({ name, subPath }) => (subPath ? name : [])),
  );
  const volumes = (template.spec.volumes ?? []).filter(({ name }) => frozen.includes(name));
  for (const { kind, name } of prerequisitesOf({ ...template.spec, volumes })) {
    const [before, after] = [released, objects].map((each) =>
      at(byId(each, `${namespaceOf(workload)}/${kind}/${name}`), 'data'),
    );
    if (kind === 'ConfigMap' && before && after && !sameContent(before, after))
      yield [
        'stale',
        'warning',
        'stale-config',
        'spec.template',
        `keeps the old values of the ConfigMap ${name} until its pods restart, because its template doesn't change`,
      ];
  }
}

/** The plans' rollouts succeed, and so never need an old pod again. */
function* pruning(workload: ObjectInput, { objects, released = [] }: Context): Generator<Misfit> {
  const old = byId(released, idOf(workload));
  for (const id of old && isLasting(old) ? neededBy(old) : []) {
    const gone = byId(objects, id) || neededBy(workload).includes(id) ? undefined : byId(released, id);
    if (gone !== undefined && !isKept(gone) && gone.kind !== 'PersistentVolumeClaim')
      yield [
        'reference',
        'warning',
        'pruned-too-early',
        'spec.template',
        `can't restart or replace an old pod during the rollout, because the upgrade deletes ${titleOf(gone)} at once; keep it for one more release`,
      ];
  }
}

/** A load balancer learns later than the kubelet that a pod is stopping. */
function* deregistration(workload: ObjectInput, { objects }: Context): Generator<Misfit> {
  const hasHook = templateOf(workload)?.spec.containers.some(({ lifecycle }) => lifecycle?.preStop);
  if (workload.kind !== 'Deployment' || hasHook || (numberAt(workload, 'spec.replicas') ?? 1) < 2) return;
  const open = servicesOf(workload, objects).find(({ spec }) => spec.type === 'LoadBalancer');
  if (open !== undefined)
    yield [
      'timing',
      'warning',
      'no-pre-stop',
      'spec.template.spec.containers',
      `is told to stop while the load balancer of ${titleOf(open)} still sends it requests; unless it keeps serving after SIGTERM, add a preStop sleep`,
    ];
}

/** Only these taints keep new pods off a node in that state. */
const closedNodes = [
  ['node.kubernetes.io/unreachable', 'down'],
  ['node.kubernetes.io/unschedulable', 'being drained'],
] as const;

/** Whether a run shows this depends on the scheduler's scores. */
function* tolerance(workload: ObjectInput): Generator<Misfit> {
  const tolerations = templateOf(workload)?.spec.tolerations ?? [];
  const states = closedNodes.flatMap(([key, state]) =>
    tolerations.some((each) => tolerates(each, { key, effect: 'NoSchedule' })) ? state : [],
  );
  if (states.length > 0 && isLasting(workload) && workload.kind !== 'DaemonSet')
    yield [
      'replicas',
      'warning',
      'tolerates-closed-node',
      'spec.template.spec.tolerations',
      `can have its new pods scheduled onto a node that is ${states.join(' or ')}, because they tolerate its taint`,
    ];
}

function* startOrder(set: ObjectInput): Generator<Misfit> {
  const spec = templateOf(set)?.spec;
  if (set.kind !== 'StatefulSet' || spec === undefined || textAt(set, 'spec.podManagementPolicy') === 'Parallel')
    return;
  const namesPeers = JSON.stringify(spec.containers).includes(`${set.metadata.name}-1.`);
  const asksHealth = spec.containers.some(({ startupProbe, readinessProbe }) =>
    [startupProbe, readinessProbe].some((probe) => probe && !probe.tcpSocket),
  );
  if (runsQuorum(spec) && namesPeers && asksHealth)
    yield [
      'replicas',
      'warning',
      'ordered-quorum',
      'spec.podManagementPolicy',
      'starts its members in order, so it never starts if its probes need a quorum',
    ];
}
