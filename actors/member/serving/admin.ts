// Serves Shoal's own routes under `/shoal/v1/`, for operations that the Kubernetes API lacks. They are listed in
// routes/route-table.ts, each with a rule for its callers.

import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { createPageRequests } from './routes/page-requests.ts';
import type { Birth } from '../../../cluster/objects/objects.ts';
import { administrators } from './routes/callers.ts';
import type { AdminHooks } from './routes/hooks.ts';
import { findRoute, noSuchRoute, routesPrefix } from './routes/route.ts';
import { routeTable } from './routes/route-table.ts';

export type { AdminHooks };

/** True where the request was one of these. */
export type Admin = (request: ApiRequest, respond: (response: ApiResponse) => void) => boolean;

export function createAdmin(core: Core, hooks: AdminHooks): Admin {
  const pages = createPageRequests({ host: hooks.host, nowMs: () => core.ports.clock.nowMs() });
  const birth = (): Birth => ({ uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() });

  return (request, respond) => {
    if (!request.path.startsWith(routesPrefix)) return false;
    const found = findRoute(routeTable, request);
    const asked = { request, params: found?.params ?? { namespace: '', name: '' }, body: objectIn(request.body) };
    // Only administrators learn which paths exist.
    const refusal = (found?.route.callers ?? administrators).refusalOf({ ...asked, state: core.state });
    if (refusal !== null) respond(refusal);
    else if (found === null) respond(noSuchRoute(request));
    else found.route.handle({ ...asked, core, hooks: hooksFor(request, hooks), pages, birth, respond });
    return true;
  };
}

/** Whatever route a request with a fence takes, its writes carry that fence. */
function hooksFor({ projectFence }: ApiRequest, hooks: AdminHooks): AdminHooks {
  if (projectFence === undefined) return hooks;
  return { ...hooks, submit: (ops, done) => hooks.submit(ops, done, projectFence) };
}

/** No body says as much as an empty object. */
function objectIn(body: Uint8Array | null): Readonly<Record<string, unknown>> | null {
  if (body === null || body.length === 0) return {};
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(body));
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? value as Record<string, unknown> : null;
  } catch {
    return null;
  }
}
