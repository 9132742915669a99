// A row in the table of Shoal's own routes, and the lookup that serves a request from that table.

import type { Birth } from '../../../../cluster/objects/objects.ts';
import type { ApiRequest, ApiResponse } from '../../../../cluster/protocol/request.ts';
import { failure } from '../../../../cluster/protocol/status.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Core } from '../../../core/core.ts';
import type { AdminHooks } from './hooks.ts';
import { serveDecision } from './decisions.ts';
import type { Decision } from './decisions.ts';
import type { PageRequests } from './page-requests.ts';

export const routesPrefix = '/shoal/v1/';

export interface Route<Call = RouteCall> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** The whole path. The segments `{namespace}` and `{name}` match any text, and become parameters. */
  readonly path: string;
  readonly callers: Callers;
  /** One sentence for the reference page. */
  readonly summary: string;
  /** The handler needs the peer's status. In a large cluster, it runs once that has been built. */
  readonly readsStatus?: true;
  /** Runs only for permitted callers, and must respond exactly once. */
  handle(call: Call): void;
}

/** The rule for who may call a route. The common ones are in callers.ts. */
export interface Callers {
  /** For the reference page. */
  readonly description: string;
  /** The response for a caller who is refused, or null if the caller is permitted. */
  refusalOf(call: AccessCheck): ApiResponse | null;
}

/** The parameters of a path. Those that it doesn't have are empty. */
export interface RouteParams {
  readonly namespace: string;
  readonly name: string;
}

export interface AccessCheck {
  readonly state: State;
  readonly request: ApiRequest;
  readonly params: RouteParams;
  /** The JSON body. It is empty if there is none, and null if it isn't a JSON object. */
  readonly body: Readonly<Record<string, unknown>> | null;
}

export interface RouteCall extends Omit<AccessCheck, 'state'> {
  readonly core: Core;
  readonly hooks: AdminHooks;
  readonly pages: PageRequests;
  /** A new UID, and the current time. */
  birth(): Birth;
  respond(response: ApiResponse): void;
}

export function findRoute<Call>(
  routes: readonly Route<Call>[],
  { method, path }: Pick<ApiRequest, 'method' | 'path'>,
): { readonly route: Route<Call>; readonly params: RouteParams } | null {
  const segments = path.split('/');
  for (const route of routes) {
    const params = route.method === method ? paramsOf(route.path.split('/'), segments) : null;
    if (params !== null) return { route, params };
  }
  return null;
}

function paramsOf(pattern: readonly string[], segments: readonly string[]): RouteParams | null {
  if (pattern.length !== segments.length) return null;
  const params = { namespace: '', name: '' };
  for (const [index, segment] of segments.entries()) {
    const expected = pattern[index];
    if (segment !== '' && expected === '{namespace}') params.namespace = segment;
    else if (segment !== '' && expected === '{name}') params.name = segment;
    else if (segment !== expected) return null;
  }
  return params;
}

/** A handler that reads. It answers from the newest state, or from this member's own if there is no quorum. */
export const reading =
  (answer: (call: RouteCall) => ApiResponse): Route['handle'] =>
  (call) =>
    call.hooks.fresh(() => call.respond(answer(call)));

/** A handler that needs a quorum. It decides from the newest state, commits the operations, and then responds. */
export const deciding =
  (decide: (state: State, call: RouteCall) => Decision): Route['handle'] =>
  (call) =>
    serveDecision(call.hooks, () => decide(call.core.state, call), call.respond);

export const noSuchRoute = ({ method, path }: ApiRequest): ApiResponse =>
  failure(404, 'NotFound', `no such path: ${method} ${path}`);
