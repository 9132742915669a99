// The rest of a list whose token has expired has a newer revision in Kubernetes, where compaction is itself a write.
// If nothing at all was written here since the first page, a log entry that changes nothing takes its place.

import { objectKey } from '../../ids.ts';
import { limits } from '../../limits.ts';
import { resources, updateOp } from '../../objects/objects.ts';
import type { ApiResponse, ApiResult } from '../../protocol/request.ts';
import { isProblem, problemResponse } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Writing } from '../model/writing.ts';
import { pinnedRevision } from './read.ts';

/** When each peer last added such an entry. Clients can make up tokens, so this bounds what a reader may write. */
const advancedWallMs = new WeakMap<State, number>();

export function pastExpiredRevision(
  { state, query, context: { nowWallMs } }: Writing,
  answer: ApiResponse | Problem,
): ApiResponse | ApiResult | Problem {
  if (!isProblem(answer) || answer.problem.reason !== 'Expired') return answer;
  const anchor = get(state, objectKey(resources.namespaces, '', 'default'));
  const isDue = nowWallMs - (advancedWallMs.get(state) ?? 0) > limits.continueLifetimeMs;
  if (anchor === null || !isDue || pinnedRevision(query.get('continue') ?? '') !== state.revision) return answer;
  advancedWallMs.set(state, nowWallMs);
  const ops = [updateOp(resources.namespaces, anchor, anchor)];
  return { type: 'command', ops, pending: { render: () => problemResponse(answer) } };
}
