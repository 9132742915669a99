// A rebuilt image in the cache: which layers are unpacked again.

import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hostArchitecture } from '../../../../../runtime/host/architecture.ts';
import { imageAtPath } from '../../../../../sim/programs/images/sources.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-rebuilds-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

function tarOf(files) {
  const folder = mkdtempSync(join(dir, 'files-'));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  return execFileSync('tar', ['-c', '-C', folder, ...Object.keys(files)]);
}

const base = tarOf({ libc: 'base', config: 'default', removed: 'base' });
const first = tarOf({ app: 'one', config: 'changed', '.wh.removed': '', old: 'one' });
const second = tarOf({ app: 'two' });

/** An archive as `docker save` writes it. */
function build(name, layers) {
  const files = Object.fromEntries(layers.map((layer, index) => [`${index}.tar`, layer]));
  const rootfs = { type: 'layers', diff_ids: layers.map((layer) => `sha256:${hash('sha256', layer)}`) };
  const config = JSON.stringify({ os: 'linux', architecture: hostArchitecture(), config: {}, rootfs });
  const manifest = JSON.stringify([{ Config: 'config.json', RepoTags: [name], Layers: Object.keys(files) }]);
  const path = join(mkdtempSync(join(dir, 'build-')), 'image.tar');
  writeFileSync(path, tarOf({ ...files, 'config.json': config, 'manifest.json': manifest }));
  return imageAtPath(path, name);
}

const filesOf = ({ root }) =>
  Object.fromEntries(globSync('*', { cwd: root }).map((name) => [name, readFileSync(join(root, name), 'utf8')]));

/** As when the command that has used the image ends. */
function release({ root }) {
  for (const mark of globSync(join(root, '..', `${process.pid}{,-*}`))) rmSync(mark);
}

test("a rebuild keeps the base layer's files, and has nothing of the last build", async () => {
  const before = await build('shop:1', [base, first]);
  assert.equal(filesOf(before), { libc: 'base', config: 'changed', app: 'one', old: 'one' });
  // Unpacking the base again would lose this mark.
  writeFileSync(join(before.root, 'libc'), 'kept');
  release(before);
  const after = await build('shop:1', [base, second]);
  assert.equal(filesOf(after), { libc: 'kept', config: 'default', removed: 'base', app: 'two' });
  release(after);
  assert.equal(filesOf(await build('shop:1', [base, first])), {
    libc: 'kept',
    config: 'changed',
    app: 'one',
    old: 'one',
  });
});

test('a build that a command still uses stays as it is', async () => {
  const used = await build('blog:1', [base, first]);
  const files = filesOf(used);
  const rebuilt = await build('blog:1', [base, second]);
  assert.equal([filesOf(used), filesOf(rebuilt).app], [files, 'two']);
});

test("another container's mark holds a build for a day, whatever runs here under its process id", async () => {
  for (const [name, pid, ageHours, isKept] of [
    ['young:1', 2 ** 30, 23, true],
    ['old:1', 1, 25, false],
  ]) {
    const before = await build(name, [base, first]);
    release(before);
    const mark = join(before.root, '..', `${pid}-00000000`);
    const date = new Date(Date.now() - ageHours * 3_600_000);
    for (const file of [mark, join(before.root, '..', String(pid))]) writeFileSync(file, '');
    utimesSync(mark, date, date);
    await build(name, [base, second]);
    assert.is(existsSync(before.root), isKept, name);
  }
});

test("a command that ends removes its marks, but not those of another container's process with its id", () => {
  const script = `const { imageOfOneFile } = await import('./sim/programs/images/sources.ts');
    const entries = [];
    for (const content of ['alone', 'shared']) entries.push(path.dirname((await imageOfOneFile('/file', Buffer.from(content))).root));
    fs.writeFileSync(path.join(entries[1], process.pid + '-00000000'), '');
    console.log(JSON.stringify([process.pid, ...entries]));`;
  const [pid, alone, shared] = JSON.parse(execFileSync(process.execPath, ['-e', script], { encoding: 'utf8' }));
  const marksIn = (cwd) => globSync('[0-9]*', { cwd }).sort();
  assert.equal([marksIn(alone), marksIn(shared)], [[], [`${pid}`, `${pid}-00000000`]]);
});

test.run();
