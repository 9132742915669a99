// The oracle of what controllers tell of others: all of it was so at one moment since they last did. How many
// pods a disruption budget can spare is counted anew from the pods and from what their controllers want; the
// old Endpoints object offers whom the slices of its Service offer. Judged from the committed history.
// Source: Kubernetes, "Specifying a Disruption Budget for your Application", "Arbitrary workloads".
//
// What always holds: who replaces an object has seen it as it was, so moments before that don't count.

import type { PodDisruptionBudget } from '../../../../cluster/api/verbs/budget.ts';
import { controllerOf, keyOf, resources, serviceNameLabel } from '../../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type {
  Deployment, Endpoints, EndpointSlice, KubeObject, OwnerReference, Pod, ReplicaSet,
} from '../../../../cluster/objects/types.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../../../cluster/ids.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';
import { isWell } from '../facts/phases.ts';

export interface ToldOracle {
  /** What a command did, `byLeader` or not; `state`: after it. */
  applied(byLeader: boolean, state: State, changes: readonly Change[]): void;
}

/** Of the pods that a budget is about. */
interface Moment {
  readonly healthy: readonly string[];
  /** So many of them have to stay; null: nobody can tell. */
  readonly least: number | null;
}

export function createToldOracle(report: Report): ToldOracle {
  const budgets = new Map<ObjectKey, Moment[]>();
  /** By the key of the Endpoints: whom its Service's slices offered. */
  const offers = new Map<ObjectKey, string[]>();

  function checkBudget({ key, object, previous, revision }: Change): void {
    const { metadata: { generation }, status } = object as PodDisruptionBudget;
    if (sameContent((previous as PodDisruptionBudget | null)?.status ?? {}, status ?? {})) return;
    const { disruptionsAllowed: allowed = 0, currentHealthy = 0, disruptedPods = {} } = status ?? {};
    // None is always safe.
    if (allowed <= 0 || status?.observedGeneration !== generation) return;
    // The rebalancer's eviction takes from the allowance without counting the pods again.
    const before = (previous as PodDisruptionBudget | null)?.status;
    const evicts = Object.keys(disruptedPods).some((name) => before?.disruptedPods?.[name] === undefined);
    if (evicts && allowed < (before?.disruptionsAllowed ?? 0)) return;
    const moments = budgets.get(key) ?? [];
    const isTrue = moments.some(({ healthy, least }) => {
      const well = healthy.filter((name) => disruptedPods[name] === undefined).length;
      return well === currentHealthy && least !== null && allowed <= well - least;
    });
    if (isTrue) return;
    const found = moments.map(({ healthy, least }) => `${healthy.length} healthy with ${least} required`).join(', ');
    report('told-as-it-was', `${key} allowed ${allowed} disruptions with ${currentHealthy} healthy pods at revision `
      + `${revision}, which matches no moment since its last update: ${found || 'none'}`);
  }

  function checkEndpoints({ key, object, previous, revision }: Change): void {
    const moments = offers.get(key) ?? [], told = toldBy(object);
    if (moments.includes(told) || (previous !== null && told === toldBy(previous))) return;
    report('told-as-it-was', `${key} listed ${told || 'no address'} at revision ${revision}, which matches no state of `
      + `its EndpointSlices since its last update: ${moments.map((each) => each || 'none').join('; then ')}`);
  }

  /** `afresh`: what was before does not count any more. */
  function note<T>(known: Map<ObjectKey, T[]>, key: ObjectKey, moment: T, afresh: boolean): void {
    const moments = afresh ? [] : known.get(key) ?? [];
    if (JSON.stringify(moments.at(-1)) !== JSON.stringify(moment)) moments.push(moment);
    known.set(key, moments);
  }

  function noteBudgets(state: State, changes: readonly Change[]): void {
    for (const { type, key } of changes) {
      if (splitKey(key).resource !== resources.podDisruptionBudgets) continue;
      if (type === 'DELETED') budgets.delete(key);
      else budgets.set(key, []);
    }
    for (const [key, moments] of budgets) {
      const budget = get<PodDisruptionBudget>(state, key);
      if (budget === null) continue;
      if (moments.length > 0 && !changes.some((change) => concerns(budget, change))) continue;
      note(budgets, key, momentOf(state, budget), false);
    }
  }

  function noteOffers(state: State, changes: readonly Change[]): void {
    for (const { key, object } of changes) {
      const { resource, namespace, name } = splitKey(key), isTold = resource === resources.endpoints;
      const service = isTold ? name : object.metadata.labels?.[serviceNameLabel];
      if ((!isTold && resource !== resources.endpointSlices) || service === undefined) continue;
      note(offers, objectKey(resources.endpoints, namespace, service), offeredBy(state, namespace, service),
        isTold);
    }
  }

  return {
    applied(byLeader, state, changes) {
      for (const change of byLeader ? changes : []) {
        const { resource } = splitKey(change.key);
        if (change.type === 'DELETED') continue;
        if (resource === resources.podDisruptionBudgets) checkBudget(change);
        // The slice of kube-dns follows its Endpoints, not the other way round.
        else if (resource === resources.endpoints && !change.object.metadata.labels?.['shoal.dev/cluster-dns']) checkEndpoints(change);
      }
      noteBudgets(state, changes);
      noteOffers(state, changes);
    },
  };
}

const toldBy = (object: KubeObject): string => ((object as Endpoints).subsets ?? [])
  .flatMap(({ addresses = [] }) => addresses.map(({ ip }) => ip)).sort().join();

const offeredBy = (state: State, namespace: string, service: string): string =>
  list<EndpointSlice>(state, resources.endpointSlices, namespace)
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === service)
    .flatMap(({ endpoints = [] }) => endpoints.filter(({ conditions }) => conditions?.ready !== false))
    .flatMap(({ addresses }) => addresses).sort().join();

/** Something that the budget counts may be different now. */
function concerns({ metadata, spec }: PodDisruptionBudget, change: Change): boolean {
  const { type, key, object, previous } = change, { resource, namespace } = splitKey(key);
  if (namespace !== metadata.namespace) return false;
  if (resource === resources.pods) {
    return [object, previous]
      .some((pod) => pod !== null && matchesSelector(spec?.selector, pod.metadata.labels));
  }
  if (resource !== resources.replicaSets && resource !== resources.deployments) return false;
  const [now, before] = [object, previous].map((one) =>
    `${controllerOf(one ?? object)?.uid} ${(one as ReplicaSet | null)?.spec.replicas}`);
  return type !== 'MODIFIED' || now !== before;
}

function momentOf(state: State, { metadata, spec }: PodDisruptionBudget): Moment {
  const pods = list<Pod>(state, resources.pods, metadata.namespace ?? '')
    .filter((pod) => matchesSelector(spec?.selector, pod.metadata.labels));
  const healthy = pods.filter(isWell);
  const { minAvailable, maxUnavailable } = spec ?? {};
  const wanted = typeof minAvailable === 'number' ? 0 : wantedOf(state, pods);
  const part = (of: number | string): number =>
    (typeof of === 'number' ? of : Math.ceil(Number.parseInt(of, 10) * (wanted ?? 0) / 100));
  const least = minAvailable !== undefined ? part(minAvailable) : (wanted ?? 0) - part(maxUnavailable ?? 0);
  return {
    healthy: healthy.map((pod) => pod.metadata.name), least: wanted === null ? null : Math.max(0, least),
  };
}

/** By those who control these pods; null: one of them is gone. */
function wantedOf(state: State, pods: readonly Pod[]): number | null {
  const wanted = new Map<string, number>();
  for (const pod of pods) {
    const owner = controllerOf(pod);
    if (owner === null) continue;
    const set = ownerAt<ReplicaSet>(state, resources.replicaSets, pod, owner);
    const above = set === null ? null : controllerOf(set);
    const top = set === null || above === null ? set
      : ownerAt<Deployment>(state, resources.deployments, set, above) ?? set;
    if (top === null) return null;
    wanted.set(top.metadata.uid, top.spec.replicas ?? 1);
  }
  return [...wanted.values()].reduce((sum, each) => sum + each, 0);
}

function ownerAt<T extends KubeObject>(
  state: State, resource: ResourceName, { metadata }: KubeObject, { name, uid }: OwnerReference,
): T | null {
  const found = get<T>(state, keyOf(resource, { metadata: { ...metadata, name } }));
  return found?.metadata.uid === uid ? found : null;
}
