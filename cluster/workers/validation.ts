// Holds what a worker writes to the API's schemas and validation, so that no malformed object reaches the controllers.

import { conform } from '../api/decoding/decode.ts';
import { builtIn } from '../api/routing/registry.ts';
import { validateMetadata } from '../api/write/metadata.ts';
import { splitKey } from '../ids.ts';
import type { ObjectKey } from '../ids.ts';
import { memoize } from '../memoize.ts';
import type { Refusal } from '../objects/commands.ts';
import { at } from '../objects/fields.ts';
import type { Json } from '../objects/values/json.ts';
import { keyOf } from '../objects/objects.ts';
import type { KubeObject } from '../objects/types.ts';
import { isProblem } from '../protocol/status.ts';

const kindOf = memoize(
  (name: string) => builtIn.all().find(({ group, resource }) => `${group || 'core'}/${resource}` === name) ?? null,
);

/**
 * Why an object that a worker writes is invalid. Null if the object is valid, or is of one of Shoal's own resources.
 * `old` is null for a new object.
 */
export function invalidity(key: ObjectKey, object: KubeObject, old: KubeObject | null): Refusal | null {
  const invalid = (why: string): Refusal => ({ reason: 'Invalid', key, message: `${key} is invalid: ${why}` });
  const { resource } = splitKey(key),
    kind = kindOf(resource);
  if (keyOf(resource, object) !== key) return invalid('the object is not that of its key');
  if (kind === null) return null;
  if (object.kind !== kind.kind || (object.metadata.namespace !== undefined) !== kind.namespaced)
    return invalid(`it is no ${kind.kind}`);

  const changed = Object.fromEntries(Object.entries(object).filter(([name, value]) => value !== at(old, name)));
  if (hasNull(changed)) return invalid('a field is null');
  const conformed = conform({ value: changed as Json, duplicates: [] }, kind.schema, kind.kind, kind.version);
  if (isProblem(conformed)) return invalid(conformed.problem.message ?? 'a field has the wrong type');
  if (conformed.complaints.length > 0) return invalid(conformed.complaints.join(', '));
  const subresource = old !== null && 'status' in changed ? 'status' : '';
  const causesIn = (one: KubeObject): readonly string[] =>
    [...('metadata' in changed ? validateMetadata(one, old, kind) : []), ...kind.validate(one, old, subresource)].map(
      ({ field, message }) => `${field}: ${message}`,
    );
  // A controller may have made an invalid pod from a valid template. That must not keep its node from reporting.
  const cause = causesIn(object).find((each) => old === null || !causesIn(old).includes(each));
  return cause === undefined ? null : invalid(cause);
}

/** The API drops nulls while it decodes, so its readers expect none. Kubernetes prints one for a probe time that is unset. */
function hasNull(value: unknown): boolean {
  if (typeof value !== 'object') return false;
  return value === null || Object.entries(value).some(([name, each]) => name !== 'lastProbeTime' && hasNull(each));
}
