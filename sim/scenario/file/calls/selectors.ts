// Names a part of an answer: a path into its JSON, a header, a cookie, a field of its page, or what a pattern matches.

import { Parser } from 'htmlparser2';
import { RE2JS } from 're2js';
import { messageOf } from '../../../../sdk/environment.ts';
import { BadInput } from '../../../world/artefact.ts';

export type Selector = { readonly text: string } & (
  | { readonly kind: 'path'; readonly steps: readonly PathStep[]; readonly mayBeMissing: boolean }
  | { readonly kind: 'header' | 'cookie' | 'field'; readonly name: string }
  | { readonly kind: 'pattern'; readonly source: string }
);

/** A field, an index, or null for every item. */
type PathStep = string | number | null;

export interface Selectable {
  readonly text: string;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly cookies: ReadonlyMap<string, string>;
}

const pathStep = /\.([^\s.[\]"?]+)|\."([^"]*)"|\.?\[(-?\d*)\]/gy;

/** Throws `BadInput`. */
export function parseSelector(given: string): Selector {
  const text = given.trim();
  const [, kind, name] = /^(header|cookie|field) +(\S+)$/.exec(text) ?? [];
  if (name !== undefined) return { text, kind: kind as 'header' | 'cookie' | 'field', name };
  if (/^\/.+\/$/s.test(text)) return { text, kind: 'pattern', source: checkedPattern(text.slice(1, -1)) };
  const path = text.replace(/\?$/, '');
  const matches = [...path.matchAll(pathStep)];
  const isPath = path === '.' || (path !== '' && matches.map(([whole]) => whole).join('') === path);
  if (!isPath)
    throw new BadInput(
      `"${text}" names no part of an answer; write a path such as .items[].title, ` +
        '"header NAME", "cookie NAME", "field NAME" or /PATTERN/',
    );
  const steps = matches.map(([, plain, quoted, index]) => plain ?? quoted ?? (index ? Number(index) : null));
  return { text, kind: 'path', steps, mayBeMissing: path !== text };
}

function checkedPattern(source: string): string {
  try {
    RE2JS.compile(source);
    return source;
  } catch (error) {
    throw new BadInput(`/${source}/ is no regular expression: ${messageOf(error)}`);
  }
}

/** Undefined if the answer has no such part, which differs from a list that is there but empty. */
export function select(selector: Selector, answer: Selectable): string[] | undefined {
  switch (selector.kind) {
    case 'path':
      return selectPath(selector.steps, selector.mayBeMissing, answer.text);
    case 'header':
      return answer.headers[selector.name.toLowerCase()]?.split('\n');
    case 'cookie': {
      const value = answer.cookies.get(selector.name);
      return value === undefined ? undefined : [decoded(value)];
    }
    case 'field':
      return fieldsNamed(selector.name, answer.text);
    case 'pattern':
      // A redirect says where it leads in a header, and seldom in its body.
      return matchesOf(selector.source, [answer.headers['location'] ?? [], answer.text].flat().join('\n'));
  }
}

function selectPath(steps: readonly PathStep[], mayBeMissing: boolean, text: string): string[] | undefined {
  let found: unknown[];
  try {
    found = [JSON.parse(text, keepDigits)];
  } catch {
    return undefined;
  }
  for (const step of steps) {
    const next = found.map((each) => childrenOf(each, step));
    if (!mayBeMissing && next.includes(undefined)) return undefined;
    found = next.flatMap((children) => children ?? []);
  }
  return found.filter((each) => each !== null).map((each) => (typeof each === 'string' ? each : JSON.stringify(each)));
}

/** A 64-bit id has more digits than a number keeps. */
const keepDigits = (_name: string, value: unknown, context?: { readonly source: string }): unknown =>
  typeof value === 'number' ? context?.source : value;

function childrenOf(parent: unknown, step: PathStep): unknown[] | undefined {
  // Go writes an empty list as null.
  if (parent === null && step === null) return [];
  if (typeof parent !== 'object' || parent === null) return undefined;
  if (step === null) return Object.values(parent);
  const name = typeof step === 'number' && step < 0 && Array.isArray(parent) ? parent.length + step : step;
  return Object.hasOwn(parent, name) ? [(parent as Record<string, unknown>)[name]] : undefined;
}

/** Forms carry their tokens in `input` elements, and scripts read theirs from `meta`. */
function fieldsNamed(name: string, page: string): string[] | undefined {
  const values: string[] = [];
  const parser = new Parser({
    onopentag(tag, attributes) {
      const value = attributes[tag === 'meta' ? 'content' : 'value'];
      if (attributes['name'] === name && value !== undefined) values.push(value);
    },
  });
  parser.end(page);
  return values.length > 0 ? values : undefined;
}

/** The first group of each match, if the pattern has groups. */
function matchesOf(source: string, text: string): string[] {
  const matcher = RE2JS.compile(source).matcher(text);
  const group = Math.min(1, matcher.groupCount());
  const found: string[] = [];
  while (matcher.find()) found.push(matcher.group(group) ?? '');
  return found;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
