// What Docker and containerd must do alike with a registry's images, against a scripted registry on loopback.

import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import * as assert from 'uvu/assert';
import { architecture } from '../../runtime/engines/images/archive.ts';
import { makePod, nothing } from './engine.ts';
import type { EngineHarness } from './engine.ts';

interface Registry {
  readonly repository: string;
  readonly digest: string;
  /** Downloads of the layer that have begun and that the engine hasn't hung up on. */
  readonly stalled: ReadonlySet<ServerResponse>;
  close(): void;
}

const digestOf = (data: Buffer): string => `sha256:${createHash('sha256').update(data).digest('hex')}`;

async function startRegistry(stalls: boolean): Promise<Registry> {
  const blobs = new Map<string, { readonly mediaType: string; readonly data: Buffer }>();
  function add(type: string, data: Buffer): object {
    const mediaType = `application/vnd.oci.image.${type}`;
    blobs.set(digestOf(data), { mediaType, data });
    return { mediaType, digest: digestOf(data), size: data.length };
  }
  const json = (value: object): Buffer => Buffer.from(JSON.stringify(value)),
    archive = pack();
  archive.entry({ name: 'unique' }, randomUUID());
  archive.finalize();
  const files = await buffer(archive),
    layer = gzipSync(files);
  const config = {
    architecture: architecture(),
    os: 'linux',
    config: {},
    rootfs: { type: 'layers', diff_ids: [digestOf(files)] },
  };
  const manifest = json({
    schemaVersion: 2,
    config: add('config.v1+json', json(config)),
    layers: [add('layer.v1.tar+gzip', layer)],
  });
  add('manifest.v1+json', manifest);

  const stalled = new Set<ServerResponse>();
  const server = createServer(({ url = '' }, response) => {
    const digest = url.includes('/manifests/') ? digestOf(manifest) : (url.split('/').at(-1) ?? ''),
      blob = blobs.get(digest);
    if (blob === undefined) return void response.end('{}');
    response.writeHead(200, {
      'Content-Type': blob.mediaType,
      'Content-Length': blob.data.length,
      'Docker-Content-Digest': digest,
    });
    if (!stalls || blob.data !== layer) return void response.end(blob.data);
    stalled.add(response);
    response.on('close', () => stalled.delete(response)).write(layer.subarray(0, 10));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    repository: `127.0.0.1:${(server.address() as AddressInfo).port}/team/app`,
    digest: digestOf(manifest),
    stalled,
    close: () => server.close().closeAllConnections(),
  };
}

export function pullContract(it: (what: string, body: (harness: EngineHarness) => Promise<void>) => void): void {
  it('a container names its image by the digest in the registry', async (harness) => {
    const registry = await startRegistry(false),
      image = `${registry.repository}:1`;
    const { value: id } = await harness.call({ call: 'pull', image }).finally(registry.close);
    const { pod, sandbox } = await makePod(harness);
    await harness.call({
      call: 'create-container',
      container: { ...nothing, pod, sandbox, image, command: ['/none'] },
    });
    await harness.call({
      call: 'create-container',
      container: { ...nothing, pod, sandbox, name: 'local', command: ['/none'] },
    });
    const { list } = await harness.call({ call: 'list' });
    const refs = Object.fromEntries(list?.containers.map(({ name, imageRef }) => [name, imageRef]) ?? []);
    assert.is(refs.main, `${registry.repository}@${registry.digest}`);
    // Docker's containerd image store knows a digest for every image.
    if (process.env['SHOAL_TEST_IMAGE_STORE'] === 'containerd') assert.match(refs.local, 'shoal.test/busybox@sha256:');
    else assert.is(refs.local, undefined);
    await harness.call({ call: 'remove-sandbox', id: sandbox });
    await harness.call({ call: 'remove-image', id });
  });

  it('cancelled pulls give up their downloads, so that the next image arrives', async (harness) => {
    // Docker downloads three layers at a time.
    const stalling = await Promise.all([1, 2, 3].map(() => startRegistry(true))),
      working = await startRegistry(false);
    const credentials = [{ username: 'a', password: 'b' }];
    try {
      for (const { repository: op, stalled } of stalling) {
        harness.port().call(op, { call: 'pull', image: `${op}:1`, credentials });
        await harness.until('the download begins', () => stalled.size > 0);
      }
      for (const { repository: op } of stalling) {
        harness.port().cancel?.(op);
        await harness.until('the pull fails', () =>
          harness.events.some((event) => event.type === 'runtime-failed' && event.op === op),
        );
      }
      const { value: id } = await harness.call({ call: 'pull', image: `${working.repository}:1` });
      await harness.call({ call: 'remove-image', id });
      for (const { stalled } of stalling) {
        // Docker 20.10 closes an abandoned connection only when its next byte arrives.
        for (const response of stalled) response.write('x');
        await harness.until('the download is closed', () => stalled.size === 0);
      }
    } finally {
      for (const registry of [...stalling, working]) registry.close();
    }
  });
}
