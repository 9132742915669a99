// Turns a call as it is written into plain data, and reports its mistakes. ../../runner/calls/ makes the call.

import { existsSync, realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import { BadInput } from '../../../world/artefact.ts';
import { jsonIn, placeholdersIn } from './placeholders.ts';
import type { CallFields, WrittenCalls } from './schema.ts';
import { parseSelector } from './selectors.ts';
import type { Selector } from './selectors.ts';

export interface Call {
  /** As it is written, for messages. */
  readonly text: string;
  readonly target: RequestTarget | CommandTarget | FunctionTarget;
  readonly expect?: string | undefined;
  readonly pick?: Readonly<Record<string, Selector>> | undefined;
  readonly values?: Selector | undefined;
}

/** Any of its texts may have placeholders, except the host. */
export interface RequestTarget {
  readonly kind: 'request';
  readonly method: string;
  readonly url: string;
  readonly host: string;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | { readonly form: Readonly<Record<string, string>> } | { readonly json: unknown };
  /** The statuses that mean success, or the first that doesn't. */
  readonly success: readonly number[] | { readonly below: number };
}

export interface CommandTarget {
  readonly kind: 'command';
  readonly service: string;
  /** A script for the shell, or the words of a command that needs none. */
  readonly command: string | readonly string[];
}

export interface FunctionTarget {
  readonly kind: 'function';
  /** An absolute path. */
  readonly file: string;
  readonly name: string;
  /** The call succeeds if the module lacks the function. */
  readonly isOptional?: boolean;
}

export interface CallContext {
  /** Where the paths of modules start from. */
  readonly baseDir: string;
  /** The function that a module's path stands for if it names none. */
  readonly functionName?: string;
  /** Whether a redirect is a success by default. */
  readonly mayRedirect: boolean;
}

const forms = `write "SERVICE: COMMAND", or a request such as "POST http://web:8080/items BODY"`;
const requestFields = ['headers', 'form', 'json', 'status'] as const;

/** Throws `BadInput`, whose message lacks the place. */
export function readCalls(written: WrittenCalls, context: CallContext): Call[] {
  return [written].flat().map((each) => readCall(typeof each === 'string' ? { call: each } : each, context));
}

function readCall(fields: CallFields, context: CallContext): Call {
  const text = fields.call.trim();
  const target = requestIn(text, fields, context) ?? functionIn(text, context) ?? commandIn(text);
  const stray = requestFields.find((name) => fields[name] !== undefined);
  if (target.kind !== 'request' && stray !== undefined)
    throw new BadInput(`"${text}" is no URL, so it can't have "${stray}"`);
  const picks = Object.entries(fields.pick ?? {}).map(([name, place]) => [name, parseSelector(place)]);
  const values = fields.values === undefined ? undefined : parseSelector(fields.values);
  return { text, target, expect: fields.expect, pick: Object.fromEntries(picks), values };
}

function requestIn(text: string, fields: CallFields, { mayRedirect }: CallContext): RequestTarget | undefined {
  const [, method = 'GET', url, inline = ''] = /^(?:([A-Z]+)\s+)?(\w+:\/\/\S+)\s*(.*)$/s.exec(text) ?? [];
  if (url === undefined) return undefined;
  const [, authority = ''] = /\/\/(?:[^/@]*@)?([^/?]*)/.exec(url) ?? [];
  if (placeholdersIn(authority).length > 0)
    throw new BadInput(
      `"${text}" has a placeholder in its host; pick only the part of the path that varies, as with /PATTERN/`,
    );
  const parsed = URL.parse(url);
  if (parsed?.protocol !== 'http:') throw new BadInput(`"${text}" is no http:// URL; ${forms}`);
  const body = bodyOf(text, inline, fields);
  if (body !== '' && method === 'GET') throw new BadInput(`"${text}" has a body, so name its method; ${forms}`);
  const headers = Object.entries(fields.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value ?? '']);
  const success = fields.status === undefined ? { below: mayRedirect ? 400 : 300 } : [fields.status].flat();
  return { kind: 'request', method, url, host: parsed.hostname, headers: Object.fromEntries(headers), body, success };
}

function bodyOf(text: string, inline: string, { form, json }: CallFields): RequestTarget['body'] {
  if ([inline || undefined, form, json].filter((each) => each !== undefined).length > 1)
    throw new BadInput(`"${text}" has two bodies; give it after the URL, as "form" or as "json"`);
  if (form !== undefined)
    return { form: Object.fromEntries(Object.entries(form).map(([name, value]) => [name, value ?? ''])) };
  if (json === undefined) return inline;
  // YAML reads an unquoted {value} as a mapping.
  const [, unquoted] = /\{"(key|value|from)":null\}/.exec(JSON.stringify(json)) ?? [];
  if (unquoted !== undefined) throw new BadInput(`in the "json" of "${text}", put {${unquoted}} in quotes`);
  return { json };
}

function functionIn(text: string, { baseDir, functionName }: CallContext): FunctionTarget | undefined {
  const [, path, name = functionName] = /^([^:#]+\.[cm]?[jt]s)(?:#([\w$]+))?$/.exec(text) ?? [];
  if (path === undefined) return undefined;
  if (name === undefined) throw new BadInput(`"${text}" names no function; write "${path}#FUNCTION"`);
  const file = resolve(baseDir, path);
  if (!existsSync(file)) throw new BadInput(`there is no file ${file}`);
  return { kind: 'function', file: realpathSync(file), name };
}

function commandIn(text: string): CommandTarget {
  const [, service, script = ''] = /^([\w.-]+):\s*(.*)$/s.exec(text) ?? [];
  if (service === undefined) throw new BadInput(`"${text}" names no service; ${forms}`);
  if (script === '') throw new BadInput(`"${text}" has no command; ${forms}`);
  // As in a Dockerfile, a JSON list needs no shell.
  const list = jsonIn(script);
  const isList = Array.isArray(list) && list.length > 0 && list.every((word) => typeof word === 'string');
  return { kind: 'command', service, command: isList ? list : script };
}
