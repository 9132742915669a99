// Writes objects in Kubernetes' protobuf encoding, by the tables of all kinds. It is the inverse of read.ts.

import { unreachable } from '../../../assert.ts';
import { fieldsOf, listAt, textAt } from '../../../objects/fields.ts';
import { parseTime } from '../../../objects/values/time.ts';
import { definitionOf } from '../../kinds/table.ts';
import type { Definition, FieldType, Scalar } from '../../kinds/table.ts';
import { definitionOfKind, magic } from './read.ts';
import { enclose, newMessage, putBytes, putDouble, putInteger, putText, written } from './write.ts';
import type { Message } from './write.ts';

/** The object in its envelope, or null if its kind has no message. It yields between the items of a list. */
export function* writeProtobuf(object: unknown): Generator<void, Uint8Array | null, void> {
  const apiVersion = textAt(object, 'apiVersion') || 'v1',
    kind = textAt(object, 'kind');
  const definition = definitionOfKind(apiVersion, kind);
  if (definition === null || definition.fields.every(({ number }) => number === null)) return null;
  const message = newMessage(),
    items = definition.fields.find(({ name }) => name === 'items');
  if (items?.type.is === 'list' && items.number !== null) {
    for (const item of listAt(object, 'items').toReversed()) {
      putValue(message, items.number, items.type.of, item);
      yield;
    }
  }
  putFields(message, definition, { ...fieldsOf(object), items: null });
  const envelope = newMessage();
  putBytes(envelope, 2, written(message));
  enclose(envelope, 1, () => {
    putText(envelope, 2, kind);
    putText(envelope, 1, apiVersion);
  });
  return prefixed(magic, written(envelope));
}

/** One event of a watch: its length in four bytes, then its type and its object. Null if the kind has no message. */
export function writeWatchEvent(event: unknown): Uint8Array | null {
  const writing = writeProtobuf(fieldsOf(event)['object']);
  let step = writing.next();
  while (step.done !== true) step = writing.next();
  const { value: object } = step,
    message = newMessage();
  if (object === null) return null;
  enclose(message, 2, () => putBytes(message, 1, object));
  putText(message, 1, textAt(event, 'type'));
  const bytes = written(message);
  return prefixed(
    [24, 16, 8, 0].map((shift) => (bytes.length >>> shift) & 0xff),
    bytes,
  );
}

function prefixed(prefix: readonly number[], bytes: Uint8Array): Uint8Array {
  const whole = new Uint8Array(prefix.length + bytes.length);
  whole.set(prefix);
  whole.set(bytes, prefix.length);
  return whole;
}

/** A message is written from its end, so everything here runs backwards. */
function putFields(to: Message, definition: Definition, object: unknown): void {
  const values = fieldsOf(object);
  for (const { name, type, number } of definition.fields.toReversed()) {
    const value = name === '...' ? object : values[name];
    if (number !== null && value !== undefined && value !== null) putValue(to, number, type, value);
  }
}

function putValue(to: Message, number: number, type: FieldType, value: unknown): void {
  switch (type.is) {
    case 'scalar':
      return putScalar(to, number, type.scalar, value);
    case 'list':
      return (value as readonly unknown[]).toReversed().forEach((item) => putValue(to, number, type.of, item));
    case 'wrapped':
      return enclose(to, number, () => putValue(to, 1, { is: 'list', of: type.of }, value));
    case 'map':
      return Object.entries(fieldsOf(value))
        .toReversed()
        .forEach(([key, item]) =>
          enclose(to, number, () => {
            putValue(to, 2, type.of, item);
            putText(to, 1, key);
          }),
        );
    case 'definition': {
      const definition = definitionOf(type.name) as Definition;
      return enclose(to, number, () => (definition.as === null ? putFields : putSpecial)(to, definition, value));
    }
    default:
      return unreachable(type);
  }
}

function putScalar(to: Message, number: number, scalar: Scalar, value: unknown): void {
  switch (scalar) {
    case 'string':
      return putText(to, number, String(value));
    case 'bool':
    case 'int32':
    case 'int64':
      return putInteger(to, number, Number(value));
    case 'double':
      return putDouble(to, number, Number(value));
    case 'bytes':
      return putBytes(to, number, Uint8Array.fromBase64(String(value)));
    case 'quantity':
      return enclose(to, number, () => putText(to, 1, String(value)));
    case 'int-or-string':
      return enclose(to, number, () => {
        if (typeof value === 'number') putInteger(to, 2, value);
        else putText(to, 3, String(value));
        putInteger(to, 1, typeof value === 'number' ? 0 : 1);
      });
    case 'time':
    case 'micro-time':
      return enclose(to, number, () => {
        const [fraction = '', digits = ''] = /\.(\d+)/.exec(String(value)) ?? [];
        putInteger(to, 2, Number(digits.slice(0, 6).padEnd(9, '0')));
        putInteger(to, 1, (parseTime(String(value).replace(fraction, '')) ?? 0) / 1000);
      });
    // Only Tables have such fields, and protobuf has no Tables.
    case 'any':
      return;
    default:
      return unreachable(scalar);
  }
}

/** What JSON doesn't show as the fields of its message: raw JSON, and the alternatives of a CRD's schema. */
function putSpecial(to: Message, definition: Definition, value: unknown): void {
  if (definition.fields[0]?.name.toLowerCase() === 'raw') return putText(to, 1, JSON.stringify(value));
  const alternatives = Array.isArray(value)
    ? { jSONSchemas: value, property: value }
    : { allows: value !== false, schema: typeof value === 'boolean' ? null : value };
  putFields(to, definition, alternatives);
}
