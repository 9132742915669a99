// Finds an image's credentials in a Docker configuration, from a pull secret or from the host.
// Source: Kubernetes documentation, "Images: Interpretation of config.json".

import { fieldsOf } from '../fields.ts';

export interface RegistryCredential {
  readonly username: string;
  readonly password: string;
  readonly identityToken?: string;
}

export const dockerHub = 'docker.io';

type Base64Decoder = (text: string) => string | null;

export interface Logins {
  /** The most specific first. */
  readonly credentials: RegistryCredential[];
  /** Why entries that apply were skipped. They never quote a secret. */
  readonly problems: string[];
}

/** The credentials in a configuration's `auths` that apply to the image, the most specific first. */
export function credentialsFor(image: string, auths: unknown, decodeBase64: Base64Decoder): RegistryCredential[] {
  return loginsFor(image, auths, decodeBase64).credentials;
}

export function loginsFor(image: string, auths: unknown, decodeBase64: Base64Decoder): Logins {
  const repository = repositoryOf(image);
  const entries = Object.entries(fieldsOf(auths))
    .map(([key, entry]) => ({ scope: scopeOf(key), entry }))
    .filter(({ scope }) => covers(scope, repository))
    .sort((a, b) => b.scope.path.length - a.scope.path.length || b.scope.host.length - a.scope.host.length);
  const logins: Logins = { credentials: [], problems: [] };
  for (const { scope, entry } of entries) {
    const login = readLogin(entry, decodeBase64);
    if (typeof login !== 'string') logins.credentials.push(login);
    else logins.problems.push(`the entry for ${[scope.host, ...scope.path].join('/')} ${login}`);
  }
  return logins;
}

/** The `auths` of a config.json. Undefined if it has none. */
export function authsOf(config: unknown): unknown {
  const found = valuesNamed(config, 'auths');
  return found.length === 0 ? undefined : Object.fromEntries(found.flatMap((auths) => Object.entries(fieldsOf(auths))));
}

/** Go's JSON decoder, which Kubernetes and Docker use, matches field names in any case, and skips nulls. */
function valuesNamed(object: unknown, name: string): unknown[] {
  return Object.entries(fieldsOf(object))
    .filter(([key, value]) => key.toLowerCase() === name && value !== null)
    .map(([, value]) => value);
}

/** The credential, or what is wrong with the entry. */
function readLogin(entry: unknown, decodeBase64: Base64Decoder): RegistryCredential | string {
  const text = (name: string): string => valuesNamed(entry, name).findLast((value) => typeof value === 'string') ?? '';
  // `base64` breaks its output into lines, and some tools leave out the padding.
  const auth = text('auth').replace(/\s/g, '');
  const pair = decodeBase64(auth.padEnd(Math.ceil(auth.length / 4) * 4, '=')) ?? '';
  const colon = pair.indexOf(':');
  const username = colon < 0 ? text('username') : pair.slice(0, colon);
  const password = colon < 0 ? text('password') : pair.slice(colon + 1);
  const identityToken = text('identitytoken');
  if (identityToken !== '') return { username, password, identityToken };
  const mistyped = ['username', 'password'].find((name) =>
    valuesNamed(entry, name).some((value) => typeof value !== 'string'),
  );
  if (colon < 0 && mistyped !== undefined) return `has a "${mistyped}" that is not a string`;
  if (username !== '' || password !== '') return { username, password };
  return auth === ''
    ? 'has neither "auth" nor "username" and "password"'
    : 'has an "auth" that is not USER:PASSWORD in base64';
}

/** The image's repository in full, such as `docker.io/library/nginx`. */
export function fullRepository(image: string): string {
  const { host, path } = repositoryOf(image);
  return [host, ...path].join('/');
}

/** The host and port of the image's registry. */
export const registryOf = (image: string): string => repositoryOf(image).host;

interface Location {
  readonly host: string;
  readonly path: readonly string[];
}

function repositoryOf(image: string): Location {
  const segments = image
    .replace(/@.*/, '')
    .replace(/:[^/:]*$/, '')
    .split('/');
  const [first = '', ...rest] = segments;
  const namesHost = rest.length > 0 && (/[.:A-Z]/.test(first) || first === 'localhost');
  const host = namesHost ? canonicalHost(first) : dockerHub;
  const path = namesHost ? rest : segments;
  return { host, path: host === dockerHub && path.length === 1 ? ['library', ...path] : path };
}

function scopeOf(key: string): Location {
  const [host = '', ...path] = key
    .replace(/^(https?:\/\/)?([^/]*@)?/i, '')
    .split('/')
    .filter((segment) => segment !== '');
  return { host: canonicalHost(host), path: path[0] === 'v1' || path[0] === 'v2' ? path.slice(1) : path };
}

const canonicalHost = (host: string): string =>
  host.toLowerCase().replace(/^(index|registry-1)\.docker\.io$/, dockerHub);

function covers(scope: Location, repository: Location): boolean {
  // The separators are kept, so that a wildcard spans neither a dot nor the port.
  const patterns = scope.host.split(/([.:])/);
  const labels = repository.host.split(/([.:])/);
  return (
    patterns.length === labels.length &&
    patterns.every((pattern, i) => matchesGlob(pattern, labels[i] ?? '')) &&
    scope.path.every((segment, i) => segment === repository.path[i])
  );
}

function matchesGlob(pattern: string, text: string): boolean {
  const [prefix = '', ...parts] = pattern.split('*');
  const suffix = parts.pop();
  if (suffix === undefined) return pattern === text;
  let position = prefix.length;
  for (const part of parts) {
    const found = text.indexOf(part, position);
    if (found < 0) return false;
    position = found + part.length;
  }
  return text.startsWith(prefix) && text.slice(position).endsWith(suffix);
}
