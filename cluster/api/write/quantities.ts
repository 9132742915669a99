// Compares quantities by value. `1Gi` and `1073741824` are stored as written, but are the same to immutability
// rules, generations and revisions.

import { isObject } from '../../objects/values/json.ts';
import type { Json } from '../../objects/values/json.ts';
import { compareQuantities } from '../../objects/quantity.ts';
import type { Schema } from '../model/resource.ts';

/** `value`, with each quantity spelled as in `model` where the two are equal. */
export const spelledLike = <T>(value: T, model: unknown, schema: Schema): T =>
  respell(value as Json, model as Json, schema) as T;

/** Returns `value` itself if nothing changes. */
function respell(value: Json, model: Json | undefined, schema: Schema | undefined): Json {
  if (value === model || model === undefined) return value;
  switch (schema?.type) {
    case 'quantity':
      return typeof value === 'string' && typeof model === 'string' && compareQuantities(value, model) === 0
        ? model
        : value;
    case 'list': {
      if (!Array.isArray(value) || !Array.isArray(model)) return value;
      const items = (value as readonly Json[]).map((item, at) => respell(item, model[at], schema.of));
      return items.every((item, at) => item === value[at]) ? value : items;
    }
    case 'map':
    case 'object': {
      if (!isObject(value) || !isObject(model)) return value;
      let result = value;
      for (const [name, field] of Object.entries(value)) {
        const next = respell(field, model[name], schema.type === 'map' ? schema.of : schema.fields[name]);
        if (next !== field) result = { ...result, [name]: next };
      }
      return result;
    }
    default:
      return value;
  }
}
