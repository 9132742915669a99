// A registry on loopback for one exchange with the user's Docker, which can leave layers out of a push, but not out of
// `docker save`. Only a caller with the user's secret gets an answer. What arrives is kept in files without names.

import { createHash, randomBytes, randomUUID, timingSafeEqual } from 'node:crypto';
import type { Hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { digestOf } from '../../engines/images/store/streams.ts';
import { openScratch, readRange } from '../../engines/images/store/tar-file.ts';
import type { TarEntry } from '../../engines/images/store/tar-file.ts';
import { compileCacheDir } from '../../host/compile-cache.ts';
import { scratchDirectory } from './source.ts';

export interface LoopbackRegistry {
  /** Such as `127.0.0.1:21517/shoal-export`. No other process uses this name while the registry is open. */
  readonly repository: string;
  readonly login: object;
  /** The digests of the blobs to ask for. Docker is told that the registry has all others. */
  readonly wanted: Set<string>;
  /** Blobs and manifests by digest: those that have arrived, and those that were put here for a pull. */
  readonly contents: Map<string, TarEntry>;
  /** The digest of each tag's manifest. */
  readonly tags: Map<string, string>;
  /** Aborts once a request has failed, which Docker would repeat for a minute. */
  readonly failed: AbortSignal;
  /** Stops listening. The contents stay readable until `close`. */
  stop(): void;
  close(): Promise<void>;
}

interface Upload {
  readonly file: FileHandle;
  readonly hash: Hash;
  size: number;
}

export const manifestType = 'application/vnd.docker.distribution.manifest.v2+json';

/** Docker remembers a small layer's digest only for the same address. The other ports serve concurrent exports. */
const firstPort = 21_517;
const portsMax = 8;
const name = 'shoal-export';

/** `onReceive` is told the total of the bytes that have arrived, and throws to end the transfer. */
export async function openLoopbackRegistry(
  onReceive: (bytes: number) => void = () => undefined,
): Promise<LoopbackRegistry> {
  const password = await readSecret();
  const expected = digestOf(Buffer.from(`Basic ${btoa(`${name}:${password}`)}`));
  const wanted = new Set<string>();
  const contents = new Map<string, TarEntry>();
  const tags = new Map<string, string>();
  const uploads = new Map<string, Upload>();
  const failure = new AbortController();
  let receivedBytes = 0;

  async function append(id: string, request: IncomingMessage): Promise<Upload> {
    const upload = uploads.get(id) ?? {
      file: await openScratch(scratchDirectory()),
      hash: createHash('sha256'),
      size: 0,
    };
    uploads.set(id, upload);
    for await (const chunk of request as AsyncIterable<Buffer>) {
      receivedBytes += chunk.length;
      onReceive(receivedBytes);
      await upload.file.writeFile(chunk);
      upload.hash.update(chunk);
      upload.size += chunk.length;
    }
    return upload;
  }

  /** Returns the digest. */
  function commit({ file, hash, size }: Upload, response: ServerResponse): string {
    const digest = `sha256:${hash.digest('hex')}`;
    contents.set(digest, { size, read: (length = size) => readRange(file, 0, Math.min(length, size)) });
    response.writeHead(201, { 'docker-content-digest': digest }).end();
    return digest;
  }

  async function receiveBlob(id: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const upload = await append(id, request);
    if (request.method === 'PUT') return void commit(upload, response);
    const range = `0-${Math.max(0, upload.size - 1)}`;
    response.writeHead(202, { location: `/v2/${name}/blobs/uploads/${id}`, 'docker-upload-uuid': id, range }).end();
  }

  async function send(kind: string, digest: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const content = contents.get(digest);
    const isSkipped = request.method === 'HEAD' && kind === 'blobs' && !wanted.has(digest);
    if (content === undefined && !isSkipped) return void response.writeHead(404).end();
    response.writeHead(200, {
      'content-type': kind === 'manifests' ? manifestType : 'application/octet-stream',
      // The size only ends up in the manifest, where nothing reads it.
      'content-length': content?.size ?? 1,
      'docker-content-digest': digest,
    });
    await pipeline(request.method === 'GET' && content !== undefined ? content.read() : [], response);
  }

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = '', headers } = request;
    const given = digestOf(Buffer.from(headers.authorization ?? ''));
    response.setHeader('docker-distribution-api-version', 'registry/2.0');
    if (!timingSafeEqual(Buffer.from(given), Buffer.from(expected)))
      return void response.writeHead(401, { 'www-authenticate': `Basic realm="${name}"` }).end();
    const [, kind, reference = ''] = /^\/v2\/[^/]+\/(blobs\/uploads|blobs|manifests)\/([^/?]*)/.exec(url) ?? [];
    if (kind === undefined) return void response.writeHead(url === '/v2/' ? 200 : 404).end();
    if (kind === 'blobs/uploads') return receiveBlob(reference || randomUUID(), request, response);
    if (method !== 'PUT') return send(kind, tags.get(reference) ?? reference, request, response);
    tags.set(reference, commit(await append(randomUUID(), request), response));
  }

  // A large layer takes longer than Node's default limit.
  const server = createServer({ requestTimeout: 0 }, (request, response) => {
    answer(request, response).catch((error: unknown) => {
      failure.abort(error);
      response.destroy();
    });
  });
  const serveraddress = `127.0.0.1:${await listen(server)}`;
  const stop = (): void => server.close().closeAllConnections();
  return {
    repository: `${serveraddress}/${name}`,
    login: { username: name, password, serveraddress },
    wanted,
    contents,
    tags,
    failed: failure.signal,
    stop,
    async close() {
      stop();
      await Promise.all([...uploads.values()].map(({ file }) => file.close()));
    },
  };
}

/** Returns the port. */
async function listen(server: Server): Promise<number> {
  for (let port = firstPort; ; port++) {
    try {
      await once(server.listen(port, '127.0.0.1'), 'listening');
      return port;
    } catch (error) {
      if (port + 1 === firstPort + portsMax) throw error;
    }
  }
}

/**
 * The secret is kept, because Docker notes each layer once for every password. It keeps 50 such notes, so new passwords
 * would push out those of the user's real registries.
 */
async function readSecret(): Promise<string> {
  const path = join(compileCacheDir(), 'export-secret');
  const known = await readFile(path, 'utf8').catch(() => '');
  if (/^[0-9a-f]{64}$/.test(known)) return known;
  const secret = randomBytes(32).toString('hex');
  await mkdir(compileCacheDir(), { recursive: true })
    .then(() => writeFile(path, secret, { mode: 0o600, flag: 'wx' }))
    .catch(() => undefined);
  return secret;
}
