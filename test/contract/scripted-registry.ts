// A registry on loopback with one image, whose answers a test can change.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { architecture } from '../../runtime/engines/images/archive.ts';
import { digestOf } from '../../runtime/engines/images/store/streams.ts';

/** A layer that no other image has. */
export function uniqueLayer(): Promise<Buffer> {
  const archive = pack();
  archive.entry({ name: randomUUID() }, 'unique');
  archive.finalize();
  return buffer(archive);
}

const json = (value) => Buffer.from(JSON.stringify(value));

export const configFor = (layers) =>
  json({
    architecture: architecture(),
    os: 'linux',
    config: {},
    rootfs: { type: 'layers', diff_ids: layers.map(digestOf) },
  });

/**
 * `intercept(request, response)` answers instead of the registry if it returns a truthy value.
 * With `hasIndex`, the tag names an index that also lists a platform which the registry lacks.
 */
export async function scriptedRegistry(layers, { intercept = () => false, hasIndex = false } = {}) {
  const blobs = new Map();
  function add(type, data) {
    const mediaType = `application/vnd.oci.image.${type}`;
    blobs.set(digestOf(data), { mediaType, data });
    return { mediaType, digest: digestOf(data), size: data.length };
  }
  const document = (type, fields) =>
    add(type, json({ schemaVersion: 2, mediaType: `application/vnd.oci.image.${type}`, ...fields }));
  const packed = layers.map((layer) => add('layer.v1.tar+gzip', gzipSync(layer)));
  const manifest = document('manifest.v1+json', { config: add('config.v1+json', configFor(layers)), layers: packed });
  const manifests = [
    { ...manifest, digest: digestOf(json('absent')), platform: { os: 'linux', architecture: 's390x' } },
    { ...manifest, platform: { os: 'linux', architecture: architecture() } },
  ];
  const { digest: tagged } = hasIndex ? document('index.v1+json', { manifests }) : manifest;

  const server = createServer((request, response) => {
    if (intercept(request, response)) return;
    const reference = request.url.split('/').at(-1);
    const digest = request.url.includes('/manifests/') && !reference.startsWith('sha256:') ? tagged : reference;
    const blob = blobs.get(digest);
    if (blob === undefined) return void response.end('{}');
    response.writeHead(200, {
      'Content-Type': blob.mediaType,
      'Content-Length': blob.data.length,
      'Docker-Content-Digest': digest,
    });
    response.end(blob.data);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    repository: `127.0.0.1:${server.address().port}/team/app`,
    digest: tagged,
    layers: packed,
    close: () => server.close().closeAllConnections(),
  };
}
