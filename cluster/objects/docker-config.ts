// Finds an image's credentials in a Docker configuration, from a pull secret or from the host.
// Source: Kubernetes documentation, "Images: Interpretation of config.json".

import { fieldsOf, textAt } from './fields.ts';

export interface RegistryCredential {
  readonly username: string;
  readonly password: string;
  readonly identityToken?: string;
}

export const dockerHub = 'docker.io';

/** The credentials in a configuration's `auths` that apply to the image, the most specific first. */
export function credentialsFor(
  image: string, auths: unknown, decodeBase64: (text: string) => string | null,
): RegistryCredential[] {
  const repository = repositoryOf(image);
  return Object.entries(fieldsOf(auths))
    .map(([key, entry]) => ({ scope: scopeOf(key), entry }))
    .filter(({ scope }) => covers(scope, repository))
    .sort((a, b) => b.scope.path.length - a.scope.path.length || b.scope.host.length - a.scope.host.length)
    .flatMap(({ entry }) => {
      const auth = textAt(entry, 'auth').trim();
      const pair = decodeBase64(auth.padEnd(Math.ceil(auth.length / 4) * 4, '=')) ?? '';
      const colon = pair.indexOf(':');
      const username = colon < 0 ? textAt(entry, 'username') : pair.slice(0, colon);
      const password = colon < 0 ? textAt(entry, 'password') : pair.slice(colon + 1);
      const identityToken = textAt(entry, 'identitytoken');
      if (identityToken !== '') return { username, password, identityToken };
      return username === '' && password === '' ? [] : { username, password };
    });
}

/** The host and port of the image's registry. */
export const registryOf = (image: string): string => repositoryOf(image).host;

interface Location { readonly host: string; readonly path: readonly string[] }

function repositoryOf(image: string): Location {
  const segments = image.replace(/@.*/, '').replace(/:[^/:]*$/, '').split('/');
  const [first = '', ...rest] = segments;
  const namesHost = rest.length > 0 && (/[.:A-Z]/.test(first) || first === 'localhost');
  const host = namesHost ? canonicalHost(first) : dockerHub;
  const path = namesHost ? rest : segments;
  return { host, path: host === dockerHub && path.length === 1 ? ['library', ...path] : path };
}

function scopeOf(key: string): Location {
  const [host = '', ...path] = key.replace(/^https?:\/\//, '').split('/').filter((segment) => segment !== '');
  return { host: canonicalHost(host), path: path[0] === 'v1' || path[0] === 'v2' ? path.slice(1) : path };
}

const canonicalHost = (host: string): string => host.toLowerCase().replace(/^(index|registry-1)\.docker\.io$/, dockerHub);

function covers(scope: Location, repository: Location): boolean {
  // The separators are kept, so that a wildcard spans neither a dot nor the port.
  const patterns = scope.host.split(/([.:])/);
  const labels = repository.host.split(/([.:])/);
  return patterns.length === labels.length
    && patterns.every((pattern, i) => matchesGlob(pattern, labels[i] ?? ''))
    && scope.path.every((segment, i) => segment === repository.path[i]);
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
