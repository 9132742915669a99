// The oracle of rollouts, judged from the committed history with arithmetic of its own: what the Deployment
// controller takes away leaves as many available as the strategy wants, what it adds is no more than that
// allows at once, and under Recreate no version comes while pods of another still run.
// Source: Kubernetes, "Deployments", "Max Unavailable", "Max Surge" and "Recreate Deployment".

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey, Uid } from '../../../../cluster/ids.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';

export interface RolloutsOracle {
  /**
   * What a command of the leader's actors did. `seen`: up to which revision they had seen everything;
   * `state`: after it.
   */
  applied(seen: number, state: State, changes: readonly Change[]): void;
}

const desiredAnnotation = 'deployment.kubernetes.io/desired-replicas';

export function createRolloutsOracle(
  report: Report, history: Pick<History, 'objectAt' | 'after' | 'keyOfUid'>,
): RolloutsOracle {
  /** By the Deployment's uid: the ReplicaSets that it has or had. */
  const setsOf = new Map<string, Set<ObjectKey>>();

  function remember({ key, object }: Change): string | null {
    const owner = controllerOf(object);
    if (owner?.kind !== 'Deployment') return null;
    const sets = setsOf.get(owner.uid) ?? new Set();
    setsOf.set(owner.uid, sets.add(key));
    return owner.uid;
  }

  /** Everything that a rollout is decided by, as it was at this revision; null: no strategy bounds it. */
  function at(revision: number, key: ObjectKey, uid: string): Rollout | null {
    const deployment = history.objectAt(key, revision) as Deployment | null;
    if (deployment?.metadata.uid !== uid || deployment.spec.strategy?.type === 'Recreate') return null;
    const sets = new Map<ObjectKey, ReplicaSet>();
    for (const set of setsOf.get(uid) ?? []) {
      const object = history.objectAt(set, revision) as ReplicaSet | null;
      if (object !== null && controllerOf(object)?.uid === uid) sets.set(set, object);
    }
    return isShrunk({ deployment, sets }) ? null : { deployment, sets };
  }

  /** `since`, and every later revision but the last at which one of these changed. */
  function moments(since: number, until: number, key: ObjectKey, uid: string): readonly number[] {
    const { namespace } = splitKey(key), sets = setsOf.get(uid);
    const near = [`${resources.deployments}/${namespace}/`, `${resources.replicaSets}/${namespace}/`]
      .flatMap((prefix) => history.after(prefix, since, Infinity))
      .filter((change) => change.key === key || sets?.has(change.key) === true);
    return [since, ...near.map(({ revision }) => revision).filter((revision) => revision < until)];
  }

  /** Whether a pod of the Deployment waited for its claim, its turn or room, at `seen` or later, so that the old one had to stop first. */
  function wasClaimWanted(seen: number, key: ObjectKey): boolean {
    const { namespace, name } = splitKey(key), prefix = `${resources.pods}/${namespace}/`;
    return history.after(prefix, 0, Infinity).some((change) => change.key.startsWith(`${prefix}${name}-`)
      && (change.revision > seen || history.objectAt(change.key, seen) === change.object)
      && wantsClaim(change.object as Pod));
  }

  /** The sets were given new sizes, some of them smaller ones, or larger ones. */
  function checkSizes(seen: number, uid: string, changes: readonly Change[]): void {
    const key = history.keyOfUid(uid), revision = changes[0]?.revision ?? 0;
    if (key === null) return;
    const sizes = new Map(changes.map(({ key: set, object }) => [set, replicasOf(object)]));
    const all = moments(seen, revision, key, uid).map((moment) => at(moment, key, uid));
    const names = changes.map(({ key: set }) => splitKey(set).name).join(' and ');
    for (const wrong of [missingAfter, excessAfter]) {
      const found = all.map((rollout) => (rollout === null ? null : wrong(rollout, sizes)));
      if (found.includes(null) || (wrong === missingAfter && wasClaimWanted(seen, key))) continue;
      report('rollout-as-told', `${key} scaled ${names} at revision ${revision}, which leaves ${found[0]}`);
    }
  }

  /** `change` lets a ReplicaSet have its first pods. */
  function checkAlone(seen: number, state: State, uid: string, change: Change): void {
    const key = history.keyOfUid(uid), { namespace } = splitKey(change.key);
    const deployment = key === null ? null : history.objectAt(key, seen) as Deployment | null;
    if (deployment?.metadata.uid !== uid || deployment.spec.strategy?.type !== 'Recreate') return;
    const others = new Set([...setsOf.get(uid) ?? []].filter((set) => set !== change.key)
      .map((set) => history.objectAt(set, seen)?.metadata.uid));
    const old = list<Pod>(state, resources.pods, namespace).find((pod) => {
      const owner = controllerOf(pod)?.uid;
      if (isOver(pod) || owner === undefined) return false;
      const podKey = history.keyOfUid(pod.metadata.uid);
      const before = podKey === null ? null : history.objectAt(podKey, seen);
      return others.has(owner as Uid) && before?.metadata.uid === pod.metadata.uid
        && controllerOf(before)?.uid === owner;
    });
    if (old === undefined) return;
    report('rollout-as-told', `${key} has the strategy Recreate, but ${splitKey(change.key).name} was scaled up at `
      + `revision ${change.revision} while the old pod ${old.metadata.name} was still running`);
  }

  return {
    applied(seen, state, changes) {
      const sized = new Map<string, Change[]>();
      for (const change of changes) {
        if (splitKey(change.key).resource !== resources.replicaSets || change.type === 'DELETED') continue;
        const uid = remember(change);
        if (uid === null) continue;
        const before = change.previous === null ? 0 : replicasOf(change.previous);
        const now = replicasOf(change.object);
        if (now !== before) sized.set(uid, [...sized.get(uid) ?? [], change]);
        if (before === 0 && now > 0) checkAlone(seen, state, uid, change);
      }
      for (const [uid, some] of sized) checkSizes(seen, uid, some);
    },
  };
}

interface Rollout { readonly deployment: Deployment; readonly sets: ReadonlyMap<ObjectKey, ReplicaSet> }

const replicasOf = (object: KubeObject): number => (object as ReplicaSet).spec.replicas ?? 1;

/**
 * Somebody wants fewer than before: all sets are sized anew, whatever is available. Who wants more than there
 * are loses none for it.
 */
function isShrunk({ deployment, sets }: Rollout): boolean {
  const wanted = replicasOf(deployment), active = [...sets.values()].filter((set) => replicasOf(set) > 0);
  const before = active.map((set) => Number(set.metadata.annotations?.[desiredAnnotation] ?? NaN));
  const isResized = before.some((each) => each !== wanted);
  return isResized && !(before.every((each) => each <= wanted)
    && active.reduce((sum, set) => sum + replicasOf(set), 0) <= wanted);
}

/** What is wrong with these sizes upon this; null: nothing. */
function missingAfter({ deployment, sets }: Rollout, sizes: ReadonlyMap<ObjectKey, number>): string | null {
  const wanted = replicasOf(deployment);
  let before = 0, after = 0;
  for (const [key, set] of sets) {
    const size = replicasOf(set), available = set.status?.availableReplicas ?? 0;
    before += Math.min(available, size);
    after += Math.min(available, sizes.get(key) ?? size);
  }
  const { maxUnavailable = '25%', maxSurge = '25%' } = deployment.spec.strategy?.rollingUpdate ?? {};
  const may = amount(maxUnavailable, wanted);
  // Both nothing would never get anywhere: then one may be missing.
  const least = wanted - (may === 0 && amount(maxSurge, wanted) === 0 ? 1 : may);
  return after >= Math.min(before, least) ? null
    : `${after} pods available (before: ${before}); maxUnavailable requires at least ${least}`;
}

/** The sets together may grow to what is wanted and the surge. */
function excessAfter({ deployment, sets }: Rollout, sizes: ReadonlyMap<ObjectKey, number>): string | null {
  const { strategy } = deployment.spec, wanted = replicasOf(deployment);
  const old = [...sets].map(([key, set]) => [key, replicasOf(set)] as const);
  const sum = (all: Iterable<readonly [ObjectKey, number]>): number =>
    [...all].reduce((total, [, size]) => total + size, 0);
  const before = sum(old), after = sum(new Map([...old, ...sizes]));
  const most = wanted + amount(strategy?.rollingUpdate?.maxSurge ?? '25%', wanted, Math.ceil);
  return after <= Math.max(before, most) ? null
    : `${after} replicas in all (before: ${before}); maxSurge allows at most ${most}`;
}

const amount = (value: number | string, of: number, round = Math.floor): number =>
  (typeof value === 'number' ? value : round(Number.parseInt(value, 10) * of / 100));

function wantsClaim({ metadata, status }: Pod): boolean {
  const waitingReason = status?.containerStatuses?.[0]?.state?.waiting?.reason;
  if (waitingReason === 'WaitingForClaim' || waitingReason === 'WaitingForTurn') return true;
  const isUnplaced = status?.conditions?.some(({ reason }) => reason === 'Unschedulable') === true;
  return isUnplaced && ['shoal.dev/single-replica', 'shoal.dev/awaits-turn'].some((key) => metadata.annotations?.[key] === 'true');
}
