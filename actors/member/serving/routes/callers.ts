// The rules for who may call Shoal's own routes.

import { authorize } from '../../../../cluster/api/access/authorize.ts';
import { workerOf } from '../../../../cluster/api/access/workers.ts';
import type { ApiRequest, ApiResponse, UserInfo } from '../../../../cluster/protocol/request.ts';
import { failure } from '../../../../cluster/protocol/status.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { AccessCheck, Callers } from './route.ts';

/** Admits the cluster's administrators. Only the group counts. No role opens these routes, not even `cluster-admin`. */
export const administrators: Callers = administratorsOr('Administrators', () => false);

/** Permits administrators, and every caller that `permits` accepts. */
export function administratorsOr(description: string, permits: (call: AccessCheck) => boolean): Callers {
  return {
    description,
    refusalOf: (call) => (isAdministrator(call.request.user) || permits(call) ? null : forbidden(call.request)),
  };
}

/** Permits users who may list one of the resources: in the path's namespace if it has one, and otherwise everywhere. */
export function whoMayList(...resources: readonly string[]): Callers {
  return usersWho(`Whoever may list ${resources.join(' or ')}`, ({ state, request, params }) =>
    resources.some((resource) => may(state, request.user, 'list', resource, params.namespace)),
  );
}

/** A rule that asks the caller's roles. It never permits a worker, which is to know only what its pods need. */
export function usersWho(description: string, permits: (call: AccessCheck) => boolean): Callers {
  return administratorsOr(description, (call) => workerOf(call.request.user) === null && permits(call));
}

export function may(state: State, user: UserInfo, verb: string, resource: string, namespace = ''): boolean {
  const group = resource === 'ingresses' ? 'networking.k8s.io' : '';
  const attributes = { verb, group, version: 'v1', resource, subresource: '', namespace, name: '' };
  return authorize(attributes, user, state).allowed;
}

export function isAdministrator({ groups }: UserInfo): boolean {
  return groups.includes('system:masters');
}

function forbidden({ user, method, path }: ApiRequest): ApiResponse {
  const action = `${method.toLowerCase()} path ${JSON.stringify(path)}`;
  return failure(403, 'Forbidden', `forbidden: User ${JSON.stringify(user.name)} cannot ${action}`);
}
