// Reads the middlewares of a site from its Secret, and from those that an administrator has defined for all projects.
// Whoever deploys a project can write its Secret, so everything in it is checked again here.

import { decodeBase64Text } from '../../cluster/api/resources/shared/base64.ts';
import { objectKey } from '../../cluster/ids.ts';
import { domainLimits } from '../../cluster/limits/domains.ts';
import { memoize } from '../../cluster/memoize.ts';
import { at, fieldsOf, textAt } from '../../cluster/objects/fields.ts';
import { ingressNames } from '../../cluster/objects/network/ingress.ts';
import { optionsAnnotation, optionsKey, optionsSecretType } from '../../cluster/objects/network/site.ts';
import type { SiteOption } from '../../cluster/objects/network/site.ts';
import { checkedMiddleware, confinedTo, guardOf } from '../../cluster/objects/network/site-middlewares.ts';
import type { Guard, SiteMiddleware } from '../../cluster/objects/network/site-middlewares.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { KubeObject, Secret } from '../../cluster/objects/types.ts';
import { hashText } from '../../cluster/random.ts';
import { get } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';

export const sharedMiddlewaresKey = objectKey(resources.secrets, ingressNames.namespace, ingressNames.shared);

/** The middlewares that an Ingress with site options gets, in their order, or why it can't get them. */
export function siteOptionsOf(state: State, { metadata }: KubeObject): readonly SiteMiddleware[] | string {
  const name = metadata.annotations?.[optionsAnnotation] ?? '';
  const secret = name === '' ? null : get<Secret>(state, objectKey(resources.secrets, metadata.namespace ?? '', name));
  if (secret?.type !== optionsSecretType) return `the Secret ${name} with its options does not exist`;
  const options = ownOptionsIn(secret);
  if (typeof options === 'string') return `the Secret ${name} is invalid: ${options}`;
  const middlewares: SiteMiddleware[] = [];
  for (const option of options) {
    const found = 'shared' in option ? sharedMiddlewaresOf(state).get(option.shared) : [option];
    if (found === undefined) return `the shared middleware ${textAt(option, 'shared')} is no longer defined`;
    middlewares.push(...found);
  }
  return middlewares;
}

/** By the name of each shared middleware, the guards in it. */
export const sharedGuardsOf = (state: State): Record<string, Guard[]> =>
  Object.fromEntries(
    [...sharedMiddlewaresOf(state)].map(([name, all]) => [name, all.flatMap((each) => guardOf(each) ?? [])]),
  );

/**
 * A route's options answer a request with this query by a redirect that names their version. That shows which options
 * Traefik applies to the route, even where its guards admit whoever asks.
 */
export function probeOf(options: readonly SiteMiddleware[]): { readonly query: string; readonly location: string } {
  // The version is public, so it is too short to test guesses of a password against.
  return { query: 'shoal-check=options', location: `/?shoal-options=${hashText(JSON.stringify(options)) & 0xff_ff}` };
}

function sharedMiddlewaresOf(state: State): ReadonlyMap<string, readonly SiteMiddleware[]> {
  const secret = get<Secret>(state, sharedMiddlewaresKey);
  return secret === null ? new Map() : sharedIn(secret);
}

const sharedIn = memoize(({ data = {} }: Secret) => {
  const shared = new Map<string, SiteMiddleware[]>();
  for (const [name, encoded] of Object.entries(data)) {
    const options = parseOptions(encoded);
    if (typeof options !== 'string' && options.every((each) => 'kind' in each)) shared.set(name, options);
  }
  return shared;
});

const ownOptionsIn = memoize(({ data, metadata }: Secret): SiteOption[] | string => {
  const options = parseOptions(data?.[optionsKey]);
  if (typeof options === 'string') return options;
  const confined = options.map((each) => ('kind' in each ? confinedTo(metadata.namespace ?? '', each) : each));
  return confined.every((each) => each !== null) ? confined : "its sign-in server is not one of the project's services";
});

function parseOptions(encoded = ''): SiteOption[] | string {
  const { optionsCharsMax, optionsMax } = domainLimits;
  const list = encoded.length > 2 * optionsCharsMax ? null : parseJson(decodeBase64Text(encoded) ?? '');
  if (!Array.isArray(list) || list.length > optionsMax) return `expected a JSON list of at most ${optionsMax} options`;
  const options = list.map(parseOption);
  return options.find((each) => typeof each === 'string') ?? options.filter((each) => typeof each !== 'string');
}

function parseOption(value: unknown): SiteOption | string {
  const shared = at(value, 'shared');
  if (typeof shared === 'string') return { shared };
  const settings = fieldsOf(at(value, 'settings'));
  const isText = Object.values(settings)
    .flat()
    .every((each) => typeof each === 'string');
  if (!isText) return 'a setting is neither a string nor a list of strings';
  return checkedMiddleware({ kind: textAt(value, 'kind'), settings: settings as SiteMiddleware['settings'] });
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
