// Serves the HTTP routes for restore points (protocol/restore-points.ts). Anyone who controls a namespace's claims may
// call them, so a request can name only claims and restore points. The repository, its key and the snapshots all come
// from the cluster's state.

import type { Op } from '../../../../../cluster/objects/commands.ts';
import { at, listAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { hasFullCopy } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { pointsPath } from '../../../../../cluster/protocol/restore-points.ts';
import type { PointList } from '../../../../../cluster/protocol/restore-points.ts';
import { isProblem, problemResponse } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import {
  pointRecordOf,
  pointRepository,
  pointSummaries,
  volumesSetAside,
} from '../../../../../cluster/state/backups/restore-points.ts';
import { runningBackups } from '../../../../../cluster/state/backups/snapshot-order.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { may, usersWho, whoMayList } from '../callers.ts';
import { json } from '../decisions.ts';
import { earlyCopiesIn } from './early-copies.ts';
import { allowSwitch, openClaims } from '../volumes/group-restores.ts';
import { abandonPoint, pointObstacle, preparePoint, takePoint, unsavedClaimsIn } from './point-requests.ts';
import { cancelRestore, latestRestore, restorePoint } from './point-restores.ts';
import { deciding } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';
import { dismiss, keepUntilSaved, setAside } from './set-aside-requests.ts';
import { allTasks, transfersOf } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { isDisposable } from '../../../../../cluster/state/projects/previews.ts';

/** A restore replaces claims' data and restarts their pods, so the caller needs permission to do both directly. */
const claimOwners = usersWho(
  'Whoever may create and delete persistentvolumeclaims, and delete pods',
  ({ state, request: { user }, params: { namespace } }) =>
    may(state, user, 'create', 'persistentvolumeclaims', namespace) &&
    may(state, user, 'delete', 'persistentvolumeclaims', namespace) &&
    may(state, user, 'delete', 'pods', namespace),
);

export const pointRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: `${pointsPath}/{namespace}`,
    callers: whoMayList('persistentvolumeclaims'),
    summary: 'Lists the restore points, and the latest restore.',
    handle: deciding((state, { params }) => ({ response: json(listPoints(state, params.namespace)) })),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/take`,
    callers: claimOwners,
    summary: 'Takes a restore point of `claims`.',
    handle: planning((state, { namespace }, { request, body, birth }) =>
      takePoint(state, namespace, body, request.user, birth),
    ),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/prepare`,
    callers: claimOwners,
    summary: 'Before a restore switches, copies the local volumes of `claims` for the next point.',
    handle: planning((state, { namespace }, { body, birth }) =>
      preparePoint(state, namespace, at(body, 'claims'), birth),
    ),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/abandon`,
    callers: claimOwners,
    summary: 'Gives up the point `name` while its snapshots are being taken.',
    handle: planning((state, { namespace, nowMs }, { body }) =>
      abandonPoint(state, namespace, textAt(body, 'name'), nowMs),
    ),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/restore`,
    callers: claimOwners,
    summary: 'Fills new volumes from the point `name`.',
    handle: planning((state, { namespace }, { body, birth }) =>
      restorePoint(state, namespace, textAt(body, 'name'), birth),
    ),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/restore-only`,
    callers: claimOwners,
    summary: 'Fills new volumes for `claims` alone, from the point `name`.',
    handle: planning((state, { namespace }, { body, birth }) =>
      restorePoint(state, namespace, textAt(body, 'name'), birth, listAt(body, 'claims')),
    ),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/switch`,
    callers: claimOwners,
    summary: 'Gives the claims the restored volumes. The replaced ones are kept until the point `undoPoint` is stored.',
    handle: planning((state, { namespace, group }, { body }) => [
      ...allowSwitch(state, group),
      ...keepUntilSaved(state, namespace, body),
    ]),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/open`,
    callers: claimOwners,
    summary: 'Lets pods use the restored volumes.',
    handle: planning((state, { group, nowMs }) => openClaims(state, group, nowMs)),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/cancel`,
    callers: claimOwners,
    summary: "Ends a restore that hasn't switched yet.",
    handle: planning((state, { namespace, group, nowMs }) => cancelRestore(state, namespace, group, nowMs)),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/set-aside`,
    callers: claimOwners,
    summary: 'Keeps `point`, and the volumes that the latest restore replaces, until they are dismissed.',
    handle: planning((state, { namespace, nowMs }, { body }) => setAside(state, namespace, body, nowMs)),
  },
  {
    method: 'POST',
    path: `${pointsPath}/{namespace}/dismiss`,
    callers: claimOwners,
    summary: 'Lets the data that an automatic rollback has set aside expire, and also the replaced `volumes`.',
    handle: planning((state, { namespace }, { body }) => dismiss(state, namespace, listAt(body, 'volumes'))),
  },
];

function listPoints(state: State, namespace: string): PointList {
  const record = pointRecordOf(state, namespace);
  return {
    points: pointSummaries(state, namespace),
    obstacle: pointObstacle(state, namespace),
    wouldLack: unsavedClaimsIn(state, namespace),
    ...(pointRepository(state) === null && { staysOnNodes: true }),
    ...(isDisposable(state, namespace) && { isDisposable: true }),
    restore: latestRestore(state, namespace),
    setAside: record?.setAside ?? null,
    volumesSetAside: record === null ? [] : volumesSetAside(state, record).map(({ metadata }) => metadata.name),
    backingUp: runningBackups(state)
      .filter((task) => task.claim.namespace === namespace && task.point === undefined && !hasFullCopy(task))
      .map(({ claim }) => claim.name),
    transfers: transfersOf(allTasks(state)).filter(({ claim }) => claim.startsWith(`${namespace}/`)),
    precopying: runningBackups(state)
      .filter((task) => task.claim.namespace === namespace && task.precopy === 'wanted' && task.attempts > 0)
      .map(({ metadata }) => metadata.name),
    isPreparing: earlyCopiesIn(state, namespace).some(({ precopy }) => precopy === 'wanted'),
  };
}

interface Scope {
  readonly namespace: string;
  /** The id of the namespace's latest restore. */
  readonly group: string;
  readonly nowMs: number;
}

function planning(plan: (state: State, scope: Scope, call: RouteCall) => readonly Op[] | Problem): Route['handle'] {
  return deciding((state, call) => {
    const { namespace } = call.params;
    const group = pointRecordOf(state, namespace)?.kept[0]?.group ?? '';
    const ops = plan(state, { namespace, group, nowMs: call.birth().nowWallMs }, call);
    if (isProblem(ops)) return { response: problemResponse(ops) };
    // A plan that only deletes finished tasks is preliminary: the restore is planned again once they are deleted.
    return { ops, response: json({}), isPreliminary: ops.every(({ op }) => op === 'delete') };
  });
}
