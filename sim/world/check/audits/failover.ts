// Checks when the leader taints failed nodes and evicts their pods (docs/operating/failures.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type { ConfigMap, Node, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { isOver, isReady, isReplaced, isWell } from '../facts/phases.ts';
import { deletes, firstFinding } from './audit.ts';
import type { Audit, AuditContext, Commit } from './audit.ts';
import { allContainers, conditionOf, isDeleting, nameOf, ownerOf, podsOwnedBy, timeOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'fails-over-as-told';
const outageTaints = ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable'];

export function auditFailover({ report, drift }: AuditContext): Audit {
  /** When each node's pods were first evicted in its latest outage. */
  let batches: readonly { readonly outage: string; readonly term: number; readonly atMs: number }[] = [];

  /** At most two nodes in 10 s, so five take more than one interval. */
  function judgeRate(commit: Commit, pod: Pod): void {
    const node = commit.view.get<Node>(resources.nodes, '', pod.spec.nodeName);
    const outage = `${pod.spec.nodeName} ${node && conditionOf(node, 'Ready')?.lastTransitionTime}`;
    if (batches.some((each) => each.outage === outage) || commit.view.list(resources.nodes).length > 20) return;
    batches = [...batches.slice(-4), { outage, term: commit.term, atMs: commit.appendedMs }];
    const [first] = batches;
    if (batches.length < 5 || first?.term !== commit.term || commit.appendedMs - first.atMs > 9_000 * (1 - drift)) {
      return;
    }
    report(oracle, 'pods were evicted from five nodes within 10 s; expected the eviction interval to spread that out');
  }

  return {
    committed(commit) {
      if (!commit.byLeader) return;
      for (const edit of commit.of<Pod>(resources.pods)) {
        const { object: pod, before } = edit,
          reason = conditionOf(pod, 'DisruptionTarget')?.reason;
        if (before !== null && !isReplaced(before) && isReplaced(pod)) {
          commit.justify(oracle, `${nameOf(pod)} was marked as replaced`, (view) =>
            isReplaceable(pod) ? eviction(view, before, commit.wallMs, true) : 'it is not a replaceable replica',
          );
          if (hasDefaultTolerations(before)) judgeRate(commit, pod);
        }
        if (!deletes(edit) || before === null || conditionOf(before, 'DisruptionTarget')?.status === 'True') continue;
        if (reason !== 'DeletionByTaintManager') continue;
        if (isReplaced(before)) {
          commit.justify(oracle, `the replaced pod ${nameOf(pod)} was deleted`, (view) =>
            givingUp(view, before, commit.wallMs),
          );
          continue;
        }
        commit.justify(oracle, `${nameOf(pod)} was evicted`, (view) => eviction(view, before, commit.wallMs));
        if (hasDefaultTolerations(before)) judgeRate(commit, pod);
      }
    },
    unsettled: (view) =>
      firstFinding(oracle, view.list<Node>(resources.nodes), (node) => {
        if (conditionOf(node, 'Ready')?.status !== 'Unknown') return null;
        const effects = (node.spec?.taints ?? [])
          .filter(({ key }) => key === outageTaints[1])
          .map(({ effect }) => effect);
        if (effects.toSorted().join() !== 'NoExecute,NoSchedule') {
          return `node ${nameOf(node)} is unreachable, but lacks the NoSchedule or NoExecute taint`;
        }
        const ready = view
          .list<Pod>(resources.pods)
          .find((pod) => pod.spec.nodeName === nameOf(node) && isReady(pod) && !isOver(pod));
        return ready === undefined
          ? null
          : `${nameOf(ready)} is still reported ready on the unreachable node ${nameOf(node)}`;
      }),
  };
}

export function setting(view: View, key: string, standard: number): number {
  return Number(view.get<ConfigMap>(resources.configMaps, 'kube-system', 'shoal-timings')?.data?.[key] ?? standard);
}

export function isReplaceable(pod: Pod): boolean {
  const written = allContainers(pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .filter(({ readOnly }) => !readOnly);
  const hasData = pod.spec.volumes?.some(
    (volume) =>
      volume.persistentVolumeClaim !== undefined ||
      (('hostPath' in volume || 'nfs' in volume) && written.some(({ name }) => name === volume.name)),
  );
  return ['ReplicaSet', 'ReplicationController'].includes(ownerOf(pod)?.kind ?? '') && !hasData;
}

/** Simulated users write their own tolerations without a key, or with other times than the defaults. */
const hasDefaultTolerations = ({ spec: { tolerations = [] } }: Pod): boolean =>
  tolerations.filter(
    ({ key = '', tolerationSeconds = 0 }) => outageTaints.includes(key) && [5, 300].includes(tolerationSeconds),
  ).length === 2 && tolerations.every(({ key }) => key !== undefined);

/** Why this eviction breaks the rules, or null. `isKept`: the pod was only marked as replaced, and not deleted. */
function eviction(view: View, pod: Pod, wallMs: number, isKept = false): string | null {
  const nodes = view.list<Node>(resources.nodes),
    node = nodes.find((each) => nameOf(each) === pod.spec.nodeName);
  const taints = node?.spec?.taints?.filter(({ effect }) => effect === 'NoExecute') ?? [];
  if (node === undefined || taints.length === 0) return 'its node has no NoExecute taint';
  if (taints.some(({ key }) => !outageTaints.includes(key))) return null;
  if (ownerOf(pod)?.kind === 'DaemonSet') return `a DaemonSet's pod stays through an outage`;
  const hold = holdOn(view, pod);
  if (hold !== null && !(isKept && mayBeLastReplica(view, pod))) return hold;
  if (!hasDefaultTolerations(pod)) return null;
  const isRestarting = node.metadata.annotations?.['shoal.dev/restarting'] !== undefined;
  const seconds = Math.max(
    isReplaceable(pod) ? setting(view, 'tolerationSeconds', 5) : 300,
    isRestarting ? setting(view, 'restartGraceSeconds', 120) : 0,
  );
  const taintedMs = wallMs - Math.min(...taints.map(({ timeAdded }) => timeOf(timeAdded)));
  return taintedMs >= seconds * 1_000
    ? null
    : `it tolerates the taint for ${seconds} s, and its node was tainted only ${Math.round(taintedMs)} ms ago`;
}

/** A replaced pod stays until its set has enough ready pods without it, its time is up, or another taint evicts it. */
function givingUp(view: View, pod: Pod, wallMs: number): string | null {
  const { namespace } = pod.metadata;
  const set = view.get<ReplicaSet>(resources.replicaSets, namespace, ownerOf(pod)?.name);
  const taints = view.get<Node>(resources.nodes, '', pod.spec.nodeName)?.spec?.taints ?? [];
  if (set === null || taints.some(({ key, effect }) => effect === 'NoExecute' && key !== outageTaints[1])) return null;
  const hold = set.spec.replicas === 0 ? null : holdOn(view, pod);
  if (hold !== null) return hold;
  // A replaced pod with its own toleration for the outage may be deleted without waiting for its replacement. It was
  // kept only while evictions were suspended.
  if (set.spec.template.spec.tolerations?.some(({ key }) => key === undefined || key === outageTaints[1])) return null;
  const hasQuota = view.list(resources.resourceQuotas).some(({ metadata }) => metadata.namespace === namespace);
  const ageMs = wallMs - timeOf(conditionOf(pod, 'shoal.dev/Replaced')?.lastTransitionTime);
  if (ageMs < 0 || ageMs >= (hasQuota ? 60_000 : 350_000)) return null;
  const { length } = podsOwnedBy(view, set).filter((each) => isWell(each) || (isReplaced(each) && !isDeleting(each)));
  return length > (set.spec.replicas ?? 1) ? null : 'no replacement is ready yet';
}

/**
 * Why the pod's eviction should be suspended, or null. The reduced eviction rate of large zones is ignored, because no
 * random run has a large enough zone.
 */
function holdOn(view: View, pod: Pod): string | null {
  const nodes = view.list<Node>(resources.nodes);
  const own = nodes.find((node) => nameOf(node) === pod.spec.nodeName);
  if (own === undefined || isReady(own)) return null;
  const zoneOf = ({ metadata }: Node): string | undefined => metadata.labels?.['topology.kubernetes.io/zone'];
  const zone = nodes.filter((node) => zoneOf(node) === zoneOf(own));
  const downIn = (some: readonly Node[]): number => some.filter((node) => !isReady(node)).length;
  const isMostlyDown = (some: readonly Node[]): boolean => downIn(some) >= 3 && downIn(some) * 100 >= some.length * 55;
  const isHeld = !nodes.some(isReady) || (isMostlyDown(nodes) && isMostlyDown(zone) && zone.some(isReady));
  return isHeld ? `${downIn(nodes)} of ${nodes.length} nodes are down, which should stop evictions` : null;
}

/**
 * Whether the pod's application may need it replaced in order to serve. Without a budget or an annotation, an
 * application needs one replica.
 */
function mayBeLastReplica(view: View, pod: Pod): boolean {
  const { namespace } = pod.metadata;
  const up = view.list<Node>(resources.nodes).filter(isReady).map(nameOf);
  const set = view.get<ReplicaSet>(resources.replicaSets, namespace, ownerOf(pod)?.name);
  const mayNeedMore =
    view.list(resources.podDisruptionBudgets).some(({ metadata }) => metadata.namespace === namespace) ||
    [pod, set].some((each) => each?.metadata.annotations?.['shoal.dev/needs-replicas'] !== undefined);
  const serves = (each: Pod): boolean =>
    ownerOf(each)?.uid === ownerOf(pod)?.uid &&
    isWell(each) &&
    !isReplaced(each) &&
    up.includes(each.spec.nodeName ?? '');
  return up.length > 0 && (mayNeedMore || !view.list<Pod>(resources.pods).some(serves));
}
