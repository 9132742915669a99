// Ends the watches, logs, shells and tunnels of those who could no longer open them.
//
// Any ServiceAccount loses its streams when it is deleted. The holder of a grant also loses them when its role no longer
// allows them, or its token expires. For other users Kubernetes checks neither, and programs may rely on that.

import { permitted } from '../../../cluster/api/access/access.ts';
import { accountUserName, authenticate } from '../../../cluster/api/access/authenticate.ts';
import { parseQuery } from '../../../cluster/api/model/query.ts';
import type { RequestId } from '../../../cluster/ids.ts';
import { userNameOf } from '../../../cluster/objects/records/grants.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import { isProblem } from '../../../cluster/protocol/status.ts';
import type { Change } from '../../../cluster/state/types.ts';
import type { Core } from '../../core/core.ts';

export interface OpenStreams {
  /** `request` has its authenticated user. */
  add(request: ApiRequest): void;
  delete(id: RequestId): void;
  /** Call before the changes go to any watch. Without `changes`, a snapshot has replaced the state. */
  review(changes?: readonly Change[]): void;
}

/** How often the expiry of grants is checked. */
const expiryReviewMs = 30_000;

const isGranted = ({ user }: ApiRequest): boolean => user.name.startsWith(userNameOf(''));

export function createOpenStreams(core: Core, end: (id: RequestId) => void): OpenStreams {
  const open = new Map<RequestId, { readonly request: ApiRequest; readonly openedAtMs: number }>();
  let isArmed = false;

  function isAllowed(request: ApiRequest, openedAtMs: number): boolean {
    const atMs = isGranted(request) ? core.ports.clock.wallMs() : openedAtMs;
    if (isProblem(authenticate(request.token ?? '', core.state, atMs))) return false;
    if (!isGranted(request)) return true;
    const query = parseQuery(request.query);
    return !isProblem(query) && !isProblem(permitted(request, query, core.state));
  }

  function check(isAffected: (request: ApiRequest) => boolean): void {
    for (const [id, { request, openedAtMs }] of open)
      if (isAffected(request) && !isAllowed(request, openedAtMs)) end(id);
  }

  function arm(): void {
    if (isArmed) return;
    isArmed = true;
    core.arm('streams/expiry', expiryReviewMs, () => {
      isArmed = false;
      check(isGranted);
      if (open.values().some(({ request }) => isGranted(request))) arm();
    });
  }

  return {
    add({ id, method, path, query, headers, user, token }) {
      if (token === undefined) return;
      const request = { id, method, path, query, headers, user, token, body: null };
      open.set(id, { request, openedAtMs: core.ports.clock.wallMs() });
      if (isGranted(request)) arm();
    },
    delete: (id) => void open.delete(id),
    review(changes) {
      if (open.size === 0) return;
      if (changes === undefined) return check(() => true);
      for (const { type, object } of changes) {
        if (type !== 'DELETED' || object.kind !== 'ServiceAccount') continue;
        const name = accountUserName(object.metadata.namespace ?? '', object.metadata.name);
        check(({ user }) => user.name === name);
      }
      if (changes.some(({ type, key }) => type !== 'ADDED' && key.startsWith('rbac.authorization.k8s.io/')))
        check(isGranted);
    },
  };
}
