// Copying in passes, on the real file system. SHOAL_MIRROR_SEEDS runs more seeds, and TMPDIR picks the file system.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { startMirror } from '../../runtime/storage/tasks/mirror.ts';
import { copyBatch } from '../../runtime/storage/tasks/mirror/batch.ts';
import { hasReliableChangeTimes } from '../../runtime/storage/tasks/mirror/change-times.ts';
import { TreeChanged } from '../../runtime/storage/tasks/mirror/still-tree.ts';
import { whilePaused } from '../../runtime/storage/tasks/pause.ts';

const canRun = process.platform === 'linux' && hasReliableChangeTimes(tmpdir());
if (!canRun) console.log('SKIP copying in passes: it needs ext4, XFS or Btrfs');
const onDisk = canRun ? test : test.skip;

const { signal } = new AbortController();
const changer = join(import.meta.dirname, 'tree-changes.py');
const describe = (root) =>
  execFileSync('python3', [changer, 'describe', root], { encoding: 'utf8', maxBuffer: 2 ** 24 });

async function withTree(body) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-mirror-'));
  const from = join(dir, 'from');
  const to = join(dir, 'to');
  const { PATH } = process.env;
  for (const path of [from, to]) mkdirSync(path);
  process.env.PATH = `${dir}:${PATH}`;
  try {
    await body({
      from,
      to,
      sh: (text) => execFileSync('sh', ['-ec', text], { cwd: from }),
      replace: (program, text) => writeFileSync(join(dir, program), `#!/bin/sh\n${text}`, { mode: 0o755 }),
      /** `begin` is called between a pass's listing and its copying. */
      start: ({ verifies = true, begin = () => {} } = {}) =>
        startMirror({ from, to, verifies, meter: { begin, reach() {} } }, signal),
      async complete(mirror) {
        await mirror.finish(signal);
        await mirror.seal(signal);
        assert.fixture(describe(to), describe(from));
        assert.not.ok(existsSync(`${to}.passes`));
      },
    });
  } finally {
    process.env.PATH = PATH;
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Those of the folders that something opens during `work`. */
async function openedBy(work, folders) {
  const code = `import ctypes, os, struct, sys
libc = ctypes.CDLL(None); events = libc.inotify_init1(os.O_NONBLOCK); IN_OPEN = 0x20
folders = {libc.inotify_add_watch(events, path.encode(), IN_OPEN): path for path in sys.argv[1:]}
print(flush=True); input(); data = os.read(events, 1 << 16); opened = set()
while data:
    watch, _, _, length = struct.unpack_from('iIII', data); data = data[16 + length:]
    if length == 0: opened.add(folders[watch])
print(*sorted(opened), sep='\\n')`;
  const watcher = spawn('python3', ['-c', code, ...folders], { stdio: ['pipe', 'pipe', 2] });
  const lines = createInterface(watcher.stdout)[Symbol.asyncIterator]();
  await lines.next();
  await work().finally(() => watcher.stdin.end('\n'));
  return Array.fromAsync(lines);
}

for (let seed = 1; seed <= Number(process.env.SHOAL_MIRROR_SEEDS ?? 4); seed += 1) {
  onDisk(`the copy equals the tree at the pause, whatever changed during the passes (seed ${seed})`, () =>
    withTree(async ({ from, to, start, replace }) => {
      if (seed % 3 === 0) replace('cp', 'exit 1');
      const writer = spawn('python3', [changer, 'change', from, String(seed)], { stdio: ['ignore', 'pipe', 2] });
      const exited = once(writer, 'exit');
      try {
        await once(writer.stdout, 'data');
        const mirror = await start({ verifies: seed % 2 === 0 });
        await mirror.catchUp(signal);
        let expected;
        await whilePaused([writer.pid], signal, async () => {
          await mirror.finish(signal);
          expected = describe(from);
        });
        await mirror.seal(signal);
        assert.fixture(describe(to), expected);
      } finally {
        writer.kill('SIGKILL');
      }
      assert.equal(await exited, [null, 'SIGKILL']);
    }),
  );
}

onDisk('the pause copies only the files that have changed, or may be in the middle of a write', () =>
  withTree(async ({ from, sh, start, complete }) => {
    sh('head -c 5000 /dev/urandom >idle; head -c 300 idle >open; head -c 20 idle >changed; mkdir a; ln idle a/twin');
    const descriptor = openSync(join(from, 'open'), 'r+');
    const totals = {};
    const mirror = await start({ begin: (step, bytes) => (totals[step] ??= bytes) });
    closeSync(descriptor);
    sh('echo >>changed; mv a b');
    await complete(mirror);
    assert.equal(totals, { precopying: 5020, copying: 321 });
  }),
);

onDisk('a folder that vanishes during the last pass costs none of the earlier copies', () =>
  withTree(async ({ sh, start, complete }) => {
    sh('head -c 5000 /dev/urandom >idle');
    let copiedBytes = 0;
    function begin(step, bytes) {
      copiedBytes += bytes;
      if (step === 'copying') sh('rm -rf upload');
    }
    const mirror = await start({ begin });
    sh('mkdir upload');
    assert.instance(await mirror.finish(signal).catch((error) => error), TreeChanged);
    await complete(mirror);
    assert.is(copiedBytes, 5000);
  }),
);

onDisk('the pause opens no small folder that is unchanged, and still sees each change in one', () =>
  withTree(async ({ from, sh, start, complete }) => {
    sh(`mkdir -p -- idle edited added removed moved/inner swapped other '-x *' large
      for folder in idle edited removed moved/inner swapped other '-x *'; do echo "$folder" >"./$folder/a b"; done
      ln -s /nowhere idle/link; mkfifo idle/pipe; for n in $(seq 20); do echo $n >large/$n; done`);
    const mirror = await start();
    await mirror.catchUp(signal);
    sh(`echo >>'edited/a b'; echo >added/new; rm removed/*; echo >>large/3
      mv moved away; ln -s away moved; mv swapped old; mv other swapped`);
    const opened = await openedBy(() => mirror.finish(signal), [join(from, 'idle'), join(from, 'added')]);
    // Btrfs doesn't count subdirectories.
    if (statSync(from).nlink > 2) assert.equal(opened, [join(from, 'added')]);
    await complete(mirror);
  }),
);

onDisk('a listing that find could not complete says nothing about what a folder holds', () =>
  withTree(async ({ sh, start, replace, complete }) => {
    sh('mkdir folder; echo 1 >folder/file');
    const mirror = await start({ verifies: false });
    replace('find', `root=$1; shift; PATH=\${PATH#*:} find "$root" -name file -o "$@"; exit 1`);
    await mirror.catchUp(signal);
    replace('find', 'PATH=${PATH#*:} exec find "$@"');
    await complete(mirror);
  }),
);

onDisk('a tree that takes several batches, and several reads of its listing, is copied whole', () =>
  withTree(async ({ sh, start, complete }) => {
    const long = 'n'.repeat(250);
    sh(`mkdir -p ${long}/${long}; cd ${long}/${long}; for n in $(seq 1100); do echo $n >$n; done`);
    await complete(await start());
  }),
);

onDisk('a second write to a mapped page is noticed', () =>
  withTree(async ({ from, sh, start, complete }) => {
    sh('echo 0 >mapped');
    const code = `import mmap, os
page = mmap.mmap(os.open('mapped', os.O_RDWR), 1); os.closerange(3, 9)
page[0] = 1; print(flush=True); input(); page[0] = 2`;
    const writer = spawn('python3', ['-c', code], { cwd: from });
    await once(writer.stdout, 'data');
    const mirror = await start().finally(() => writer.stdin.end('\n'));
    assert.equal(await once(writer, 'exit'), [0, null]);
    await complete(mirror);
  }),
);

onDisk('a path that leads elsewhere only while it is copied brings no other file into the copy', () =>
  withTree(async ({ sh, start, complete, replace, from }) => {
    sh('mkdir a ../outside; echo ours >a/file; echo else >../outside/file; touch other');
    replace('cp', `/bin/cp "$@"; cd ${from}; [ "$1" = --version ] || [ ! -L a ] || { rm a; mv away a; }`);
    const swaps = ['mv a away; ln -s ../outside a'];
    await complete(await start({ verifies: false, begin: () => sh(swaps.pop() ?? ':') }));
  }),
);

onDisk('a copy that differs from its original fails the passes', () =>
  withTree(async ({ to, sh, start, replace }) => {
    sh('echo good >file');
    replace('cp', `/bin/cp "$@"; [ "$1" = --version ] || for f in ${to}.passes/[0-9]*; do echo evil >$f; done`);
    assert.match(await start().then(String, String), 'Contents differ');
  }),
);

onDisk('a write during the pause fails the copy', () =>
  withTree(async ({ sh, start }) => {
    const mirror = await start({ begin: (step) => step === 'copying' && sh('echo 2 >new; mv new file') });
    sh('echo 1 >file');
    assert.match(await mirror.finish(signal).then(String, String), '"./file" changed although');
  }),
);

onDisk('a second pause keeps the passes, but copies again what the first one copied', () =>
  withTree(async ({ sh, start, complete }) => {
    sh('head -c 5000 /dev/urandom >idle');
    const paused = [];
    const mirror = await start({ begin: (step, bytes) => step === 'copying' && paused.push(bytes) });
    sh('echo 1 >late');
    await mirror.finish(signal);
    await complete(mirror);
    assert.equal(paused, [2, 2]);
  }),
);

onDisk('a copy that has lost a file since its pass is not sealed', () =>
  withTree(async ({ to, sh, start, complete }) => {
    sh('echo 1 >file');
    const mirror = await start();
    rmSync(join(to, 'file'));
    assert.match(await complete(mirror).then(String, String), 'is missing or incomplete');
  }),
);

onDisk('a verified copy that has lost a file fails before the pause', () =>
  withTree(async ({ to, sh, start }) => {
    sh('echo 1 >file; mkdir folder; ln -s file link');
    const mirror = await start();
    rmSync(join(to, 'file'));
    assert.match(await mirror.catchUp(signal).then(String, String), 'is missing or incomplete');
  }),
);

onDisk('a file that was listed in the middle of a write is left for the next pass', () =>
  withTree(async ({ from, to, sh }) => {
    sh('printf 1234 >file');
    const { dev, ino, ctimeNs } = statSync(join(from, 'file'), { bigint: true });
    const file = { path: './file', device: `${dev}`, inode: `${ino}`, changedAtNs: ctimeNs };
    const copy = (bytes) => copyBatch({ from, to, work: to, verifies: true }, [{ ...file, bytes }], signal);
    assert.equal([(await copy(2)).length, (await copy(4)).length], [0, 1]);
  }),
);

const setAttribute = (name, value, path) => `python3 -c "import os; os.setxattr('${path}', '${name}', ${value})"`;

onDisk('the pause reads only the directories that have changed', () =>
  withTree(async ({ to, sh, start, complete }) => {
    // The lengths of these names cross the point at which a record's length needs another digit.
    sh(
      `for n in $(seq 84 94); do mkdir $(printf %0\${n}d 0); done; mkdir -m 701 idle changed "$(printf 'odd\\377\\n=')"`,
    );
    sh(`ln -s nowhere idle/link; ${setAttribute('user.a', 'bytes(range(256))', 'idle')}`);
    sh(setAttribute('user.old', "b'1'", 'changed'));
    const mirror = await start();
    sh(`python3 -c "import os; os.removexattr('changed', 'user.old')"`);
    await mirror.finish(signal);
    assert.is(sh(`tar -tf ${to}.passes/skeleton.tar | sort`).toString(), './changed/\n./idle/link\n');
    await complete({ ...mirror, finish() {} });
  }),
);

onDisk('empty files keep their attributes without GNU cp', () =>
  withTree(async ({ sh, start, complete, replace }) => {
    replace('cp', 'exit 1');
    sh(`mkdir a; touch a/early; ln a/early twin; ${setAttribute('user.a', "b'1'", 'twin')}`);
    const mirror = await start();
    sh(`touch late; ${setAttribute('user.b', "b'2'", 'late')}`);
    await complete(mirror);
  }),
);

onDisk('a verified copy fails if an attribute does not fit, but not if it belongs to one file system', () =>
  withTree(async ({ sh, start, replace }) => {
    const warnOf = (text) => replace('cp', `/bin/cp "$@"; [ "$1" = --version ] || echo "cp: ${text}" >&2`);
    sh('echo 1 >file');
    warnOf("setting attribute 'user.stream' for '3': No space left on device");
    assert.match(await start().then(String, String), 'no room for the extended attribute "user.stream"');
    warnOf("setting attributes for '3': Operation not supported");
    assert.ok(await start());
  }),
);

onDisk('a sparse file is compared in its data and in its holes', () =>
  withTree(async ({ to, sh, start, complete, replace }) => {
    sh('echo 1 >file; truncate -s 33333333 file; echo 2 >>file');
    await complete(await start());
    for (const offset of [0, 20_000_000]) {
      const damage = `echo x | dd of=$f bs=1 seek=${offset} conv=notrunc status=none; touch -r ${to}/../from/file $f`;
      replace('cp', `/bin/cp "$@"; [ "$1" = --version ] || for f in ${to}.passes/[0-9]*; do ${damage}; done`);
      assert.match(await start().then(String, String), /Content mismatch|Contents differ/);
    }
  }),
);

onDisk('a sparse file is compared although a program has locked it', () =>
  withTree(async ({ from, sh, start, complete }) => {
    sh('echo 1 >file; truncate -s 33333333 file');
    const code =
      "import fcntl; file = open('file', 'r+'); fcntl.lockf(file, fcntl.LOCK_EX); print(flush=True); input()";
    const holder = spawn('python3', ['-c', code], { cwd: from });
    await once(holder.stdout, 'data');
    try {
      await complete(await start());
    } finally {
      holder.kill();
    }
  }),
);

onDisk('an open file is left for the pause although the clock has stepped ahead since its last write', () =>
  withTree(async ({ from, sh, start }) => {
    sh('echo 1 >open');
    const descriptor = openSync(join(from, 'open'), 'r+');
    const totals = [];
    const { now } = Date;
    Date.now = () => now() + 600_000;
    await start({ begin: (_, bytes) => totals.push(bytes) }).finally(() => (Date.now = now));
    closeSync(descriptor);
    assert.is(Math.max(...totals), 0);
  }),
);

onDisk('a tree on tmpfs gets no passes', () =>
  withTree(async ({ to }) => {
    const from = mkdtempSync('/dev/shm/shoal-mirror-');
    writeFileSync(join(to, 'left'), '');
    assert.is(await startMirror({ from, to }, signal).finally(() => rmSync(from, { recursive: true })), null);
    assert.equal(readdirSync(to), []);
  }),
);

test.run();
