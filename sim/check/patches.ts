// Builds the patches that remedies offer, and applies them.

import { strategicPatch } from '../../cluster/api/patch/strategic.ts';
import { isPatchRefusal } from '../../cluster/api/patch/json.ts';
import { builtIn } from '../../cluster/api/routing/registry.ts';
import { fieldsOf, withAt } from '../../cluster/objects/fields.ts';
import type { Container } from '../../cluster/objects/types.ts';
import type { Json } from '../../cluster/objects/values/json.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import type { Cause } from '../scenario/runner/cause.ts';
import { idOf, podSpecPathOf } from '../scenario/file/surroundings/objects.ts';
import { byId } from './findings.ts';
import type { Observation } from './findings.ts';
import type { Versions } from './plans.ts';

export interface Remedy {
  readonly advice: string;
  /** The object and field to fix. Set if the finding names no field, or if the mistake is in another object. */
  readonly culprit?: readonly [object: ObjectInput, field: string];
  readonly patch?: readonly ObjectInput[];
}

export interface Case extends Versions {
  readonly finding: Observation;
  readonly cause: Cause;
  /** The object that `cause` blames. */
  readonly subject: ObjectInput;
  readonly containers: readonly Container[];
}

export function patched(objects: readonly ObjectInput[], patches: readonly ObjectInput[]): ObjectInput[] {
  const changed = objects.flatMap((object) => {
    const patch = byId(patches, idOf(object));
    const schema = builtIn.byKind(object.apiVersion, object.kind)?.schema;
    if (patch === undefined || schema === undefined) return object;
    if ('$patch' in patch) return [];
    const result = strategicPatch(object as unknown as Json, patch as unknown as Json, schema);
    return isPatchRefusal(result) ? object : (result as unknown as ObjectInput);
  });
  return [...changed, ...patches.filter((patch) => byId(objects, idOf(patch)) === undefined)];
}

export function patchOf(
  { apiVersion, kind, metadata: { name, namespace } }: ObjectInput,
  field: string,
  value: unknown,
): ObjectInput {
  return withAt({ apiVersion, kind, metadata: { name, ...(namespace && { namespace }) } }, field, value);
}

export const setting = (object: ObjectInput, field: string, value: unknown, advice: string): Remedy => ({
  advice,
  culprit: [object, field],
  patch: [patchOf(object, field, value)],
});

export const inContainers = (workload: ObjectInput, changes: readonly object[], advice: string): Remedy => ({
  ...setting(workload, `${podSpecPathOf(workload)}.containers`, changes, advice),
  ...(changes.length === 0 && { patch: [] }),
});

/** The merge patch that turns `now` into `before`. */
export function reverting(now: unknown, before: unknown): unknown {
  if (typeof before !== 'object' || Array.isArray(before)) return before ?? null;
  const keys = Object.keys({ ...fieldsOf(now), ...before });
  return Object.fromEntries(keys.map((key) => [key, reverting(fieldsOf(now)[key], fieldsOf(before)[key])]));
}
