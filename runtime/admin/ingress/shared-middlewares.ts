// The middlewares that an administrator defines for all projects, from a file in the format of Traefik's file provider.

import { parse } from 'yaml';
import { at, fieldsOf, textAt } from '../../../cluster/objects/fields.ts';
import { ingressNames } from '../../../cluster/objects/network/ingress.ts';
import { optionsAnnotation, optionsKey } from '../../../cluster/objects/network/site.ts';
import type { SiteMiddleware } from '../../../cluster/objects/network/site-middlewares.ts';
import type { Secret } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { resolveMiddlewares } from '../deploy/translate/traefik/middlewares.ts';
import type { Definition } from '../deploy/translate/traefik/middlewares.ts';
import { apply } from './apply.ts';

export type SharedMiddlewares = ReadonlyMap<string, readonly SiteMiddleware[]>;

const secretIn = (namespace: string, name: string) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { namespace, name },
});
const sharedSecret = secretIn(ingressNames.namespace, ingressNames.shared);

/** `notes` say which definitions were left out, and why. Projects that name those stay refused. */
export function parseSharedMiddlewares(text: string): { middlewares: SharedMiddlewares; notes: string[] } {
  const given = Object.entries(fieldsOf(at(parse(text, { merge: true }), 'http.middlewares')));
  if (given.length === 0 && at(parse(text), 'http.middlewares') === undefined)
    throw new Error("expected http.middlewares, as in a YAML file of Traefik's dynamic configuration");
  const definitions = new Map(
    given.map(([name, value]): [string, Definition] => [name.toLowerCase(), flattened(value)]),
  );
  const middlewares = new Map<string, SiteMiddleware[]>();
  const notes: string[] = [];
  for (const name of definitions.keys()) {
    const found = resolveMiddlewares([name], {
      definitionOf: (reference) => definitions.get(reference.replace(/@file$/, '')),
      isShared: () => false,
      ignore: (reason) => notes.push(reason),
    });
    const own = typeof found === 'string' ? [] : found.filter((each) => 'kind' in each);
    const fault = typeof found === 'string' ? found : faultIn(name, own);
    if (fault === null) middlewares.set(name, own);
    else notes.push(`left out ${name}, because ${fault}`);
  }
  return { middlewares, notes };
}

function faultIn(name: string, middlewares: readonly SiteMiddleware[]): string | null {
  if (!/^[a-z\d][\w-]{0,62}$/.test(name))
    return 'its name must be of at most 63 letters, digits, dashes and underscores';
  const addresses = middlewares.flatMap(({ settings }) => settings['address'] ?? []);
  if (addresses.some((address) => /^https?:\/\/[^./:?]+([:/?]|$)/.test(address)))
    return "its sign-in server's address lacks the project; write http://SERVICE.PROJECT:PORT";
  return null;
}

/** Spells nested settings as labels do, with dots. */
function flattened(value: unknown, prefix = ''): Definition {
  return Object.entries(fieldsOf(value)).flatMap(([key, inner]): Definition => {
    if (Array.isArray(inner)) return [[prefix + key, inner.map(String)]];
    if (typeof inner !== 'object' || inner === null) return [[prefix + key, String(inner ?? '')]];
    return prefix === '' && Object.keys(inner).length === 0 ? [[key, 'true']] : flattened(inner, `${prefix}${key}.`);
  });
}

const decoded = (base64 = ''): string => Buffer.from(base64, 'base64').toString();

export async function readSharedMiddlewares(client: Client): Promise<SharedMiddlewares> {
  const { data = {} } = (await client.get<Secret>(sharedSecret)) ?? {};
  return new Map(Object.entries(data).map(([name, value]) => [name, JSON.parse(decoded(value))]));
}

/** Replaces all definitions. */
export async function writeSharedMiddlewares(client: Client, middlewares: SharedMiddlewares): Promise<void> {
  const entries = [...middlewares].map(([name, all]) => [name, Buffer.from(JSON.stringify(all)).toString('base64')]);
  await apply(client, { ...sharedSecret, data: Object.fromEntries(entries) });
}

/** The projects whose sites have this shared middleware. */
export async function projectsUsing(client: Client, name: string): Promise<string[]> {
  const { items } = await client.list({ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' });
  const projects = new Set<string>();
  for (const { metadata } of items) {
    const secretName = metadata.annotations?.[optionsAnnotation];
    const secret = secretName && (await client.get<Secret>(secretIn(metadata.namespace ?? '', secretName)));
    if (secret && decoded(secret.data?.[optionsKey]).includes(JSON.stringify({ shared: name })))
      projects.add(textAt(metadata, 'namespace'));
  }
  return [...projects];
}
