// Completes a snapshot: creates and places the pods that it lacks, and gives every claim a volume.

import { newDaemonPod, slotsOf } from '../../../actors/leader/controllers/daemonset/placement.ts';
import { firstOrdinal, newStatefulPod, podName } from '../../../actors/leader/controllers/statefulset/identity.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { needsOf } from '../../../cluster/objects/kinds/needs.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import type { DaemonSet, StatefulSet } from '../../../cluster/objects/kinds/workloads.ts';
import type { RehearsedApplication } from '../../../sdk/rehearsal.ts';
import { BadInput } from '../../world/artefact.ts';
import { applicationId } from '../../scenario/runner/applications.ts';
import type { Workload } from '../../scenario/runner/applications.ts';
import { statedNeeds } from '../copy/applications.ts';
import { ownersAmong } from '../copy/owners.ts';
import { pathOf } from '../copy/types.ts';
import type { Snapshot } from '../copy/types.ts';
import { createAdmission } from './admission.ts';
import { budgetsOf } from './budgets.ts';
import { modelLimits } from './limits.ts';
import { boundTo, firstPod, namingContext, replacementOf, running } from './new-pods.ts';
import { withOpenServices } from './open-services.ts';
import { Placer } from './placer.ts';
import { Provisioner, withStorageOf } from './provisioning.ts';
import { Quotas } from './quotas.ts';
import { attachmentCheck } from './volumes.ts';

export interface Populated {
  readonly snapshot: Snapshot;
  readonly assumptions: readonly string[];
}

/**
 * New pods of the `fresh` applications become ready. Those of others were seen to be missing, for reasons that may be
 * unknown here, so they only take up room. The `untouched` applications get no pods.
 */
export function populate(
  snapshot: Snapshot,
  policy: SchedulingPolicy,
  fresh: ReadonlySet<string>,
  untouched: ReadonlySet<string> = new Set(),
): Populated {
  const { objects, applications } = snapshot,
    total = applications.reduce((sum, { replicas }) => sum + replicas, 0);
  if (total > modelLimits.podsMax)
    throw new BadInput(`a rehearsal takes at most ${modelLimits.podsMax} pods, not ${total}`);
  const pods = objects.pods.filter(({ status }) => status?.phase !== undefined),
    sets: Workload[] = [];
  const placer = new Placer({ ...snapshot, objects: { ...objects, pods } }, policy);
  const provisioner = new Provisioner(placer, snapshot.platform),
    quotas = new Quotas(objects.limits, pods);
  const admit = createAdmission(snapshot),
    attachedElsewhere = attachmentCheck(objects.foundation, placer.view);
  const ownerOf = ownersAmong(objects.workloads),
    context = namingContext(`p${pods.length}x`);
  const workloads = new Map(objects.workloads.map((workload) => [applicationId(workload), workload]));
  const nodeNamed = (name: string): Node | undefined => placer.view.nodes.get(name)?.node;
  const podsById = Map.groupBy(pods, (pod) => ownerOf(pod).id);
  const doubts = new Map<string, string>(),
    shortfalls = new Map<string, string>();

  for (const pod of pods) {
    const { id } = ownerOf(pod),
      [unknown] = provisioner.prepare(pod, workloads.get(id));
    provisioner.provide(pod, nodeNamed(pod.spec.nodeName ?? '') as Node);
    if (unknown !== undefined) doubts.set(id, `the input lacks the volume of its claim ${unknown}`);
  }

  function missingPods({ id, replicas }: RehearsedApplication): Pod[] {
    const workload = workloads.get(id),
      own = podsById.get(id) ?? [];
    if (workload === undefined || untouched.has(id)) return [];
    if (workload.kind === 'DaemonSet') {
      const slots = fresh.has(id)
        ? slotsOf(
            workload as DaemonSet,
            placer.view.ordered.map(({ node }) => node),
            own,
          )
        : [];
      return slots
        .filter((slot) => slot.wanted && slot.pods.length === 0)
        .map(({ node }) => newDaemonPod(workload as DaemonSet, node, '', context));
    }
    if (workload.kind === 'StatefulSet') {
      const set = workload as StatefulSet,
        version = { name: textAt(set, 'status.updateRevision'), template: set.spec.template };
      return Array.from({ length: fresh.has(id) ? replicas : 0 }, (_, i) => firstOrdinal(set) + i)
        .filter((ordinal) => own.every(({ metadata }) => metadata.name !== podName(set, ordinal)))
        .map((ordinal) => newStatefulPod(set, ordinal, version, context));
    }
    const { pod, sets: added } =
      own[0] === undefined ? firstPod(snapshot, workload, context) : { pod: own[0], sets: [] };
    sets.push(...added);
    return Array.from({ length: replicas - own.length }, () => replacementOf(pod, workload, context));
  }

  /** Returns why the pod doesn't run, or null. */
  function add(id: string, pod: Pod): string | null {
    const refusal = quotas.refusal(pod);
    if (refusal !== null) return refusal;
    provisioner.prepare(pod, workloads.get(id));
    const decision = placer.decide(pod);
    if (decision.node === null) return decision.message;
    provisioner.provide(pod, nodeNamed(decision.node) as Node);
    const bound = boundTo(pod, decision.node);
    placer.put(bound);
    quotas.count(bound, 1);
    const claim = attachedElsewhere(bound),
      started = claim === undefined && fresh.has(id) ? running(bound, true) : bound;
    placer.put(started);
    pods.push(started);
    return claim === undefined ? null : `its claim ${claim} is attached to another node`;
  }

  const unplaced = objects.pods.filter(({ status }) => status?.phase === undefined);
  let waiting = [...applications.flatMap(missingPods), ...unplaced]
    .flatMap((pod) => {
      const { id, controller } = ownerOf(pod),
        admitted = admit(pod);
      if (typeof admitted !== 'string') return { id, pod: admitted, isDaemon: controller === 'daemon' };
      shortfalls.set(id, admitted);
      return [];
    })
    .sort((a, b) => Number(b.isDaemon) - Number(a.isDaemon) || (b.pod.spec.priority ?? 0) - (a.pod.spec.priority ?? 0));
  // A pod may have to wait for another that it has an affinity to.
  for (let before = Infinity; waiting.length < before;) {
    before = waiting.length;
    waiting = waiting.filter(({ id, pod }) => {
      const count = pods.length,
        reason = add(id, pod);
      if (reason !== null) shortfalls.set(id, reason);
      return pods.length === count;
    });
  }

  pods.sort((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1));
  const foundation = withStorageOf(placer, objects.foundation);
  const traits = Object.fromEntries(
    Object.entries(snapshot.traits).map(([id, own]) => [
      id,
      { ...own, doubts: [...own.doubts, ...(doubts.has(id) ? [doubts.get(id) as string] : [])] },
    ]),
  );
  const filled = recount(
    { ...snapshot, traits, objects: { ...objects, foundation, pods, workloads: [...objects.workloads, ...sets] } },
    waiting.filter(({ isDaemon }) => isDaemon).map(({ id }) => id),
  );
  const short = filled.applications
    .filter(({ id, ready, replicas }) => fresh.has(id) && shortfalls.has(id) && ready < Math.max(1, replicas))
    .map(
      ({ id, name, ready, replicas }) =>
        `${name} had ${ready} of ${replicas} replicas ready before any fault: ${shortfalls.get(id)}`,
    );
  return { snapshot: withOpenServices(filled), assumptions: [...provisioner.assumptions, ...short] };
}

/** `unplacedDaemons` has an application's id once for each of its pods that found no room. */
function recount(snapshot: Snapshot, unplacedDaemons: readonly string[]): Snapshot {
  const ownerOf = ownersAmong(snapshot.objects.workloads);
  const podsById = Map.groupBy(snapshot.objects.pods, (pod) => ownerOf(pod).id);
  const counted = snapshot.applications.map(({ needs, ...application }) => {
    const own = podsById.get(application.id) ?? [],
      controller = snapshot.traits[application.id]?.controller;
    return {
      ...application,
      ready: own.filter(isReady).length,
      ...(needs?.source === 'annotation' && { needs }),
      // A Job that isn't running yet is not down.
      ...(controller === 'job' && { replicas: own.filter(isReady).length }),
      ...(controller === 'daemon' && {
        replicas: own.length + unplacedDaemons.filter((id) => id === application.id).length,
      }),
    };
  });
  const ownBudgets = Map.groupBy(
    budgetsOf({ ...snapshot, applications: counted }).filter(({ applications }) => applications.length === 1),
    ({ applications }) => applications[0],
  );
  const applications = counted.map((application): RehearsedApplication => {
    const { id, replicas } = application;
    const pods = podsById.get(id) ?? [];
    if (application.needs !== undefined || pods[0] === undefined) return application;
    const { kind, workload: object } = ownerOf(pods[0]);
    const budgetMinimums = (ownBudgets.get(id) ?? []).map(({ desired }) => desired);
    return { ...application, ...statedNeeds(needsOf({ kind, object, pods, replicas, budgetMinimums })) };
  });
  return { ...snapshot, applications };
}
