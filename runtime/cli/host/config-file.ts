// Reads flags from a YAML file. The keys and their syntax come from the definitions of the flags.
//
// Values are taken as typed, as on a command line, so `name: 007` and the label `ssd: yes` keep their spelling.

import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, resolve } from 'node:path';
import type { Command, Option } from 'commander';
import { closest } from 'fastest-levenshtein';
import { Document, LineCounter, isAlias, isMap, isNode, isScalar, isSeq, parseAllDocuments } from 'yaml';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import { plainValue } from '../../../cluster/objects/values/yaml-scalars.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { messageOf } from '../../../cluster/error-message.ts';

export interface ConfigEntry {
  readonly option: Option;
  /** The flag's argument, once for each time that the flag would be given. */
  readonly args: readonly string[];
  readonly value: unknown;
}

export interface Config {
  readonly document: Document;
  readonly entries: readonly ConfigEntry[];
}

export function readConfig(path: string, options: readonly Option[]): Config {
  if (!existsSync(path)) throw new WrongCall(`the configuration file ${path} does not exist`);
  const text = decodeText(readFileSync(path));
  if (text === null) throw new WrongCall(`${path} is not valid UTF-8 or UTF-16; save it as UTF-8`);
  return parseConfig(text, path, options);
}

/** Sets the options that have no value yet, so the command line and files applied earlier win. */
export function applyConfig(command: Command, { entries }: Config): void {
  for (const { option, value } of entries) {
    const name = option.attributeName();
    if ((command.getOptionValueSource(name) ?? 'default') !== 'default') continue;
    command.setOptionValueWithSource(name, value, 'config');
  }
}

export function parseConfig(text: string, path: string, options: readonly Option[]): Config {
  const lineCounter = new LineCounter();
  const source = text.replace(/\r\n?/g, '\n');
  function errorAt(offset: number, message: string): Error {
    const { line } = lineCounter.linePos(offset);
    const hint = source.split('\n')[line - 1]?.includes('\u00A0') ? ' (this line has a no-break space; retype it)' : '';
    return new WrongCall(`${path}:${line}: ${message}${hint}`);
  }

  const documents = [...parseAllDocuments(source, { schema: 'failsafe', lineCounter, prettyErrors: false })];
  const [syntax] = documents.flatMap(({ errors }) => errors);
  if (syntax !== undefined) throw errorAt(syntax.pos[0], syntax.message);
  const [document, second] = documents.filter(({ contents }) => !isBlank(contents));
  if (second !== undefined) throw errorAt(second.range[0], 'expected one YAML document; remove this separator');
  if (document === undefined) return { document: new Document({}, { schema: 'failsafe' }), entries: [] };
  if (!isMap(document.contents)) throw errorAt(offsetOf(document.contents), 'expected lines such as "api-port: 6443"');

  const entries = document.contents.items.flatMap(({ key, value }): ConfigEntry[] => {
    const name = String(key),
      option = options.find((each) => each.name() === name);
    if (option === undefined) {
      const nearest = closest(
        name.toLowerCase(),
        options.map((each) => each.name()),
      );
      throw errorAt(offsetOf(key), `unknown key ${JSON.stringify(name)}; the nearest is "${nearest}"`);
    }
    if (isBlank(value)) return [];
    try {
      const args = argumentsOf(option, value, document).map((arg) => withAbsolutePath(option, arg, dirname(path)));
      return [{ option, args, value: args.reduce<unknown>((before, arg) => parse(option, arg, before), undefined) }];
    } catch (error) {
      throw errorAt(offsetOf(key), `invalid ${name}: ${messageOf(error)}`);
    }
  });
  return { document, entries };
}

/** Resolves the argument against `base` if it is a path. */
export function withAbsolutePath({ flags }: Option, arg: string, base: string): string {
  if (arg === '' || arg === '-' || arg.includes('://')) return arg;
  const isPath = /<(file|dir|socket)>/.test(flags) || (flags.includes('|file>') && /[./]/.test(arg));
  return isPath ? resolve(base, arg.replace(/^~(?=\/|$)/, homedir)) : arg;
}

const repeatableFlags = ['--peer', '--tls-san', '--pause', '--oidc-required-claim', '--oidc-signing-algs'];

export const takesList = (option: Option): boolean =>
  option.variadic || repeatableFlags.includes(option.long ?? '') || takesPairs(option);

const takesPairs = ({ flags }: Option): boolean => /<list>|=value,/.test(flags);

function argumentsOf(option: Option, value: unknown, document: Document): readonly string[] {
  const target = (node: unknown): unknown => (isAlias(node) ? node.resolve(document) : node);
  function textOf(item: unknown): string {
    const scalar = target(item);
    if (!isScalar(scalar)) throw new Error('Expected a single value.');
    return String(scalar.value ?? '').trim();
  }

  const node = target(value);
  if (isMap(node) && takesPairs(option)) {
    const separator = option.name() === 'eviction-hard' ? '<' : '=';
    return [node.items.map((pair) => textOf(pair.key) + separator + textOf(pair.value)).join(',')];
  }
  if (!isSeq(node) || !takesList(option)) return [textOf(node)];
  const items = node.items.map(textOf);
  return takesPairs(option) || items.length === 0 ? [items.join(',')] : items;
}

function parse(option: Option, arg: string, before: unknown): unknown {
  if (option.required || option.optional) return option.parseArg === undefined ? arg : option.parseArg(arg, before);
  const isSet = plainValue(arg);
  if (typeof isSet !== 'boolean') throw new Error('Expected true or false.');
  return isSet !== option.negate;
}

const isBlank = (node: unknown): boolean =>
  node === null || (isScalar(node) && node.type === 'PLAIN' && plainValue(node.source ?? '') === null);

const offsetOf = (node: unknown): number => (isNode(node) ? (node.range?.[0] ?? 0) : 0);
