// A registry on loopback that serves BusyBox under every name and tag, so that any engine on this machine can pull it.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import type { RequestListener } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { busyboxFiles } from '../../docker.ts';

const digestOf = (bytes: Buffer): string => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

export async function busyboxRegistry(): Promise<RequestListener> {
  const applets = execFileSync('busybox', ['--list'], { encoding: 'utf8' }).trim().split('\n');
  const files = await buffer(busyboxFiles(applets.filter((name) => name !== 'busybox')));
  const blobs = new Map<string, Buffer>();
  function add(type: string, content: Buffer | object) {
    const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    blobs.set(digestOf(bytes), bytes);
    return { mediaType: `application/vnd.docker.${type}`, digest: digestOf(bytes), size: bytes.length };
  }
  const config = add('container.image.v1+json', {
    os: 'linux',
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    config: { Env: ['PATH=/bin'] },
    rootfs: { type: 'layers', diff_ids: [digestOf(files)] },
  });
  const layers = [add('image.rootfs.diff.tar.gzip', gzipSync(files))];
  const mediaType = 'application/vnd.docker.distribution.manifest.v2+json';
  const manifest = add('distribution.manifest.v2+json', { schemaVersion: 2, mediaType, config, layers });
  return ({ url = '' }, response) => {
    const digest = /sha256:\w+$/.exec(url)?.[0] ?? manifest.digest;
    const bytes = blobs.get(digest);
    if (bytes === undefined) return void response.writeHead(404).end();
    response
      .writeHead(200, { 'content-type': mediaType, 'content-length': bytes.length, 'docker-content-digest': digest })
      .end(bytes);
  };
}
