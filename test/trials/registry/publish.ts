// Uploads an image straight to a registry's socket. Docker would first unpack it, and then compress it far more slowly.

import { hash } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import type { ProgramImage } from '../acme/traefik.ts';

const digestOf = (bytes: Buffer): string => `sha256:${hash('sha256', bytes)}`;

/** `image` has the form `docker.io/REPOSITORY:TAG`. */
export async function publish(socketPath: string, image: string, { layer, entrypoint }: ProgramImage): Promise<void> {
  const [repository, tag] = image.replace(/^docker\.io\//, '').split(':');

  /** Returns the answer's Location. */
  async function send(method: string, path: string, body?: Buffer | string, type = 'application/octet-stream') {
    const [answer] = await once(
      request({ socketPath, method, path, headers: { 'content-type': type } }).end(body),
      'response',
    );
    const said = await text(answer);
    if (answer.statusCode >= 300) throw new Error(`${method} ${path}: ${answer.statusCode} ${said}`);
    return new URL(answer.headers.location);
  }

  async function upload(type: string, bytes: Buffer) {
    const digest = digestOf(bytes);
    const { pathname, search } = await send('POST', `/v2/${repository}/blobs/uploads/`);
    await send('PUT', `${pathname}${search}&digest=${digest}`, bytes);
    return { mediaType: `application/vnd.docker.${type}`, digest, size: bytes.length };
  }

  const settings = {
    os: 'linux',
    architecture: hostArchitecture(),
    created: new Date(),
    config: { Entrypoint: [entrypoint] },
    rootfs: { type: 'layers', diff_ids: [digestOf(layer)] },
  };
  const config = await upload('container.image.v1+json', Buffer.from(JSON.stringify(settings)));
  const layers = [
    await upload('image.rootfs.diff.tar.gzip', await promisify(gzip)(layer, { level: 1, chunkSize: 2 ** 20 })),
  ];
  const mediaType = 'application/vnd.docker.distribution.manifest.v2+json';
  const manifest = JSON.stringify({ schemaVersion: 2, mediaType, config, layers });
  await send('PUT', `/v2/${repository}/manifests/${tag}`, manifest, mediaType);
}
