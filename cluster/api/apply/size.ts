// Shows that an apply can't fit, before the work of merging it. Its managed fields often take twice as much as its values.

import type { Json } from '../../objects/values/json.ts';
import type { ListSchema, Schema } from '../model/resource.ts';
import { fieldSchema, kindOf, listIn, objectIn } from './shape.ts';

/** A lower bound on the JSON of a configuration's values and of its managed fields, together. */
export function appliedBytesMin(value: Json, schema: Schema): number {
  const kind = kindOf(value, schema);
  if (kind === 'whole') return scalarBytes(value);
  let bytes = 0;
  if (kind === 'items') {
    const { of, owned, keys = [] } = schema as ListSchema;
    for (const item of listIn(value)) {
      bytes += appliedBytesMin(item, of) + '"v:":{},'.length;
      if (owned === 'set') bytes += scalarBytes(item);
      else for (const key of keys) bytes += key.length + '\\"\\":,'.length + scalarBytes(objectIn(item)[key]);
    }
    return bytes;
  }
  const fields = objectIn(value);
  for (const name in fields) {
    const known = fieldSchema(schema, name);
    const field = fields[name] ?? null;
    const inner = known === null ? 0 : appliedBytesMin(field, known);
    // Decoding may drop an empty value, and a structure without values has no owner.
    if (inner > 0) bytes += inner + 2 * name.length + '"":"f:":{},'.length;
  }
  return bytes;
}

const scalarBytes = (value: Json | undefined): number => (!value || typeof value === 'object' ? 0 : `${value}`.length);
