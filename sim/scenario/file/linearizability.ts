// The linearizability checker for scenarios' judges. A mistake in a history is an error, and never a verdict.

import { z } from 'zod';
import { BadInput } from '../../world/artefact.ts';
import { checkLinearizable as search } from '../../world/check/api/linearizability.ts';
import type { Timed, Value, Verdict } from '../../world/check/api/linearizability.ts';
import { check, locator } from './read.ts';

const value = z.string();
const operation = z.discriminatedUnion('op', [
  z.object({ op: z.literal('read'), value: value.nullable() }),
  z.object({ op: z.literal('create'), value, answer: z.enum(['ok', 'exists', 'unknown']) }),
  z.object({ op: z.literal('write'), value, answer: z.enum(['ok', 'absent', 'unknown']) }),
  z.object({ op: z.literal('swap'), from: value, value, answer: z.enum(['ok', 'conflict', 'unknown']) }),
  z.object({ op: z.literal('delete'), answer: z.enum(['ok', 'absent', 'unknown']) }),
]);
const timed = z
  .object({ operation, who: z.string(), calledMs: z.number(), returnedMs: z.number().or(z.literal(Infinity)) })
  .refine(({ calledMs, returnedMs }) => calledMs <= returnedMs, 'it returns before it is called');
const input = z.object({ history: z.array(timed), initial: value.nullable() });

/**
 * Looks for an order of one register's operations that explains every answer. A value of null means that the register
 * doesn't exist. `linearizable` is null if the search took too many steps.
 */
export function checkLinearizable(history: readonly Timed[], initial: Value = null): Verdict {
  check(
    { history, initial },
    input,
    locator(() => 'checkLinearizable'),
  );
  const used = new Set(history.map((each) => each.operation.op));
  if (initial === null && used.has('write') && !used.has('create'))
    throw new BadInput(`checkLinearizable: "write" needs a register that exists; pass its initial value, such as ''`);
  const whole = history.map(withOpenEnd);
  // A refused swap changes nothing, so a violation among the other operations is one of the whole history.
  const unrefused = whole.filter(({ operation: each }) => each.op !== 'swap' || each.answer !== 'conflict');
  const ofOthers = search(withoutUnseenWrites(unrefused), initial);
  if (ofOthers.linearizable === false || unrefused.length === whole.length) return ofOthers;
  // Nobody saw those writes, but one of them may still explain why a swap was refused.
  const verdict = search(withoutUnseenWrites(whole), initial);
  return verdict.linearizable === false ? search(whole, initial) : verdict;
}

/** A write that timed out may never have happened. Each one that is kept doubles the orders to try. */
function withoutUnseenWrites(history: readonly Timed[]): Timed[] {
  const seen = new Set<Value>();
  for (const { operation: each } of history) {
    if (each.op === 'read') seen.add(each.value);
    if (each.op === 'swap') seen.add(each.from);
  }
  return history.filter(({ operation: each }) => {
    const isUnknownWrite = (each.op === 'write' || each.op === 'swap') && each.answer === 'unknown';
    return !isUnknownWrite || seen.has(each.value);
  });
}

/** An operation that timed out may take effect after its client has given up. */
function withOpenEnd(each: Timed): Timed {
  const isUnknown = each.operation.op !== 'read' && each.operation.answer === 'unknown';
  return isUnknown ? { ...each, returnedMs: Infinity } : each;
}
