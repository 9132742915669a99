// Counts the ready pods of every workload through the API, whatever kind of controller it has.

import { hidesNodeLoss, isReady } from '../../../cluster/objects/conditions.ts';
import {
  groupKindOf,
  isServingPod,
  subjectOf,
  workloadController,
} from '../../../cluster/objects/kinds/applications.ts';
import type { ControllerName } from '../../../cluster/objects/kinds/applications.ts';
import { needsOf, replicasToServe } from '../../../cluster/objects/kinds/needs.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { ChoreContext } from './site.ts';

export interface WorkloadCount {
  readonly workload: ControllerName;
  readonly ready: number;
  readonly wanted: number;
  /** The minimum number of ready pods that the workload needs to serve. */
  readonly needed: number;
}

interface Workload extends KubeObject {
  readonly spec?: { readonly replicas?: unknown; readonly template?: PodTemplateSpec };
  readonly status?: Partial<Record<'readyReplicas' | 'numberReady' | 'desiredNumberScheduled', number>>;
}

interface Group {
  readonly workload: ControllerName;
  readonly pods: Pod[];
}

/** Kinds that report pod counts in their status. Such workloads are listed even while they have no pods. */
const countingKinds = ['Deployment', 'StatefulSet', 'DaemonSet'];

const countsItself = (workload: ControllerName): boolean =>
  countingKinds.some((kind) => groupKindOf(workload) === `apps/${kind}`);

/**
 * Counts each workload's wanted and ready pods. An operator's custom resource may have no replica count, so it is
 * assumed to want as many pods as in `before`. Otherwise a deleted pod that isn't replaced yet would go unnoticed.
 */
export async function countWorkloads(
  site: ChoreContext,
  before: readonly Pick<WorkloadCount, 'workload' | 'wanted'>[],
): Promise<WorkloadCount[]> {
  const groups = await podsByWorkload(site);
  const counts = await countBuiltIn(site, groups);
  const wantedBefore = new Map<string, number>();
  for (const { workload, wanted } of before) {
    const subject = subjectOf(workload);
    wantedBefore.set(subject, wanted);
    if (!groups.has(subject)) groups.set(subject, { workload, pods: [] });
  }
  for (const [subject, { workload, pods }] of groups) {
    if (countsItself(workload) || workload.kind === 'Pod') continue;
    const object = await readController(site, workload);
    if (object === null || object.metadata.deletionTimestamp !== undefined) continue;
    const wanted = replicasOf(object) ?? Math.max(pods.length, wantedBefore.get(subject) ?? 0);
    const needed = neededBy(object, pods, wanted);
    counts.push({ workload, ready: pods.filter(isReady).length, wanted, needed });
  }
  return counts.filter(({ wanted }) => wanted > 0);
}

async function countBuiltIn({ api }: ChoreContext, groups: ReadonlyMap<string, Group>): Promise<WorkloadCount[]> {
  const counts: WorkloadCount[] = [];
  for (const kind of countingKinds) {
    for (const object of (await api.list<Workload>({ apiVersion: 'apps/v1', kind })).items) {
      const { namespace = '', name } = object.metadata;
      const workload = { apiVersion: 'apps/v1', kind, namespace, name };
      const reported = object.status?.readyReplicas ?? object.status?.numberReady ?? 0;
      const wanted = replicasOf(object) ?? object.status?.desiredNumberScheduled ?? 0;
      const pods = groups.get(subjectOf(workload))?.pods ?? [];
      const ready = Math.max(0, reported - pods.filter(hidesNodeLoss).length);
      counts.push({ workload, ready, wanted, needed: neededBy(object, pods, wanted) });
    }
  }
  return counts;
}

async function podsByWorkload({ api }: ChoreContext): Promise<Map<string, Group>> {
  const { items: sets } = await api.list({ apiVersion: 'apps/v1', kind: 'ReplicaSet' });
  const setsByName = new Map(sets.map((set) => [`${set.metadata.namespace}/${set.metadata.name}`, set]));
  const findSet = ({ namespace, name }: ControllerName): KubeObject | null =>
    setsByName.get(`${namespace}/${name}`) ?? null;
  const groups = new Map<string, Group>();
  for (const pod of (await api.list<Pod>({ apiVersion: 'v1', kind: 'Pod' })).items.filter(isServingPod)) {
    const workload = workloadController(pod, findSet);
    const group = groups.get(subjectOf(workload)) ?? { workload, pods: [] };
    group.pods.push(pod);
    groups.set(subjectOf(workload), group);
  }
  return groups;
}

/** Returns null if the controller, or the CRD of its kind, has been deleted. */
async function readController({ api }: ChoreContext, controller: ControllerName): Promise<Workload | null> {
  const { apiVersion, kind, namespace, name } = controller;
  try {
    return await api.get<Workload>({ apiVersion, kind, metadata: { namespace, name } });
  } catch (error) {
    if (error instanceof ApiError && error.reason === 'NoKindMatch') return null;
    throw error;
  }
}

/** `spec.replicas` if it is a number. In a custom resource, the field may have any type. */
const replicasOf = ({ spec }: Workload): number | null => (typeof spec?.replicas === 'number' ? spec.replicas : null);

const neededBy = (object: Workload, pods: readonly Pod[], replicas: number): number =>
  replicasToServe(needsOf({ kind: object.kind, object, pods, replicas }));
