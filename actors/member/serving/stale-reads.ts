// Who may read from a state that no leader has confirmed. Programs stop acting when the API fails and ignore
// warnings, so a stale answer would let one on a cut-off node carry on. People repairing the cluster need one.

import { impersonated } from '../../../cluster/api/access/impersonate.ts';
import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import { isProblem } from '../../../cluster/protocol/status.ts';
import type { Core } from '../../core/core.ts';

export interface Isolation {
  /** How old the state may be; null if it predates this peer's start. */
  readonly sinceMs: number | null;
  readonly unreachable: readonly string[];
  readonly hasLeader?: boolean;
}

export const allowsStaleReads = (core: Core): boolean => core.config.staleReads !== 'none';

/** An administrator who impersonates another user gets what that user would. */
export function mayReadStale(core: Core, request: ApiRequest): boolean {
  if (!allowsStaleReads(core)) return false;
  const acting = impersonated(request, core.state) ?? request.user;
  return !isProblem(acting) && acting.groups.includes('system:masters');
}

/** The Warning header of a stale answer. */
export function staleWarning({ sinceMs, unreachable, hasLeader }: Isolation, uptimeMs: number): string {
  const cause =
    hasLeader === true && unreachable.length === 0
      ? 'this peer is not keeping up with the leader'
      : `this peer has no quorum (unreachable voters: ${unreachable.join(', ') || 'none known'})`;
  const age = sinceMs === null ? `older than this peer's start, ${seconds(uptimeMs)} ago` : `${seconds(sinceMs)} old`;
  return `299 - "${cause}; the answer is ${age}"`;
}

export function withWarning(response: ApiResponse, first: string): ApiResponse {
  const { warning } = response.headers;
  return {
    ...response,
    headers: { ...response.headers, warning: warning === undefined ? first : `${first}, ${warning}` },
  };
}

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;
