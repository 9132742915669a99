// What `shoal image push` does with an archive of several images, against a mock of the store.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pack } from 'tar-stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { push } from '../../../../runtime/cli/image/image-push.ts';

/** Resolves with the tags that have moved, and the error. */
async function pushAll(images: readonly { tag?: string; os?: string }[]): Promise<{ tags: string[]; error?: string }> {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-push-')),
    tags: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    tags.push(...new URL(url, 'http://store').searchParams.getAll('tag'));
    response.end(JSON.stringify({ items: [], node: 'a', missing: [], digest: 'd', copies: ['a'], copiesPossible: 1 }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const archive = pack();
  const manifest = images.map(({ tag, os = 'linux' }, at) => {
    archive.entry({ name: `${at}.json` }, JSON.stringify({ os, architecture: 'amd64', rootfs: {}, at }));
    return { Config: `${at}.json`, RepoTags: tag === undefined ? null : [`app:${tag}`], Layers: [] };
  });
  archive.entry({ name: 'manifest.json' }, JSON.stringify(manifest));
  archive.finalize();
  writeFileSync(join(dir, 'all.tar'), await buffer(archive));
  const clusters = [{ name: 'c', cluster: { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}` } }];
  writeFileSync(
    join(dir, 'config'),
    JSON.stringify({ clusters, contexts: [{ name: 'c', context: { cluster: 'c' } }] }),
  );
  try {
    await push([join(dir, 'all.tar')], { kubeconfig: join(dir, 'config'), context: 'c' });
    return { tags };
  } catch (error) {
    return { tags, error: (error as Error).message };
  } finally {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  }
}

test('an image without a name is skipped', async () => {
  assert.equal(await pushAll([{ tag: 'a' }, {}, { tag: 'z' }]), { tags: ['a', 'z'] });
  assert.match((await pushAll([{}])).error ?? '', 'has a name; give it one with --as');
});

test('no tag moves if one of the images is refused', async () => {
  assert.equal(await pushAll([{ tag: 'a' }, { tag: 'z', os: 'windows' }]), {
    tags: [],
    error: 'app:z is for windows/amd64, but Shoal runs only Linux images',
  });
});

test.run();
