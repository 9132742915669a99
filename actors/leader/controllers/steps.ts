// Builders for the steps and events that several controllers share.

import type { ResourceName } from '../../../cluster/ids.ts';
import { workloadLimits } from '../../../cluster/limits/workloads.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import { keyOf } from '../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { nothing } from './controller.ts';
import type { Note, Reconciliation, Step } from './controller.ts';

/** One command per operation, so that a conflict on one object doesn't hold up the others. */
export const separateSteps = (ops: readonly Op[]): Step[] =>
  ops.slice(0, workloadLimits.writesPerRoundMax).map((op) => ({ ops: [op] }));

export const writeOne = (op: Op | null, ...notes: readonly Note[]): Reconciliation =>
  op === null ? nothing : { steps: [{ ops: [op], notes }] };

export const warningOf = (object: KubeObject, reason: string, message: string): Note => ({
  object,
  type: 'Warning',
  reason,
  message,
});

export const keysOfAll = (state: State, resource: ResourceName): string[] =>
  list(state, resource).map((object) => keyOf(resource, object));
