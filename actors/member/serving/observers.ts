// Who may run `shoal status` and `shoal volume` without being an administrator: whoever may list, in the whole cluster,
// the objects that they describe.

import { authorize } from '../../../cluster/api/access/authorize.ts';
import { workerOf } from '../../../cluster/api/access/workers.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import type { State } from '../../../cluster/state/state.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';

/** Any one of a path's resources is enough. */
const described: ReadonlyMap<string, readonly string[]> = new Map([
  ['/shoal/v1/status', ['nodes', 'pods']],
  [volumesPath, ['persistentvolumes', 'persistentvolumeclaims']],
]);

export function mayObserve(state: State, { method, path, user }: ApiRequest): boolean {
  // A worker is to know only what its pods need.
  if (method !== 'GET' || workerOf(user) !== null) return false;
  const attributes = { verb: 'list', group: '', version: 'v1', subresource: '', namespace: '', name: '' };
  return described.get(path)?.some((resource) => authorize({ ...attributes, resource }, user, state).allowed) === true;
}
