// The features of a volume's file system, with this machine's e2fsprogs on plain files.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checkFilesystem, damageOf } from '../../runtime/storage/replicated/filesystem-check.ts';
import { makeFilesystem } from '../../runtime/storage/replicated/filesystem.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-features-'));
const image = join(dir, 'image');
const sizeBytes = 8 * 2 ** 20;
const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
const run = (program, ...args) => execFileSync(program, [...args, image], { env, encoding: 'utf8', stdio: 'pipe' });
const features = () => /^Filesystem features: +(.*)/m.exec(run('dumpe2fs', '-h'))[1].split(' ');
const check = (isForced = false) => checkFilesystem({}, image, { isForced, repair: null });
const knowsOrphanFile = /mke2fs 1\.(4[7-9]|[5-9]\d)/.test(spawnSync('mke2fs', ['-V'], { env }).stderr);
const it = knowsOrphanFile ? test : test.skip;
const traced = spawnSync('strace', ['true']).status === 0 ? it : test.skip;

test.before.each(() => {
  writeFileSync(image, '');
  truncateSync(image, sizeBytes);
});
test.after(() => rmSync(dir, { recursive: true }));

function formatAsEarlierReleases(...edits) {
  run('mkfs.ext4', '-q', '-b', '4096', '-O', 'orphan_file');
  for (const edit of ['mkdir kept', ...edits]) run('debugfs', '-w', '-R', edit);
}

it("a new file system has the same features whatever the host's defaults are", async () => {
  const { PATH } = process.env;
  writeFileSync(join(dir, 'mke2fs.conf'), '[fs_types]\next4 = {\nfeatures = extent,orphan_file,fast_commit\n}\n');
  const wrapper = `#!/bin/sh\nMKE2FS_CONFIG=${dir}/mke2fs.conf exec mke2fs -t ext4 "$@"`;
  writeFileSync(join(dir, 'mkfs.ext4'), wrapper, { mode: 0o755 });
  process.env.PATH = `${dir}:${PATH}`;
  await makeFilesystem(image, sizeBytes).finally(() => (process.env.PATH = PATH));
  assert.is(
    features().join(' '),
    'has_journal ext_attr resize_inode dir_index filetype extent 64bit flex_bg sparse_super large_file huge_file ' +
      'dir_nlink extra_isize metadata_csum',
  );
});

it('an existing file system loses orphan_file before a mount, but never in a backup', async () => {
  formatAsEarlierReleases();
  assert.is(await damageOf(image), null);
  assert.ok(features().includes('orphan_file'));
  assert.is(await check(), null);
  assert.not.ok(features().includes('orphan_file'));
  assert.is(await damageOf(image), null);
  assert.match(run('debugfs', '-R', 'ls'), 'kept');
});

traced("making and checking an image doesn't look at the host's mounts, one of which may be stalled", async () => {
  const { PATH } = process.env;
  const wrappers = mkdtempSync(join(dir, 'traced-'));
  const log = join(wrappers, 'log');
  for (const name of ['mkfs.ext4', 'e2fsck']) {
    const wrapper = `#!/bin/sh\nPATH='${env.PATH}' exec strace -A -o ${log} -e trace=openat ${name} "$@"`;
    writeFileSync(join(wrappers, name), wrapper, { mode: 0o755 });
  }
  process.env.PATH = `${wrappers}:${PATH}`;
  try {
    await makeFilesystem(image, sizeBytes);
    assert.is(await damageOf(image), null);
  } finally {
    process.env.PATH = PATH;
  }
  assert.match(readFileSync(log, 'utf8'), image);
  assert.not.match(readFileSync(log, 'utf8'), /mounts|mtab/);
  run('debugfs', '-w', '-R', 'set_inode_field <2> links_count 9');
  assert.match(await damageOf(image), /^Inode 2 ref count is 9/);
});

/** Runs a check under strace. Returns the writes to the image, in batches that each end with a flush. */
async function recordCheck() {
  const { PATH } = process.env;
  const wrappers = mkdtempSync(join(dir, 'traced-'));
  const log = join(wrappers, 'log');
  const strace = `strace -A -o ${log} -P ${image} -xx -s 1000000 -e trace=lseek,write,pwrite64,fsync`;
  for (const program of ['e2fsck', 'debugfs'])
    writeFileSync(join(wrappers, program), `#!/bin/sh\nPATH='${env.PATH}' exec ${strace} ${program} "$@"`, {
      mode: 0o755,
    });
  process.env.PATH = `${wrappers}:${PATH}`;
  assert.is(await check().finally(() => (process.env.PATH = PATH)), null);
  const batches = [[]];
  let position = 0;
  for (const line of readFileSync(log, 'utf8').split('\n')) {
    const [, hex, offset = position] = /^p?write(?:64)?\(\d+, "(.*)", \d+(?:, (\d+))?\)/.exec(line) ?? [];
    if (line.startsWith('lseek')) position = Number(line.split('= ')[1]);
    if (line.startsWith('fsync') && batches.at(-1).length > 0) batches.push([]);
    if (hex !== undefined)
      batches.at(-1).push({ offset: Number(offset), data: Buffer.from(hex.replaceAll('\\x', ''), 'hex') });
  }
  return batches;
}

function withWrites(contents, writes) {
  const changed = Buffer.from(contents);
  for (const { offset, data } of writes) data.copy(changed, offset);
  return changed;
}

/** A kill leaves the first writes of a batch. A power cut may also lose one of them, or keep only one. */
function partsOf(batch) {
  const parts = batch.flatMap((write, index) => [batch.slice(0, index + 1), batch.toSpliced(index, 1), [write]]);
  return new Map(parts.map((part) => [part.map((write) => batch.indexOf(write)).join(), part]));
}

async function interruptAtEachWrite() {
  let flushed = readFileSync(image);
  const batches = await recordCheck();
  assert.ok(withWrites(flushed, batches.flat()).equals(readFileSync(image)), 'every write was recorded');
  for (const [index, batch] of batches.entries()) {
    for (const [name, writes] of partsOf(batch)) {
      const when = `after the writes [${name}] of batch ${index}`;
      writeFileSync(image, withWrites(flushed, writes));
      const superblock = run('dumpe2fs', '-h');
      // A node with older tools mounts it as it is, unless it is marked.
      if (!superblock.includes('with errors')) assert.is(await damageOf(image), null, `it is sound ${when}`);
      if (superblock.includes('orphan_file'))
        assert.match(run('debugfs', '-c', '-R', 'stat <12>'), 'Links: 1', `the orphan file exists ${when}`);
      assert.is(await check(), null, `it may be mounted ${when}`);
      assert.not.ok(features().includes('orphan_file'), `it is converted ${when}`);
      assert.is(await damageOf(image), null, `nothing is left to repair ${when}`);
      assert.is(run('debugfs', '-R', 'cat kept/file'), readFileSync(import.meta.filename, 'utf8'));
    }
    flushed = withWrites(flushed, batch);
  }
}

traced('a conversion may be interrupted at any write', async () => {
  formatAsEarlierReleases(`write ${import.meta.filename} kept/file`);
  await interruptAtEachWrite();
});

traced('a conversion that follows an interrupted one may be interrupted at any write too', async () => {
  formatAsEarlierReleases(`write ${import.meta.filename} kept/file`, 'ssv state 3', 'sif <12> size 0');
  await interruptAtEachWrite();
});

it("a failover doesn't wait for the conversion", async () => {
  formatAsEarlierReleases('feature needs_recovery');
  assert.is(await check(), null);
  assert.ok(features().includes('orphan_file'));
});

it('a file system that fails its check is not converted', async () => {
  formatAsEarlierReleases('unlink kept');
  assert.match(await check().catch(String), 'Unconnected directory');
  assert.ok(features().includes('orphan_file'));
});

it('an unknown feature is reported as an old tool, not as damage', async () => {
  formatAsEarlierReleases('feature FEATURE_C30');
  for (const checking of [() => check(true), () => damageOf(image)])
    assert.match(await checking().then(() => 'resolved', String), "this node's e2fsprogs is too old to check");
});

test.run();
