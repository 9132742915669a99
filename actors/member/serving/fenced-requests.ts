// Admits requests that carry a project's fence. The check that counts is made when the write's entry is applied. This
// earlier one also stops requests that write nothing to the log, and keeps revoked writes away from webhooks.

import { everyValue } from '../../../cluster/api/model/query.ts';
import { fencedOff, fenceParameter, parseFence } from '../../../cluster/protocol/project-fence.ts';
import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import { badRequest, isProblem, problem, problemResponse } from '../../../cluster/protocol/status.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import { fenceRefusal } from '../../../cluster/state/projects/project-fence.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { Core } from '../../core/core.ts';
import type { Reads } from '../replication/reads.ts';
import type { State } from '../../../cluster/state/state.ts';

/** Calls `done` with the request and its fence, or with the reason to refuse it. */
export function admitFenced(
  core: Pick<Core, 'state'>,
  reads: Pick<Reads, 'read'>,
  request: ApiRequest,
  done: (admitted: ApiRequest | Problem) => void,
): void {
  const [text, second] = request.query.includes(fenceParameter) ? everyValue(request.query, fenceParameter) : [];
  if (text === undefined) return done(request);
  if (second !== undefined) return done(badRequest(`${fenceParameter} may be given only once`));
  const fence = parseFence(text);
  if (isProblem(fence)) return done(fence);

  const judge = (): ApiRequest | Problem => {
    const refusal = fenceRefusal(contentsOf(core.state), fence);
    return refusal === null ? { ...request, projectFence: fence } : fencedOff(refusal.message);
  };
  const first = judge();
  if (!isProblem(first)) return done(first);
  // This peer may not have applied the Lease's latest change yet.
  reads.read((result) =>
    done(result === 'fresh' ? judge() : problem(503, 'ServiceUnavailable', 'there is no leader to take this write')),
  );
}

/** A change of membership is no command, so applying it checks no fence. Its route asks this of the newest state. */
export function refusalIfRevoked(state: State, { projectFence }: ApiRequest): ApiResponse | null {
  const refusal = projectFence === undefined ? null : fenceRefusal(contentsOf(state), projectFence);
  return refusal === null ? null : problemResponse(fencedOff(refusal.message));
}
