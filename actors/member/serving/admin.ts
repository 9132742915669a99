// Serves Shoal's own routes under `/shoal/v1/`, for operations that the Kubernetes API lacks. They are listed in
// route-table.ts, each with a rule for its callers.

import type { PeerId } from '../../../cluster/ids.ts';
import type { ProjectFence } from '../../../cluster/objects/commands.ts';
import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { Op } from '../../../cluster/state/types.ts';
import type { HostServices, SubmitOutcome } from '../../core/services.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import type { Caller } from '../notifier/calls.ts';
import type { PeerStatus } from '../status/status.ts';
import { createPageRequests } from './page-requests.ts';
import type { Usages } from '../../node-api/usage.ts';
import type { Birth } from '../../../cluster/objects/objects.ts';
import { administrators } from './callers.ts';
import { findRoute, noSuchRoute, routesPrefix } from './route.ts';
import { routeTable } from './route-table.ts';

export interface AdminHooks {
  status(): PeerStatus;
  readonly callouts?: Caller['callouts'];
  readonly host?: HostServices | undefined;
  readonly measure?: Usages['find'];
  members(): readonly LogMember[];
  /** The most that the state may be out of date; null if it hasn't been current since this peer started. */
  ageMs?(): number | null;
  remove(peer: PeerId): void;
  setRole(peer: PeerId, isWitness: boolean): void;
  /** The log goes on with these members, this peer their only voter. */
  recover(left: readonly LogMember[]): void;
  /** Why this member can't be taken out just now; null if it can. */
  obstacle(peer: PeerId): string | null;
  /** The names of the voters that can't be reached. */
  unreachable(): readonly string[];
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void, projectFence?: ProjectFence): void;
  /** Calls back once the state is the newest; false where nobody could say. */
  fresh(done: (fresh: boolean) => void): void;
}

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
