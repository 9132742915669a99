// Records where each compose project has run, and why each of its services last ended. A deleted pod is no longer in
// the state, so what it tells is remembered from its change until that is written.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { keptLogLimits } from '../../../../cluster/limits/kept-logs.ts';
import { createOp, deleteOp, keyOf, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  composeServiceOf,
  projectRuns,
  projectRunsKey,
} from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { ProjectRuns, ServiceEnd } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { parseTime, rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { namespaceUidOf, servicePodsIn } from '../../../../cluster/state/projects/project-runs.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { createStopwatches } from '../../../../cluster/stopwatches.ts';
import type { Stopwatches } from '../../../../cluster/stopwatches.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { exitOf, removalCause } from './ends.ts';

const { ageMsMax, overdueMs, nodesMax, servicesMax } = keptLogLimits;
const reviewMs = 3_600_000;

export function createProjectController({
  wallMs,
  nowMs,
}: Pick<PeerServices, 'wallMs' | 'nowMs'>): ControllerDefinition {
  /** By the record's key. */
  const unwritten = new Map<string, Pick<ProjectRuns, 'nodes' | 'ends'>>();
  const overdueNodes = new Map<string, Stopwatches>();

  function reconcile(state: State, key: string, { newUid, nowWallMs }: ReconcileContext): Reconciliation {
    const { name } = splitKey(key as ObjectKey),
      stored = get<ProjectRuns>(state, key as ObjectKey),
      namespaceUid = namespaceUidOf(state, name);
    const overdueFor = overdueNodes.get(key) ?? createStopwatches(nowMs);
    if (stored === null) overdueNodes.delete(key);
    else overdueNodes.set(key, overdueFor);
    if (stored !== null && stored.namespaceUid !== namespaceUid) return writeOne(deleteOp(projectRuns, stored));
    const pods = servicePodsIn(state, name),
      known = [stored, unwritten.get(key)].flatMap((each) => each ?? []);
    const fields = {
      nodes: nodesOf(
        state,
        known.flatMap(({ nodes }) => nodes),
        pods,
        nowWallMs,
        overdueFor,
      ),
      ends: latest([
        ...(stored?.ends ?? []),
        ...pods.flatMap((pod) => pod.spec.containers.flatMap((each) => exitOf(pod, each) ?? [])),
        ...(unwritten.get(key)?.ends ?? []),
      ]),
    };
    if (
      namespaceUid === undefined ||
      (stored === null ? fields.nodes.length === 0 : sameContent({ ...stored, ...fields }, stored))
    ) {
      unwritten.delete(key);
      return stored === null ? nothing : { steps: [], requeueAfterMs: reviewMs };
    }
    if (stored !== null) return writeOne(updateOp(projectRuns, stored, { ...stored, ...fields }));
    const record = { apiVersion: 'shoal.dev/v1', kind: 'ProjectRuns', metadata: { name }, namespaceUid, ...fields };
    return writeOne(createOp(projectRuns, newborn(record, { uid: newUid(), nowWallMs })));
  }

  return {
    name: 'project-runs',
    component: 'project-runs-controller',
    keysOf(state, change) {
      const { resource, namespace, name } = splitKey(change.key),
        pod = change.object as Pod;
      if (resource === projectRuns) return [change.key];
      if (change.type === 'DELETED' && resource === resources.namespaces) unwritten.delete(projectRunsKey(name));
      if (change.type === 'DELETED' && [resources.namespaces, resources.nodes].includes(resource))
        return recordKeys(state);
      const service = resource === resources.pods ? composeServiceOf(pod) : undefined;
      if (service === undefined || !pod.spec.nodeName) return [];
      const key = projectRunsKey(namespace),
        { nodes = [], ends = [] } = unwritten.get(key) ?? {},
        cause = removalCause(state, change);
      unwritten.set(key, {
        nodes: [...nodes.filter((node) => node.name !== pod.spec.nodeName), { name: pod.spec.nodeName }].slice(
          -nodesMax,
        ),
        ends:
          cause === null
            ? ends
            : latest([
                ...ends,
                ...pod.spec.containers.map((each) => ({ service: each.name, at: rfc3339(wallMs()), cause })),
              ]),
      });
      return [key];
    },
    startsIdle: (state) => recordKeys(state).length === 0,
    allKeys: recordKeys,
    reconcile,
    forget: (key) => void unwritten.delete(key),
  };
}

const recordKeys = (state: State): ObjectKey[] => list(state, projectRuns).map((record) => keyOf(projectRuns, record));

function nodesOf(
  state: State,
  known: ProjectRuns['nodes'],
  pods: readonly Pod[],
  nowWallMs: number,
  overdueFor: Stopwatches,
): ProjectRuns['nodes'] {
  const current = new Set(pods.flatMap(({ spec }) => spec.nodeName || []));
  const nodes = [...new Set([...known.map(({ name }) => name), ...current])]
    .filter((name) => get(state, objectKey(resources.nodes, '', name)) !== null)
    .sort()
    .map((name): ProjectRuns['nodes'][number] => {
      if (current.has(name)) return { name };
      return { name, leftAt: known.find((node) => node.name === name)?.leftAt ?? rfc3339(nowWallMs) };
    });
  // A node stays listed for as long as it keeps the logs.
  const overdue = nodes.filter(
    ({ leftAt }) => leftAt !== undefined && nowWallMs - (parseTime(leftAt) ?? 0) >= ageMsMax,
  );
  const overdueForMs = overdueFor(overdue.map(({ name }) => name));
  return nodes.filter(({ name }) => (overdueForMs.get(name) ?? 0) < overdueMs).slice(0, nodesMax);
}

/** One for each service. Within a second, the later in the list wins. */
function latest(ends: readonly ServiceEnd[]): ServiceEnd[] {
  const byTime = ends.toSorted((a, b) => Number(a.at > b.at) - Number(a.at < b.at));
  return [...new Map(byTime.map((end) => [end.service, end])).values()]
    .sort((a, b) => (a.service < b.service ? -1 : 1))
    .slice(0, servicesMax);
}
