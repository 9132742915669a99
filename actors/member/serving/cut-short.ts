// A long answer is encoded while it is sent, after its status has gone out. It can then only fail by breaking its
// connection: after a throw, or when its client is so slow that it keeps too many replaced objects in memory.

import { shareOf } from '../../../cluster/limits/budget.ts';
import { CutShort } from '../../../cluster/protocol/cut-short.ts';
import type { Slices } from '../../../cluster/protocol/request.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { Core } from '../../core/core.ts';
import { contain } from '../../core/supervisor.ts';

interface Answer<Slice> {
  /** Null once it is given up. Even a generator that has ended keeps its arguments, so only this refers to it. */
  slices: Slices<Slice> | null;
  /** The state's count when the answer began. */
  readonly retiredBytes: number;
}

/** The answers that each peer is sending, oldest first. */
const sending = new WeakMap<Core, Set<Answer<unknown>>>();

export function cutShortOnFailure<Slice>(core: Core, slices: Slices<Slice>): Slices<Slice> {
  return send(core, { slices, retiredBytes: contentsOf(core.state).usage.retiredBytes });
}

/** Call after the state has changed. */
export function dropStaleAnswers(core: Core): void {
  const oldest = contentsOf(core.state).usage.retiredBytes - shareOf('answers', core.config.heapBytesMax);
  for (const answer of sending.get(core) ?? []) {
    if (answer.retiredBytes >= oldest) return;
    end(core, answer);
  }
}

function* send<Slice>(core: Core, answer: Answer<Slice>): Slices<Slice> {
  sending.set(core, (sending.get(core) ?? new Set()).add(answer));
  try {
    for (let step = next(core, answer); step.done !== true; step = next(core, answer)) yield step.value;
  } finally {
    end(core, answer);
  }
}

function next<Slice>(core: Core, { slices }: Answer<Slice>): IteratorResult<Slice, void> {
  try {
    if (slices !== null) return slices.next();
  } catch (error) {
    contain(core, { name: 'api', key: 'a list' }, error);
  }
  throw new CutShort();
}

function end(core: Core, answer: Answer<unknown>): void {
  sending.get(core)?.delete(answer);
  answer.slices?.return();
  answer.slices = null;
}
