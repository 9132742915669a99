// Turns the names of middlewares into site options: follows chains, and checks each definition.

import { RE2JS } from 're2js';
import { domainLimits } from '../../../../../cluster/limits/domains.ts';
import type { SiteOption } from '../../../../../cluster/objects/network/site.ts';
import { checkedMiddleware, itemsOf, regexpsIn } from '../../../../../cluster/objects/network/site-middlewares.ts';
import type { SiteMiddleware } from '../../../../../cluster/objects/network/site-middlewares.ts';

/** A middleware's settings, by names that begin with its kind, such as `basicauth.users`. */
export type Definition = readonly (readonly [name: string, value: string | readonly string[]])[];

export interface Definitions {
  /** Takes a name in lower case, which may end in its provider, such as `@file`. A string says why it is unusable. */
  definitionOf(reference: string): Definition | string | undefined;
  isShared(name: string): boolean;
  /** Is told of a middleware that is left out, because it turns nobody away. */
  ignore(reason: string): void;
  /** `x-shoal.password` stands in for the middlewares that ask for a password. */
  readonly hasPassword?: boolean;
}

/** They change only the answers that visitors get. */
const dispensableKinds = /^(errors|contenttype)$/;
/** Traefik's default keeps a megabyte of each body in the memory that all sites share, and the rest in a file. */
const dispensableSettings = /^buffering\.(mem\w+|retryexpression)$/i;

/** The options in their order, or why they can't all be kept. */
export function resolveMiddlewares(references: readonly string[], source: Definitions): SiteOption[] | string {
  const { optionsMax, optionsCharsMax } = domainLimits;
  const options: SiteOption[] = [];
  const pending = references.map((each) => each.toLowerCase());
  for (let count = 0; pending.length > 0; count++) {
    if (count === optionsMax) return `it has more than ${optionsMax} middlewares, or a chain that contains itself`;
    const reference = pending.shift() ?? '';
    const name = reference.replace(/@\w+$/, '');
    const definition = source.definitionOf(reference) ?? (source.isShared(name) ? null : undefined);
    if (definition === undefined)
      return `the middleware ${reference} is not defined, in the labels or by \`shoal ingress middlewares\``;
    const found = definition === null ? { shared: name } : optionOf(name, definition, source);
    if (typeof found === 'string') return `the middleware ${name} can't be kept: ${found}`;
    if (Array.isArray(found)) pending.unshift(...found);
    else options.push(found);
  }
  return JSON.stringify(options).length > optionsCharsMax
    ? `its middlewares have more than ${optionsCharsMax} characters`
    : options;
}

/** A middleware, or the names that replace it, or a fault. */
function optionOf(
  name: string,
  definition: Definition | string,
  source: Definitions,
): SiteMiddleware | string[] | string {
  if (typeof definition === 'string') return definition;
  const kinds = new Set(definition.map(([setting]) => setting.replace(/\..*/s, '').toLowerCase()));
  const [kind = ''] = kinds;
  if (kinds.size !== 1) return 'it must be of exactly one kind';
  if (source.hasPassword === true && /^(basic|digest)auth$/.test(kind)) return [];
  if (kind === 'chain') return definition.flatMap(([, value]) => itemsOf(value)).map((each) => each.toLowerCase());
  if (dispensableKinds.test(kind)) {
    source.ignore(`the middleware ${name} is ignored, since Shoal's ingress has none of the kind ${kind}`);
    return [];
  }
  const entries = definition.filter(([setting]) => setting.includes('.') && !dispensableSettings.test(setting));
  if (kind === 'buffering' && entries.length === 0) return [];
  const settings = Object.fromEntries(entries.map(([setting, value]) => [setting.slice(kind.length + 1), value]));
  const middleware = checkedMiddleware({ kind, settings });
  if (typeof middleware === 'string') return middleware;
  return regexpsIn(middleware).every(isGoRegexp) ? middleware : 'it has an invalid regular expression';
}

function isGoRegexp(text: string): boolean {
  try {
    RE2JS.compile(text);
    return true;
  } catch {
    return false;
  }
}
