// From the bytes of a request's body to one JSON value: JSON, YAML, or the protobuf that clients written in
// Go send. What the value means is decided against a schema, in `decode.ts`.
//
// What always holds: what comes out is plain finite JSON, nested no deeper than `bodyDepthMax`, without a key
// named `__proto__`; no body makes this throw, recurse without bound, or take more than linear time.

import { isDeeper } from '../../depth.ts';
import { limits } from '../../limits.ts';
import { join, parseJson, tooDeep } from './json.ts';
import { isProtobufRefusal, protobufType, readProtobuf } from './protobuf/read.ts';
import { badRequest, isProblem, tooLarge, unsupportedMediaType } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import type { Json, ParsedBody } from '../../objects/values/json.ts';
import { isYamlError, readYaml } from '../../objects/values/yaml.ts';
import type { YamlPath } from '../../objects/values/yaml.ts';

export type { Json, JsonObject, ParsedBody } from '../../objects/values/json.ts';
export { isObject } from '../../objects/values/json.ts';

const textTypes = 'application/json, application/yaml';
const offered = `${textTypes}, ${protobufType}`;

/** The media type of a content-type header, without its parameters. */
export function mediaType(header: string | undefined = ''): string {
  const cut = header.indexOf(';');
  return (cut < 0 ? header : header.slice(0, cut)).trim().toLowerCase();
}

export function parseBody(body: Uint8Array | null, contentType: string | undefined): ParsedBody | Problem {
  const type = mediaType(contentType);
  if (body === null || body.length === 0) return badRequest('the request has no body');
  if (body.length > limits.requestBodyBytesMax) return tooLarge(limits.requestBodyBytesMax);
  switch (type) {
    case '': case 'application/json': {
      const text = textOf(body);
      return text === null ? notUtf8() : parseJson(text);
    }
    case 'application/yaml': {
      if (body.length > limits.yamlBytesMax) return tooLarge(limits.yamlBytesMax);
      return parseYaml(body);
    }
    case protobufType: {
      const value = readProtobuf(body);
      // A kind that has no place in our tables is a media type that we don't take for it.
      if (!isProtobufRefusal(value)) return isTooDeep(value) ? tooDeep() : { value, duplicates: [] };
      return value.unknownKind ? unsupportedMediaType(textTypes) : badRequest(value.refused);
    }
    default: return unsupportedMediaType(offered);
  }
}

/** `repeated`: what Go says of keys that one object holds twice; empty: there are none. */
export interface AppliedBody { readonly value: Json; readonly repeated: string }

/** The body of an apply: YAML, or JSON, which is YAML too and faster to read. */
export function parseApplied(body: Uint8Array | null): AppliedBody | Problem {
  if (body === null || body.length === 0) return badRequest('the request has no body');
  if (body.length > limits.requestBodyBytesMax) return tooLarge(limits.requestBodyBytesMax);
  const text = textOf(body);
  const json = text !== null && /^\s*\{/.test(text) ? parseJson(text) : null;
  const isJson = json !== null && !isProblem(json);
  if (!isJson && body.length > limits.yamlBytesMax) return json ?? tooLarge(limits.yamlBytesMax);
  const parsed = isJson ? json : parseYaml(body);
  if (isProblem(parsed)) {
    return badRequest(`error decoding YAML: error converting YAML to JSON: ${parsed.problem.message ?? ''}`);
  }
  const { value, duplicates } = parsed;
  return { value, repeated: duplicates.length === 0 ? '' : repeatedKeys(body, duplicates) };
}

/** The keys with their lines, as Go's YAML names them. */
function repeatedKeys(body: Uint8Array, duplicates: readonly string[]): string {
  const documents = body.length > limits.yamlBytesMax ? [] : readYaml(body, limits.yamlTokensMax);
  const located = isYamlError(documents) ? undefined : documents[0]?.duplicates;
  const lines = (located ?? duplicates.map((path) => ({ path: [path], line: 1 })))
    .map(({ path, line }) => `  line ${line}: key ${JSON.stringify(path.at(-1))} already set in map`);
  return ['error converting YAML to JSON: yaml: unmarshal errors:', ...lines].join('\n');
}

const notUtf8 = (): Problem => badRequest('the request body is not valid UTF-8');

const utf8 = new TextDecoder('utf-8', { fatal: true });

function textOf(body: Uint8Array): string | null {
  try {
    return utf8.decode(body);
  } catch {
    return null;
  }
}

function parseYaml(body: Uint8Array): ParsedBody | Problem {
  const documents = readYaml(body, limits.yamlTokensMax);
  if (isYamlError(documents)) return badRequest(`yaml: line ${documents.line}: ${documents.error}`);
  // Kubernetes drops all but the first without a word.
  if (documents.length > 1) return badRequest('yaml: the body has several documents; send one per request');
  const { value = null, duplicates = [] } = documents[0] ?? {};
  return { value, duplicates: duplicates.map(({ path }) => pathText(path)) };
}

const pathText = (path: YamlPath): string =>
  path.reduce<string>((text, step) => typeof step === 'number' ? `${text}[${step}]` : join(text, step), '');

/** Whether the value nests deeper than a body may: a patch can build what no body could bring. */
export const isTooDeep = (value: Json): boolean => isDeeper(value, limits.bodyDepthMax);
