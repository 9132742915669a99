// Downloads one blob from a registry, with the login that the registry asks for.

import type { IncomingMessage } from 'node:http';
import { imageStoreLimits } from '../../../cluster/limits/image-store.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { dockerHub, fullRepository, registryOf } from '../../../cluster/objects/kinds/docker-config.ts';
import type { RegistryCredential } from '../../../cluster/objects/kinds/docker-config.ts';
import type { ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { fetchUrl, openUrl } from '../../host/http/fetch.ts';
import { unlessSilent, verified } from './store/streams.ts';
import type { Chunks } from './store/streams.ts';

export interface Endpoint {
  readonly url: string;
  /** PEM certificates to trust instead of the host's. */
  readonly ca?: string | undefined;
  /** A mirror never sees the registry's credentials. */
  readonly isMirror?: boolean;
}

export interface BlobSource {
  readonly image: string;
  readonly endpoints: readonly Endpoint[];
  readonly credential: RegistryCredential | null;
}

/** Resolves once an endpoint begins to send the blob. Its data is verified as it is read. */
export async function downloadBlob(source: BlobSource, blob: ImageBlob, signal: AbortSignal): Promise<Chunks> {
  const repository = fullRepository(source.image);
  const path = repository.slice(repository.indexOf('/') + 1);
  const errors: unknown[] = [];
  for (const endpoint of source.endpoints) {
    const credential = endpoint.isMirror ? null : source.credential;
    try {
      const response = await openBlob({ ...endpoint, path, credential, signal }, blob.digest);
      return verified(unlessSilent(response, imageStoreLimits.silenceMsMax), blob);
    } catch (error) {
      errors.push(error);
    }
  }
  throw new AggregateError(errors, `can't download ${blob.digest} of ${source.image}`);
}

/** The image's own registry. Engines allow plain HTTP on loopback without being told to. */
export function registryEndpoints(image: string, allowsHttp: boolean = false): Endpoint[] {
  const registry = registryOf(image);
  const host = registry === dockerHub ? 'registry-1.docker.io' : registry;
  const isLoopback = /^(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/.test(host);
  const schemes = allowsHttp || isLoopback ? ['https', 'http'] : ['https'];
  return schemes.map((scheme) => ({ url: `${scheme}://${host}` }));
}

interface Access extends Endpoint {
  /** The repository's name within its registry. */
  readonly path: string;
  readonly credential: RegistryCredential | null;
  readonly signal: AbortSignal;
}

async function openBlob(access: Access, digest: string): Promise<IncomingMessage> {
  const { url, path, ca, signal } = access;
  const address = `${url.replace(/\/$/, '')}/v2/${path}/blobs/${digest}`;
  const options = { ca, signal, timeoutMs: imageStoreLimits.connectMs };
  let response = await openUrl(address, options);
  if (response.statusCode === 401) {
    response.destroy();
    const authorization = await answerTo(response.headers['www-authenticate'] ?? '', access);
    response = await openUrl(address, { ...options, headers: { authorization } });
  }
  if (response.statusCode === 200) return response;
  response.destroy();
  throw new Error(`${url} answered with status ${response.statusCode}`);
}

/** The value of the Authorization header that meets this challenge. */
async function answerTo(challenge: string, { url, path, credential, ca, signal }: Access): Promise<string> {
  const basic = `Basic ${Buffer.from(`${credential?.username}:${credential?.password}`).toString('base64')}`;
  if (credential !== null && /^basic\b/i.test(challenge)) return basic;
  const parameter = (name: string): string => new RegExp(`\\b${name}="([^"]*)"`, 'i').exec(challenge)?.[1] ?? '';
  const realm = new URL(parameter('realm'));
  if (url.startsWith('https:') && realm.protocol !== 'https:') throw new Error(`${url} wants a login without TLS`);

  const query = { service: parameter('service'), scope: `repository:${path}:pull` };
  const options = { signal, timeoutMs: imageStoreLimits.connectMs, ca: realm.origin === url ? ca : undefined };
  let request: { method?: string; headers?: Record<string, string>; body?: string } = {};
  if (credential?.identityToken) {
    const form = { ...query, grant_type: 'refresh_token', refresh_token: credential.identityToken, client_id: 'shoal' };
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    request = { method: 'POST', headers, body: String(new URLSearchParams(form)) };
  } else {
    for (const [name, value] of Object.entries(query)) realm.searchParams.set(name, value);
    if (credential !== null) request = { headers: { authorization: basic } };
  }
  // A redirect could carry the form's token to another host.
  const { status, body } = await fetchUrl(realm.href, { ...options, ...request, redirectsMax: 0 });
  if (status !== 200) throw new Error(`${realm.origin} answered the login with status ${status}`);
  const answer: unknown = JSON.parse(String(body));
  return `Bearer ${textAt(answer, 'token') || textAt(answer, 'access_token')}`;
}
