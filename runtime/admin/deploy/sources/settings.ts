// Reads what one compose file sets, without Compose, which only prints the result of merging all of them.

import { readFileSync, statSync } from 'node:fs';
import { isCollection, parseAllDocuments, visit } from 'yaml';
import type { Document } from 'yaml';
import { fieldsOf } from '../../../../cluster/objects/fields.ts';
import { hashOf, objectName } from '../translate/context.ts';

export interface Setting {
  /** Of its key. */
  readonly id: string;
  /** Of its value. It is short, because whoever may view the project can read it. */
  readonly hash: string;
  /** Such as `services`, `web`, `environment`, `DEBUG`. Empty for a setting that is known only from a release. */
  readonly path: readonly string[];
  /** It stands for a list or a map that discards what earlier files have set there. */
  readonly isReplacement?: true;
}

const idChars = 7;
const hashChars = 4;
/** Far more than any compose file. A release's record may name any file. */
const fileBytesMax = 4 * 2 ** 20;

const sections = ['volumes', 'networks', 'secrets', 'configs', 'x-shoal', 'include'];
/** Lists of `NAME=VALUE`, which can be maps too. */
const pairLists = ['environment', 'labels', 'args', 'annotations', 'sysctls'];
/** A later file replaces these lists, and adds to any other. */
const wholeLists = ['command', 'entrypoint', 'test'];

/** The settings in a compose file. Undefined if there is no such file, or it can't be read. */
export function settingsIn(file: string): Setting[] | undefined {
  try {
    const stats = statSync(file);
    if (!stats.isFile() || stats.size > fileBytesMax) return undefined;
    return parseAllDocuments(readFileSync(file, 'utf8'), { merge: true, uniqueKeys: false })
      .flatMap((document) => Object.entries(fieldsOf(contentOf(document))))
      .map(([section, value]) => [section === 'jobs' ? 'services' : section, value] as const)
      .filter(([section]) => section === 'services' || sections.includes(section))
      .flatMap(([section, value]) => leavesOf([section], value));
  } catch {
    return undefined;
  }
}

/** Wraps each list or map that replaces an earlier file's in a map with this key, because `toJS` drops tags. */
const replacementKey = '!override';

function contentOf(document: Document): unknown {
  visit(document, {
    Pair(_, pair) {
      const { value } = pair;
      if (!isCollection(value) || (value.tag !== '!override' && value.tag !== '!reset')) return;
      delete value.tag;
      pair.value = document.createNode({ [replacementKey]: value });
    },
  });
  return document.toJS({ maxAliasCount: 10_000 });
}

function leavesOf(path: readonly string[], value: unknown): Setting[] {
  const key = path.length > 2 ? (path.at(-1) ?? '') : '';
  const leaf = (content: unknown, item?: unknown): Setting => ({
    id: hashOf([path, item ?? null]).slice(0, idChars),
    hash: hashOf(content).slice(0, hashChars),
    path,
  });
  if (typeof value !== 'object' || value === null)
    return value === null && path.length <= 2 ? [] : [leaf(String(value))];
  if (replacementKey in value)
    return [{ ...leaf(replacementKey, replacementKey), isReplacement: true }, ...leavesOf(path, value[replacementKey])];
  if (!Array.isArray(value)) return Object.entries(value).flatMap(([name, each]) => leavesOf([...path, name], each));
  if (wholeLists.includes(key) || value.length === 0) return [leaf(value)];
  if (!pairLists.includes(key)) return value.map((item: unknown) => leaf('', item));
  return value
    .map((item) => String(item).split(/=(.*)/s))
    .flatMap(([name = '', text = null]) => leavesOf([...path, name], text));
}

/** The settings of these services, of the volumes and the like that `mentioned` names, and of the whole project. */
export function settingsFor(settings: readonly Setting[], labels: readonly string[], mentioned: string): Setting[] {
  return settings.filter(({ path: [section, name = ''] }) => {
    if (section === 'services') return labels.includes(objectName(name));
    return section === 'x-shoal' || section === 'include' || mentioned.includes(JSON.stringify(name));
  });
}

export const encodeSettings = (settings: readonly Setting[]): string =>
  settings.map(({ id, hash }) => id + hash).join('');

export const decodeSettings = (text: string): Setting[] =>
  (text.match(RegExp(`.{${idChars + hashChars}}`, 'g')) ?? []).map((each) => ({
    id: each.slice(0, idChars),
    hash: each.slice(idChars),
    path: [],
  }));
