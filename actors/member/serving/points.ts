// Serves the HTTP routes for restore points (protocol/restore-points.ts). Anyone who controls a namespace's claims may
// call them, so a request can name only claims and restore points. The repository, its key and the snapshots all come
// from the cluster's state.

import { authorize } from '../../../cluster/api/access/authorize.ts';
import { workerOf } from '../../../cluster/api/access/workers.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { Birth } from '../../../cluster/objects/objects.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import { pointsPath } from '../../../cluster/protocol/restore-points.ts';
import type { PointList } from '../../../cluster/protocol/restore-points.ts';
import { failure, isProblem, problem, problemResponse } from '../../../cluster/protocol/status.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import { pointRecordOf, pointSummaries } from '../../../cluster/state/restore-points.ts';
import type { State } from '../../../cluster/state/state.ts';
import { json } from './decisions.ts';
import type { Decision } from './decisions.ts';
import { allowSwitch, openClaims } from './group-restores.ts';
import { abandonPoint, pointObstacle, takePoint } from './point-requests.ts';
import { cancelRestore, latestRestore, restorePoint } from './point-restores.ts';

export function decidePointRequest(state: State, request: ApiRequest, body: unknown, birth: () => Birth): Decision {
  const { method, path, user } = request;
  const [namespace = '', ...rest] = path.slice(pointsPath.length + 1).split('/');
  const route = `${method} ${rest.join('/')}`;
  if (!isAllowed(state, request, namespace)) {
    const message = `forbidden: User ${JSON.stringify(user.name)} cannot ${method.toLowerCase()} path ${JSON.stringify(path)}`;
    return { response: failure(403, 'Forbidden', message) };
  }
  if (route === 'GET ') {
    const found: PointList = {
      points: pointSummaries(state, namespace),
      obstacle: pointObstacle(state),
      restore: latestRestore(state, namespace),
    };
    return { response: json(found) };
  }

  function plan(): readonly Op[] | Problem {
    const { nowWallMs } = birth();
    const group = pointRecordOf(state, namespace)?.kept[0]?.group ?? '';
    if (route === 'POST take') return takePoint(state, namespace, body, user, birth);
    if (route === 'POST abandon') return abandonPoint(state, namespace, textAt(body, 'name'), nowWallMs);
    if (route === 'POST restore') return restorePoint(state, namespace, textAt(body, 'name'), birth);
    if (route === 'POST switch') return allowSwitch(state, group);
    if (route === 'POST open') return openClaims(state, group, nowWallMs);
    if (route === 'POST cancel') return cancelRestore(state, group, nowWallMs);
    return problem(404, 'NotFound', `no such path: ${method} ${path}`);
  }
  const ops = plan();
  if (isProblem(ops)) return { response: problemResponse(ops) };
  // A plan that only deletes finished tasks is preliminary: the restore is planned again once they are deleted.
  return { ops, response: json({}), isPreliminary: ops.every(({ op }) => op === 'delete') };
}

/**
 * Authorizes the request. A restore replaces claims' data and restarts their pods, so a mutating request needs
 * permission to do both directly.
 */
function isAllowed(state: State, { method, user }: ApiRequest, namespace: string): boolean {
  if (workerOf(user) !== null) return false;
  const may = (verb: string, resource: string): boolean =>
    authorize({ verb, group: '', version: 'v1', resource, subresource: '', namespace, name: '' }, user, state).allowed;
  if (method === 'GET') return may('list', 'persistentvolumeclaims');
  return may('create', 'persistentvolumeclaims') && may('delete', 'persistentvolumeclaims') && may('delete', 'pods');
}
