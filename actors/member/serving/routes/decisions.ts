// Serves an administrator's request that a pure function decides from the newest state.

import type { Op } from '../../../../cluster/objects/commands.ts';
import { fencedOff } from '../../../../cluster/protocol/project-fence.ts';
import type { ApiResponse } from '../../../../cluster/protocol/request.ts';
import { failure, problemResponse } from '../../../../cluster/protocol/status.ts';
import type { SubmitOutcome } from '../../../core/services.ts';

export interface DecisionHooks {
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void): void;
  fresh(done: (fresh: boolean) => void): void;
}

export interface Decision {
  readonly ops?: readonly Op[];
  /** The answer once the operations have committed. */
  readonly response: ApiResponse;
  /** The operations only make way, and the request is decided again. */
  readonly isPreliminary?: boolean;
}

/** Nodes write to a volume's record all the time, so a request is decided again after this many conflicts at most. */
const conflictsMax = 10;

export function serveDecision(
  hooks: DecisionHooks,
  decide: () => Decision,
  respond: (response: ApiResponse) => void,
): void {
  function attempt(conflicts: number): void {
    const { ops = [], response, isPreliminary = false } = decide();
    if (ops.length === 0) return respond(response);
    hooks.submit(ops, (outcome) => {
      if (outcome.ok) return isPreliminary ? attempt(conflicts + 1) : respond(response);
      if (outcome.refusal.reason === 'Fenced') return respond(problemResponse(fencedOff(outcome.refusal.message)));
      const isRace = ['Conflict', 'AlreadyExists', 'NotFound'].includes(outcome.refusal.reason);
      if (isRace && conflicts < conflictsMax) attempt(conflicts + 1);
      else respond(failure(503, 'ServiceUnavailable', outcome.refusal.message));
    });
  }
  hooks.fresh((fresh) => {
    if (fresh) attempt(0);
    else respond(failure(503, 'ServiceUnavailable', 'this peer has no quorum; see `shoal status`'));
  });
}

export const json = (value: unknown, status = 200): ApiResponse => ({
  status,
  headers: { 'content-type': 'application/json' },
  body: `${JSON.stringify(value)}\n`,
});
