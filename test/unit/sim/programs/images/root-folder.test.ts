// Applying an image's layers to a folder.

import {
  globSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { RootFolder } from '../../../../../sim/programs/images/root-folder.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-root-'));
test.after(() => rmSync(dir, { recursive: true }));

const entry = (name, type = 'file', rest = {}) => ({ header: { name, type, ...rest }, content: [Buffer.from(name)] });

test('later layers replace and hide files, and write through links', async () => {
  const folder = join(dir, 'layers');
  const root = new RootFolder(folder, Infinity);
  await root.addLayer([
    ...['usr/lib/old', 'opaque/old', 'opaque/sub/old', 'replaced/old'].map((name) => entry(name, 'file', { uid: 5 })),
    entry('lib', 'symlink', { linkname: '/usr/lib' }),
    entry('data', 'directory', { uid: 999, gid: 998, mode: 0o500, mtime: new Date(5_000) }),
  ]);
  await root.addLayer([
    ...['lib/.wh.old', 'opaque/sub/new', 'opaque/.wh..wh..opq', 'replaced'].map((name) => entry(name)),
    entry('lib/new', 'file', { mode: 0o4755 }),
    entry('data/same', 'link', { linkname: 'lib/new' }),
  ]);
  assert.equal(root.finish(), [
    ['/data', 999, 998],
    ['/usr/lib/new', 0, 0, 0o4000],
  ]);
  assert.equal(globSync('{opaque,usr}/*/*', { cwd: folder }).sort(), ['opaque/sub/new', 'usr/lib/new']);
  assert.equal(
    ['/data/same', '/replaced', '/opaque/old'].map((path) => root.readText(path)),
    ['lib/new', 'replaced', ''],
  );
  assert.is(lstatSync(join(folder, 'data')).mtimeMs, 5_000);
  assert.is(lstatSync(join(folder, 'usr/lib/new')).mode & 0o7777, 0o755);
});

test('no names, links or whiteouts change anything outside the folder', async () => {
  const parent = join(dir, 'a/b/c/d/e/f');
  mkdirSync(parent, { recursive: true });
  writeFileSync(join(parent, 'x'), 'mine');
  const { ctimeMs } = lstatSync(join(parent, 'x'));
  const random = createRandom(1);
  const pick = (items) => items[random.below(items.length)];
  const path = () =>
    pick(['', '', 'y/', 'x/', '../', 'y/../']) + pick(['x', 'y', '..', '.wh.x', '.wh...', '.wh..wh..opq']);
  function anyEntry() {
    const linkname = pick([path(), parent, `${parent}/x`]);
    return entry(path(), pick(['file', 'directory', 'symlink', 'symlink', 'link']), { linkname });
  }
  for (let round = 0; round < 60; round += 1) {
    const root = new RootFolder(join(parent, 'root'), Infinity);
    for (let layer = 0; layer < 6; layer += 1) {
      await root
        .addLayer(Array.from({ length: random.between(1, 12) }, anyEntry))
        .catch(({ message }) => assert.match(message, /loop|, link |ENOTDIR/));
    }
    root.finish();
    rmSync(join(parent, 'root-displaced'), { recursive: true, force: true });
    assert.equal(readdirSync(parent).sort(), ['root', 'x']);
    assert.equal([readFileSync(join(parent, 'x'), 'utf8'), lstatSync(join(parent, 'x')).ctimeMs], ['mine', ctimeMs]);
    rmSync(join(parent, 'root'), { recursive: true });
  }
});

function treeOf(path) {
  const stats = lstatSync(path);
  const { mode, mtimeMs, nlink } = stats;
  if (!stats.isDirectory())
    return [mode, mtimeMs, nlink, stats.isFile() ? readFileSync(path, 'utf8') : readlinkSync(path)];
  return [
    mode,
    mtimeMs,
    readdirSync(path)
      .sort()
      .map((name) => [name, treeOf(join(path, name))]),
  ];
}

test('a folder that is taken over ends up as if all its layers had been unpacked anew', async () => {
  const random = createRandom(1);
  const pick = (items) => items[random.below(items.length)];
  const path = () => pick(['', 'a/', 'b/', 'a/b/']) + pick(['a', 'b', 'c', 'c', '.wh.a', '.wh.c', '.wh..wh..opq']);
  function anyEntry() {
    const rest = { uid: random.below(3), mode: pick([0o500, 0o755, 0o4711]), mtime: new Date(random.below(9) * 1000) };
    const header = { name: path(), type: pick(['file', 'file', 'directory', 'symlink']), linkname: '/d', ...rest };
    return { header, content: [Buffer.from(String(random.u32()))] };
  }
  const anyLayers = () => Array.from({ length: 2 }, () => Array.from({ length: 6 }, anyEntry));
  async function apply(root, layers) {
    for (const layer of layers) await root.addLayer(layer);
    return root.finish();
  }
  let compared = 0;
  for (let round = 0; round < 60; round += 1) {
    const [old, reused, fresh] = ['old', 'reused', 'fresh'].map((name) => join(dir, `${name}-${round}`));
    const [oldRoot, reusedRoot, freshRoot] = [old, reused, fresh].map((each) => new RootFolder(each, Infinity));
    const [base, top] = [anyLayers(), anyLayers()];
    const owners = await apply(oldRoot, [...base, ...anyLayers()])
      .then(() => apply(freshRoot, [...base, ...top]))
      .catch(({ message }) => assert.match(message, /loop|ENOTDIR/));
    if (owners === undefined) continue;
    reusedRoot.takeOver(old, JSON.parse(JSON.stringify(oldRoot.history())), oldRoot.bytes, base.length);
    assert.equal(
      [await apply(reusedRoot, top), treeOf(reused), reusedRoot.bytes],
      [owners, treeOf(fresh), freshRoot.bytes],
    );
    compared += 1;
  }
  assert.ok(compared > 10, String(compared));
});

test.run();
