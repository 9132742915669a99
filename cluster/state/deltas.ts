// Updates as they are stored in the log: as a delta from the revision that they replace.

import type { ObjectKey } from '../ids.ts';
import { limits } from '../limits.ts';
import type { Command, DeltaOp, LoggedCommand, Op } from '../objects/commands.ts';
import { applyDelta, deltaOf } from '../objects/values/delta.ts';
import type { Json } from '../objects/values/json.ts';
import type { KubeObject } from '../objects/types.ts';
import { isKubeObject } from '../wire/command.ts';
import { featureLevels } from '../release.ts';
import { storedLevelOf } from './level.ts';
import type { State } from './state.ts';

/**
 * Turns each update of the revision that `state` holds into a delta. It takes effect only on that very revision, so
 * every member starts from the same object.
 */
export function withDeltas(state: State, ops: readonly Op[]): readonly (Op | DeltaOp)[] {
  if (!acceptsDeltas(state) || !ops.some(({ op }) => op === 'update')) return ops;
  const written = new Set<ObjectKey>();
  return ops.map((op) => {
    // Two writes of one key in a command get the same revision, so the second can't name its base.
    const isFirst = !written.has(op.key);
    written.add(op.key);
    if (op.op !== 'update' || op.expect?.revision === undefined || !isFirst) return op;
    const { key, object, expect } = op,
      base = state.objects.get(key);
    if (base?.metadata.resourceVersion !== String(expect.revision)) return op;
    return { op: 'delta', key, expect, delta: deltaOf(asJson(base), asJson(object)) ?? {} };
  });
}

export const acceptsDeltas = (state: State): boolean => storedLevelOf(state) >= featureLevels.deltas;

/** The whole object that the delta stands for; null if it gives no valid one. */
export function objectAfter(base: KubeObject, { delta }: DeltaOp): KubeObject | null {
  const object = applyDelta(asJson(base), delta, limits.objectDepthMax);
  return isKubeObject(object) ? object : null;
}

/**
 * For readers of the log: a command with whole objects that has the same outcome on the state before it. What a
 * stale delta meant to write is only approximate.
 */
export function withoutDeltas(before: State, command: LoggedCommand): Command {
  const ops = command.ops.map((op): Op => {
    if (op.op !== 'delta') return op;
    const { key, expect } = op,
      base = before.objects.get(key);
    return base === undefined
      ? { op: 'delete', key, expect }
      : { op: 'update', key, object: objectAfter(base, op) ?? base, expect };
  });
  return { ...command, ops };
}

const asJson = (object: KubeObject): Json => object as unknown as Json;
