// The OpenAPI document of version 2 as protobuf: kubectl up to 1.26 takes no other, and checks by it what it
// creates. The message says the same as the JSON; what it has no field for is left out.
//
// What always holds: a document is written in parts that are whole messages each, as a reader joins what
// comes of one field several times; so none has to be long in the making.
// Source: gnostic's openapiv2/OpenAPIv2.proto (field numbers and types).

import { enclose, newMessage, putDouble, putText, putWhole, written } from '../../decoding/protobuf/write.ts';
import type { Message } from '../../decoding/protobuf/write.ts';
import type { Document } from './definitions.ts';

/** Some fields of the document, by their names in JSON. */
export function documentPart(fields: Document): Uint8Array {
  const to = newMessage();
  putFields(to, fields, messages.document);
  return written(to);
}

const isDocument = (value: unknown): value is Document =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Writes a value as the field of this number; of a value that is not of its type, nothing. */
type Put = (to: Message, number: number, value: unknown) => void;

interface Shape {
  /** By the name in JSON. */
  readonly fields: Readonly<Record<string, readonly [number, Put]>>;
  /** The field of what begins with `x-`. */
  readonly extensions: number | null;
}

function putFields(to: Message, value: Document, { fields, extensions }: Shape): void {
  for (const [name, one] of Object.entries(value).reverse()) {
    if (one === undefined) continue;
    const [number, put] = Object.hasOwn(fields, name) ? fields[name] ?? nowhere : nowhere;
    if (number !== 0) put(to, number, one);
    else if (extensions !== null && name.startsWith('x-')) named(to, extensions, name, one, anything);
  }
}

const nowhere: readonly [number, Put] = [0, () => undefined];

// ── types of fields ──────────────────────────────────────────────────────────────────────────────────────

const text: Put = (to, number, value) => { if (typeof value === 'string') putText(to, number, value); };
const flag: Put = (to, number, value) => {
  if (typeof value === 'boolean') putWhole(to, number, Number(value));
};
const double: Put = (to, number, value) => { if (typeof value === 'number') putDouble(to, number, value); };
const whole: Put = (to, number, value) => {
  if (Number.isSafeInteger(value) && Number(value) >= 0) putWhole(to, number, Number(value));
};

/** As YAML, which JSON is. */
const anything: Put = (to, number, value) =>
  enclose(to, number, () => putText(to, 2, JSON.stringify(value)));

const message = (shape: () => Shape): Put => (to, number, value) => {
  if (isDocument(value)) enclose(to, number, () => putFields(to, value, shape()));
};

/** Several values are several fields. */
const each = (put: Put): Put => (to, number, value) => {
  const values: readonly unknown[] = Array.isArray(value) ? value : [value];
  for (const one of [...values].reverse()) put(to, number, one);
};

/** A message that holds the value as its field of that number: a list, or one of several types. */
const within = (inner: number, put: Put): Put => (to, number, value) =>
  enclose(to, number, () => put(to, inner, value));

/** An object whose names are not known before: pairs of a name and a value. */
const pairs = (put: Put): Put => (to, number, value) => {
  if (!isDocument(value)) return;
  for (const [name, one] of Object.entries(value).reverse()) named(to, number, name, one, put);
};

const named = (to: Message, number: number, name: string, value: unknown, put: Put): void =>
  enclose(to, number, () => {
    put(to, 2, value);
    putText(to, 1, name);
  });

// ── the messages ─────────────────────────────────────────────────────────────────────────────────────────

const schema: Put = message(() => messages.schema);
const texts = each(text), textList = within(1, texts);

const schemaOrFlag: Put = (to, number, value) =>
  within(typeof value === 'boolean' ? 2 : 1, typeof value === 'boolean' ? flag : schema)(to, number, value);

const parameter: Put = (to, number, value) => {
  if (!isDocument(value)) return;
  const { in: place } = value;
  // Of the kinds of parameters, those that Kubernetes has: of the body, the query and the path.
  const one = place === 'body' ? within(1, message(() => messages.bodyParameter))
    : within(2, place === 'path' ? within(4, message(() => messages.pathParameter))
      : within(3, message(() => messages.queryParameter)));
  within(1, one)(to, number, value);
};

const operation: Put = message(() => messages.operation);

type Name = 'document' | 'info' | 'apiKey' | 'path' | 'operation' | 'response' | 'bodyParameter'
  | 'queryParameter' | 'pathParameter' | 'schema' | 'documentation';

const messages: Readonly<Record<Name, Shape>> = {
  document: {
    fields: {
      swagger: [1, text], info: [2, message(() => messages.info)],
      paths: [8, within(2, pairs(message(() => messages.path)))],
      definitions: [9, within(1, pairs(schema))],
      security: [12, each(within(1, pairs(textList)))],
      securityDefinitions: [13, within(1, pairs(within(2, message(() => messages.apiKey))))],
    },
    extensions: 16,
  },
  info: { fields: { title: [1, text], version: [2, text] }, extensions: 7 },
  apiKey: { fields: { type: [1, text], name: [2, text], in: [3, text] }, extensions: 5 },
  path: {
    fields: {
      get: [2, operation], put: [3, operation], post: [4, operation], delete: [5, operation],
      options: [6, operation], head: [7, operation], patch: [8, operation], parameters: [9, each(parameter)],
    },
    extensions: 10,
  },
  operation: {
    fields: {
      tags: [1, texts], summary: [2, text], description: [3, text], operationId: [5, text],
      produces: [6, texts], consumes: [7, texts], parameters: [8, each(parameter)],
      responses: [9, within(1, pairs(within(1, message(() => messages.response))))],
    },
    extensions: 13,
  },
  response: { fields: { description: [1, text], schema: [2, within(1, schema)] }, extensions: 5 },
  bodyParameter: {
    fields: {
      description: [1, text], name: [2, text], in: [3, text], required: [4, flag], schema: [5, schema],
    },
    extensions: 6,
  },
  queryParameter: {
    fields: {
      required: [1, flag], in: [2, text], description: [3, text], name: [4, text], type: [6, text],
      uniqueItems: [20, flag],
    },
    extensions: 23,
  },
  pathParameter: {
    fields: {
      required: [1, flag], in: [2, text], description: [3, text], name: [4, text], type: [5, text],
      uniqueItems: [19, flag],
    },
    extensions: 22,
  },
  schema: {
    fields: {
      $ref: [1, text], format: [2, text], title: [3, text], description: [4, text], default: [5, anything],
      multipleOf: [6, double], maximum: [7, double], exclusiveMaximum: [8, flag], minimum: [9, double],
      exclusiveMinimum: [10, flag], maxLength: [11, whole], minLength: [12, whole], pattern: [13, text],
      maxItems: [14, whole], minItems: [15, whole], uniqueItems: [16, flag], maxProperties: [17, whole],
      minProperties: [18, whole], required: [19, texts], enum: [20, each(anything)],
      additionalProperties: [21, schemaOrFlag], type: [22, textList], items: [23, within(1, each(schema))],
      allOf: [24, each(schema)], properties: [25, within(1, pairs(schema))], readOnly: [27, flag],
      externalDocs: [29, message(() => messages.documentation)], example: [30, anything],
    },
    extensions: 31,
  },
  documentation: { fields: { description: [1, text], url: [2, text] }, extensions: 3 },
};
