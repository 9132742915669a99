// The port for volume tasks, with the real restic and file tools.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { statFields } from '../../runtime/host/proc.ts';
import { requireSoundPacks } from '../../runtime/storage/tasks/restic.ts';
import { engineProblem } from '../../runtime/storage/replicated/tools.ts';
import { createVolumeTasks } from '../../runtime/storage/tasks.ts';
import { foreignPath } from '../../runtime/storage/tasks/foreign-source.ts';
import { runChecked, script } from '../../runtime/storage/tasks/programs.ts';
import { saveSnapshot } from '../../runtime/storage/tasks/restic.ts';
import { until } from '../e2e/cluster.ts';
import { childrenOf, whilePaused } from '../../runtime/storage/tasks/pause.ts';
import { hasReliableChangeTimes } from '../../runtime/storage/tasks/mirror/change-times.ts';
import { createLocalSnapshot } from '../../runtime/storage/tasks/local-snapshot.ts';
import { createMeter } from '../../runtime/storage/tasks/meter.ts';
import { NoRoom } from '../../runtime/storage/room.ts';

const hasRestic = process.platform === 'linux' && spawnSync('restic', ['version']).status === 0;
if (!hasRestic) console.log('SKIP backups of claims: they need Linux and restic');
const needingRestic = hasRestic ? test : test.skip;

const listing = (dir) =>
  execFileSync('sh', ['-c', 'find . -printf "%p %y %m %U %G %l\\n" | sort; cat file'], { cwd: dir, encoding: 'utf8' });

async function withNode(body, pidsOf = (id) => [Number(id)]) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-tasks-')),
    replies = new EventEmitter(),
    volume = (name) => join(dir, 'volumes', name);
  for (const path of [join(dir, 'runtime'), join(volume('old'), 'private'), volume('new')])
    mkdirSync(path, { recursive: true });
  writeFileSync(join(volume('old'), 'file'), 'contents', { mode: 0o640 });
  writeFileSync(join(volume('new'), 'left-by-an-earlier-attempt'), '');
  symlinkSync('nowhere', join(volume('old'), 'link'));
  chmodSync(join(volume('old'), 'private'), 0o700);
  chmodSync(volume('old'), 0o2770);
  const port = createVolumeTasks({ dir, pidsOf, deliver: ({ event }) => replies.emit('reply', event) });
  async function call(request, session) {
    const keepAlive = setInterval(() => {}, 1_000);
    port.call('op', request, session);
    return (await once(replies, 'reply').finally(() => clearInterval(keepAlive)))[0];
  }
  try {
    await body({
      dir,
      volume,
      call,
      port,
      repository: { location: join(dir, 'repository'), password: 'secret', environment: {}, id: null },
    });
  } finally {
    port.end();
    await until(
      'the session to end',
      () => spawnSync('flock', ['-n', join(dir, 'runtime', 'volume-tasks.lock'), 'true']).status === 0,
      60_000,
    );
    rmSync(dir, { recursive: true, force: true });
  }
}

needingRestic('a snapshot is of one instant, and comes back with its modes and links', () =>
  withNode(async ({ volume, call, port, repository }) => {
    const loop = 'n=0; while :; do n=$((n + 1)); echo $n >>first; echo $n >>second; done';
    const writer = spawn('sh', ['-c', loop], { cwd: volume('old') }),
      lines = (name, file) => readFileSync(join(volume(name), file), 'utf8').split('\n').length;
    try {
      await until('the writer', () => existsSync(join(volume('old'), 'second')), 60_000);
      const source = { kind: 'local', handle: 'old', containers: [String(writer.pid)], pauseMsMax: 60_000 };
      assert.equal(await call({ call: 'capture', repository, source }), { ok: true });
      const resumedAt = lines('old', 'first');
      await until('the writer to go on', () => lines('old', 'first') > resumedAt, 60_000);
    } finally {
      writer.kill('SIGKILL');
    }
    const {
      saved: { snapshot, repositoryId: id, consistency },
    } = await call({ call: 'upload', claim: 'default/data' });
    port.end();
    assert.is(consistency, 'point-in-time');
    assert.equal(
      await call({ call: 'restore', repository: { ...repository, id }, snapshot, target: { handle: 'new' } }),
      { ok: true },
    );
    assert.is(listing(volume('new')), listing(volume('old')));
    assert.ok([0, 1].includes(lines('new', 'first') - lines('new', 'second')));
    assert.not.ok(existsSync(volume('shoal-snapshot')));
  }),
);

needingRestic('a snapshot and a move have what changed after their precopy', () =>
  withNode(async ({ volume, call, repository }) => {
    const sh = (text) => execFileSync('sh', ['-ec', text], { cwd: volume('old') });
    const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 60_000 };
    sh('head -c 9000000 /dev/urandom >large');
    for (const [path, last] of [
      [undefined, { call: 'capture', repository, source }],
      [volume('new'), { call: 'copy', handle: 'old', path: volume('new') }],
    ]) {
      const copy = path ?? volume('shoal-snapshot/old/data');
      const born = () => statSync(join(copy, 'large'), { throwIfNoEntry: false })?.ctimeMs;
      assert.equal(await call({ call: 'precopy', handle: 'old', path }), { ok: true });
      const early = born();
      sh('echo later >>file');
      assert.equal(await call(last), { ok: true });
      assert.is(listing(copy), listing(volume('old')));
      if (hasReliableChangeTimes(copy)) assert.is(born(), early, 'the large file was copied again');
    }
    const { room } = (await call({ call: 'upload', claim: 'default/data' })).saved;
    assert.ok(room.neededBytes > 9e6 && room.spareBytes > room.neededBytes);
  }),
);

needingRestic('a snapshot whose room another takes for a while does without a copy', () =>
  withNode(async ({ dir, volume }) => {
    if (!hasReliableChangeTimes(dir)) return;
    writeFileSync(volume('old/large'), Buffer.alloc(9e6, 1));
    const meter = {
      ...createMeter(),
      reach() {
        throw new NoRoom('the disk was filling up');
      },
    };
    const { signal } = new AbortController();
    const snapshot = createLocalSnapshot({ from: volume('old'), to: volume('copy'), floorBytes: 0, meter, signal });
    const room = await snapshot.prepare();
    assert.ok(room.spareBytes <= room.neededBytes);
    assert.equal(await snapshot.prepare(), room);
    assert.not.ok(snapshot.hasRoom());
    assert.equal(readdirSync(volume('copy')), []);
  }),
);

needingRestic('a pause stops the processes that a container has by then, and no former one', async () => {
  const [former, later] = [0, 1].map(() => spawn('sh', ['-c', 'trap "exit 7" CONT; echo; read line; exit 0']));
  const exits = Promise.all([former, later].map(async (each) => (await once(each, 'exit'))[0]));
  await Promise.all([former, later].map(({ stdout }) => once(stdout, 'data')));
  let member = former;
  await withNode(
    async ({ call, repository }) => {
      const source = { kind: 'local', handle: 'old', containers: ['app'], pauseMsMax: 60_000 };
      const capturing = call({ call: 'capture', repository, source });
      member = later;
      assert.equal(await capturing, { ok: true });
    },
    () => [member.pid],
  ).finally(() => [former, later].forEach(({ stdin }) => stdin.end()));
  assert.equal(await exits, [0, 7]);
});

needingRestic('a pause ends at its limit, although its work goes on', async () => {
  const sleeper = spawn('sleep', ['600']);
  const isStopped = () => readFileSync(`/proc/${sleeper.pid}/stat`, 'utf8').includes(') T ');
  const limit = new AbortController();
  const seen = [];
  const pausing = whilePaused([sleeper.pid], limit.signal, async () => {
    seen.push(isStopped());
    limit.abort(new Error('too long'));
    seen.push(isStopped());
  });
  assert.match(await pausing.catch(String).finally(() => sleeper.kill('SIGKILL')), 'too long');
  assert.equal(seen, [true, false]);
});

needingRestic('a process is paused although it is just starting a program with vfork', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-vfork-'));
  const gate = join(dir, 'gate');
  execFileSync('mkfifo', [gate]);
  const program = `import os, sys
print('starting', flush=True)
os.posix_spawnp('sleep', ['sleep', '600'], os.environ, file_actions=[(os.POSIX_SPAWN_OPEN, 0, sys.argv[1], os.O_RDONLY, 0)])
os.wait()`;
  const parent = spawn('python3', ['-c', program, gate], { detached: true });
  let descriptor;
  try {
    await once(parent.stdout, 'data');
    const child = await until('the child', () => childrenOf(new Set([parent.pid]))[0]);
    const pids = [parent.pid, child];
    let states;
    const pausing = whilePaused(pids, AbortSignal.timeout(60_000), async () => {
      states = pids.map((pid) => statFields(readFileSync(`/proc/${pid}/stat`, 'utf8'))[0]);
    });
    await setImmediate();
    descriptor = openSync(gate, 'r+');
    await pausing;
    assert.equal(states, ['T', 'T']);
  } finally {
    process.kill(-parent.pid, 'SIGKILL');
    if (descriptor !== undefined) closeSync(descriptor);
    rmSync(dir, { recursive: true });
  }
});

needingRestic('a path that another node has used is never made into a second repository', () =>
  withNode(async ({ call, repository }) => {
    const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 0 };
    assert.match(
      (await call({ call: 'capture', repository: { ...repository, id: 'f00' }, source })).message,
      'same shared directory',
    );
    assert.not.ok(existsSync(repository.location));
  }),
);

needingRestic('a copy replaces what the target held, and missing data is not copied as empty', () =>
  withNode(async ({ volume, call }) => {
    assert.match((await call({ call: 'copy', handle: 'absent', path: volume('new') })).message, 'data is missing');
    assert.equal(await call({ call: 'copy', handle: 'old', path: volume('new') }), { ok: true });
    assert.is(listing(volume('new')), listing(volume('old')));
  }),
);

(process.platform === 'linux' ? test : test.skip)(
  'a copy keeps holes, hard links, pipes, times and extended attributes, whichever cp the host has',
  async () => {
    const python = (cwd, code) => execFileSync('python3', ['-c', `import os; ${code}`], { cwd, encoding: 'utf8' });
    const details = (cwd) =>
      python(
        cwd,
        "s = os.stat('odd'); print(s.st_nlink, s.st_mtime_ns, s.st_blocks < 1000, os.getxattr('odd', 'user.note'))",
      );
    const { PATH } = process.env;
    for (const hasOtherCp of [false, true]) {
      await withNode(async ({ dir, volume, call }) => {
        const make = 'truncate -s 8M odd; echo end >>odd; ln odd twin; chmod 4755 odd; mkfifo pipe';
        execFileSync('sh', ['-ec', make], { cwd: volume('old') });
        python(volume('old'), "os.setxattr('odd', 'user.note', b'kept')");
        if (hasOtherCp) writeFileSync(join(dir, 'cp'), '#!/bin/sh\nexit 1', { mode: 0o755 });
        process.env.PATH = `${dir}:${PATH}`;
        assert.equal(await call({ call: 'copy', handle: 'old', path: volume('new') }), { ok: true });
        for (const look of [listing, details]) assert.is(look(volume('new')), look(volume('old')));
      }).finally(() => (process.env.PATH = PATH));
    }
  },
);

needingRestic("a session's snapshot is unaffected when a second session takes a snapshot and ends", () =>
  withNode(async ({ volume, call, port, repository }) => {
    const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 2_000 };
    await call({ call: 'capture', repository, source });
    writeFileSync(join(volume('old'), 'file'), 'later');
    try {
      assert.equal(await call({ call: 'capture', repository, source }, 1), { ok: true });
      assert.is(readFileSync(volume('shoal-snapshot-1/old/data/file'), 'utf8'), 'later');
    } finally {
      port.end(1);
    }
    await until('the end of the second session', () => !existsSync(volume('shoal-snapshot-1')), 60_000);
    assert.is(readFileSync(volume('shoal-snapshot/old/data/file'), 'utf8'), 'contents');
  }),
);

needingRestic('a backup sends again what the repository has lost', () =>
  withNode(async ({ volume, call, repository }) => {
    const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 0 };
    async function backUp() {
      assert.equal(await call({ call: 'capture', repository, source }), { ok: true, isLive: true });
      return (await call({ call: 'upload', claim: 'default/data' })).saved.snapshot;
    }
    await backUp();
    await requireSoundPacks(repository);
    const damage = 'f=$(ls -S data/*/* | head -n 1); chmod u+w $f; printf damage 1<>$f; printf %.16s $f';
    const pack = execFileSync('sh', ['-ec', damage], { cwd: repository.location, encoding: 'utf8' });
    assert.match(await requireSoundPacks(repository).then(String, String), `Move ${pack}* out`);
    execFileSync('find', [join(repository.location, 'data'), '-type', 'f', '-delete']);
    assert.ok((await call({ call: 'check', repository, repairs: true, blobs: [], tags: [] })).ok);
    const snapshot = await backUp();
    assert.equal(await call({ call: 'restore', repository, snapshot, target: { handle: 'new' } }), { ok: true });
    assert.is(listing(volume('new')), listing(volume('old')));
  }),
);

needingRestic('an empty claim comes back with its owner and mode', () =>
  withNode(async ({ volume, call, repository }) => {
    const inside = (name, text) => execFileSync('sh', ['-ec', text], { cwd: volume(name), encoding: 'utf8' });
    inside('old', 'chmod -R u+w .; find . -mindepth 1 -delete; [ $(id -u) != 0 ] || chown 999:998 .; chmod 2750 .');
    await call({
      call: 'capture',
      repository,
      source: { kind: 'local', handle: 'old', containers: [], pauseMsMax: 0 },
    });
    const { snapshot, empty } = (await call({ call: 'upload', claim: 'default/data' })).saved;
    assert.is(snapshot, null);
    assert.equal(await call({ call: 'restore', repository, snapshot: empty, target: { handle: 'new' } }), { ok: true });
    assert.is(...['new', 'old'].map((name) => inside(name, 'stat -c "%u %g %a" .; ls -A')));
  }),
);

const asRoot = hasRestic && engineProblem() === null ? test : test.skip;

asRoot('a sparse file comes back into a volume that is smaller than its length', () =>
  withNode(async ({ dir, volume, call, port, repository }) => {
    const mount = join(dir, 'mount');
    const path = join(mount, 'data');
    execFileSync('sh', ['-ec', 'truncate -s 24M sparse; echo end >>sparse'], { cwd: volume('old') });
    await call({
      call: 'capture',
      repository,
      source: { kind: 'local', handle: 'old', containers: [], pauseMsMax: 0 },
    });
    const { snapshot, repositoryId: id } = (await call({ call: 'upload', claim: 'default/data' })).saved;
    port.end();
    mkdirSync(mount);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', mount]);
    try {
      mkdirSync(path);
      const reply = await call({ call: 'restore', repository: { ...repository, id }, snapshot, target: { path } });
      assert.equal(reply, { ok: true });
      assert.is(listing(path), listing(volume('old')));
      execFileSync('cmp', [join(path, 'sparse'), join(volume('old'), 'sparse')]);
    } finally {
      execFileSync('umount', ['--lazy', mount]);
    }
  }),
);

asRoot('a local claim that leaves no room for a copy is saved as of one instant', () =>
  withNode(async ({ dir, volume, call, repository }) => {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'tmpfs', join(dir, 'volumes')]);
    mkdirSync(volume('old'));
    execFileSync('sh', ['-ec', 'head -c 20000000 /dev/urandom >large; touch first second'], { cwd: volume('old') });
    const loop = 'while :; do echo >>first; echo >>second; sleep 0.01; done';
    const writer = spawn('sh', ['-c', loop], { cwd: volume('old') });
    try {
      const source = { kind: 'local', handle: 'old', containers: [String(writer.pid)], pauseMsMax: 60_000 };
      assert.equal(await call({ call: 'capture', repository, source, tags: ['default/data'] }), { ok: true });
      const { snapshot, consistency } = (await call({ call: 'upload', claim: 'default/data' })).saved;
      const path = join(dir, 'restored');
      mkdirSync(path);
      assert.equal(await call({ call: 'restore', repository, snapshot, target: { path } }), { ok: true });
      const size = (name) => readFileSync(join(path, name)).length;
      assert.is(consistency, 'point-in-time');
      assert.ok(size('first') > 0 && [0, 1].includes(size('first') - size('second')));
      execFileSync('cmp', [join(path, 'large'), join(volume('old'), 'large')]);
    } finally {
      writer.kill('SIGKILL');
      execFileSync('umount', ['--lazy', join(dir, 'volumes')]);
    }
  }),
);

asRoot("a local claim is saved although a hook's dump takes the room for its open database", () =>
  withNode(async ({ dir, volume, call, repository }) => {
    // The floor of this disk is 16 MiB.
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=44m', 'tmpfs', join(dir, 'volumes')]);
    mkdirSync(volume('old'));
    const write = (command) => execFileSync('sh', ['-ec', command], { cwd: volume('old') });
    write('yes | head -c 10000000 >db');
    try {
      assert.equal(await call({ call: 'precopy', handle: 'old', repository }), { ok: true });
      write('yes | head -c 7000000 >dump; echo >>db');
      const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 60_000 };
      assert.equal(await call({ call: 'stage', repository, source }), { ok: true, lacksRoom: true });
      assert.equal(await call({ call: 'capture', repository, source, tags: ['default/data'] }), { ok: true });
      assert.is((await call({ call: 'upload', claim: 'default/data' })).saved.snapshot.bytes, 17_000_001);
    } finally {
      execFileSync('umount', ['--lazy', join(dir, 'volumes')]);
    }
  }),
);

const isStopped = ({ pid }) => /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));

function withSleeper(body) {
  const sleeper = spawn('sleep', ['600']);
  const pause = { call: 'pause', containers: [String(sleeper.pid)], pauseMsMax: 600_000 };
  return withNode((node) => body({ ...node, sleeper, pause })).finally(() => sleeper.kill('SIGKILL'));
}

needingRestic('a pause lasts until it is ended or reaches its limit, and then does not count', () =>
  withSleeper(async ({ call, sleeper, pause }) => {
    assert.equal([await call(pause), isStopped(sleeper)], [{ ok: true }, true]);
    assert.equal([(await call({ call: 'resume' })).ok, isStopped(sleeper)], [true, false]);
    // A busy machine may reach the limit before the reply.
    const begun = await call({ ...pause, pauseMsMax: 300 });
    await until('the limit', () => !isStopped(sleeper), 60_000);
    assert.is((begun.ok ? await call({ call: 'resume' }) : begun).message, 'the pause reached its limit of 0.3s');
  }),
);

needingRestic('a peer that starts resumes what a killed session has left paused', () =>
  withSleeper(async ({ dir, sleeper, pause }) => {
    const program = join(import.meta.dirname, '../../runtime/storage/tasks/main.ts');
    const session = spawn(process.execPath, [program, dir, '1']);
    session.stdin.write(`${JSON.stringify({ call: pause, pids: [[sleeper.pid]] })}\n`);
    await once(session.stdout, 'data');
    session.kill('SIGKILL');
    await once(session, 'exit');
    assert.ok(isStopped(sleeper));
    createVolumeTasks({ dir, pidsOf: () => [], deliver() {} });
    await until('the next session', () => !existsSync(join(dir, 'volumes/shoal-snapshot-1')), 60_000);
    assert.not.ok(isStopped(sleeper));
  }),
);

needingRestic('the main session begins once the ended sessions have deleted their copies', () =>
  withNode(async ({ dir, volume, call, port }) => {
    const precopy = { call: 'precopy', handle: 'old' };
    assert.ok((await call(precopy, 1)).ok);
    const isFlock = (child) => readFileSync(`/proc/${child}/cmdline`, 'utf8').includes(join(dir, 'runtime'));
    const [pid] = childrenOf(new Set(childrenOf(new Set([process.pid])).filter(isFlock)));
    process.kill(pid, 'SIGSTOP');
    port.end(1);
    setTimeout(() => process.kill(pid, 'SIGCONT'), 2_000);
    assert.ok((await call(precopy)).ok);
    assert.not.ok(existsSync(volume('shoal-snapshot-1')));
  }),
);

needingRestic('a capture tells whether its pause is still to come', () =>
  withSleeper(async ({ call, port, repository, pause: { containers } }) => {
    const source = { kind: 'local', handle: 'old', containers, pauseMsMax: 60_000 };
    const capturing = call({ call: 'capture', repository, source });
    assert.ok(port.isBeforePause(0));
    const answersInPause = new Set();
    const timer = setInterval(() => isStopped({ pid: containers[0] }) && answersInPause.add(port.isBeforePause(0)), 1);
    assert.ok((await capturing.finally(() => clearInterval(timer))).ok);
    assert.not.ok(answersInPause.has(true) || port.isBeforePause(0));
  }),
);

needingRestic('a staged snapshot has its instant, unless a capture in turn takes its place', () =>
  withNode(async ({ volume, call, repository }) => {
    const write = (command) => execFileSync('sh', ['-ec', command], { cwd: volume('old') });
    const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 60_000 };
    const copy = volume('shoal-snapshot/old/data');
    for (const bytes of [1, 9_000_000]) {
      write(`head -c ${bytes} /dev/zero >large`);
      for (const last of [{ call: 'finish-snapshot' }, { call: 'capture', repository, source }]) {
        assert.equal(await call({ call: 'stage', repository, source }), { ok: true });
        write('echo before >>file; touch passing');
        const before = listing(volume('old'));
        assert.equal(await call({ call: 'capture', repository, source, isStaged: true }), {
          ok: true,
          isCopying: true,
        });
        const copiedAtMs = statSync(join(copy, 'large')).ctimeMs;
        write('echo after >>file; rm passing');
        assert.equal(await call(last), { ok: true });
        if (bytes > 1 && hasReliableChangeTimes(copy))
          assert.is(statSync(join(copy, 'large')).ctimeMs, copiedAtMs, 'the large file was copied again');
        assert.is(listing(copy), last.call === 'capture' ? listing(volume('old')) : before);
      }
    }
  }),
);

asRoot('a local claim is saved although the disk lacks the inodes for a copy', () =>
  withNode(async ({ dir, volume, call, repository }) => {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m,nr_inodes=200', 'tmpfs', join(dir, 'volumes')]);
    try {
      mkdirSync(volume('old'));
      for (let number = 0; number < 120; number += 1) writeFileSync(volume(`old/${number}`), 'mail');
      const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 60_000 };
      assert.equal(await call({ call: 'capture', repository, source, tags: ['default/data'] }), { ok: true });
      const { snapshot, room } = (await call({ call: 'upload', claim: 'default/data' })).saved;
      assert.is(snapshot.bytes, 480);
      assert.ok(room.lacksInodes);
    } finally {
      execFileSync('umount', ['--lazy', join(dir, 'volumes')]);
    }
  }),
);

asRoot("a restore and a repository leave the node's disk its floor", () =>
  withNode(async ({ dir, volume, call, repository }) => {
    const write = (command) => execFileSync('sh', ['-ec', command], { cwd: volume('old') });
    const source = { kind: 'local', handle: 'old', containers: [], pauseMsMax: 0 };
    async function save(destination) {
      await call({ call: 'capture', repository: destination, source });
      return call({ call: 'upload', claim: 'default/data' });
    }
    const restore = (snapshot, more) =>
      call({ call: 'restore', repository, snapshot, target: { handle: 'new' }, ...more });
    // The floor of this disk is 16 MiB.
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=40m', 'tmpfs', join(dir, 'volumes')]);
    try {
      for (const name of ['old', 'new']) mkdirSync(volume(name));
      write('yes | head -c 14000000 >large');
      const { diskBytes, ...released } = (await save(repository)).saved.snapshot;
      const refusal = await restore({ ...released, diskBytes });
      assert.match(refusal.message, /^the restore needs 14 ?Mi.* must stay free for the running applications$/);
      assert.ok(refusal.lacksRoom);
      // The size of a snapshot of 0.7.0 may be mostly holes, so it is tried once.
      assert.match((await restore(released)).message, 'the restore was stopped');
      assert.equal(readdirSync(volume('new')), []);
      assert.match((await restore(released, { lackedRoom: true })).message, 'the restore needs');

      write('head -c 14000000 /dev/urandom >large');
      const local = await save({ ...repository, location: volume('repository') });
      assert.match(local.message, "shares the node's disk, was stopped");
    } finally {
      execFileSync('umount', ['--lazy', join(dir, 'volumes')]);
    }
  }),
);

test('an NFS or CSI volume is read only where its pod has it mounted', () => {
  const source = { pod: 'uid', names: ['pv', 'data'] };
  const table = (point) => `x /k/pods/other/volumes/kubernetes.io~nfs/pv nfs rw 0 0\nx ${point} nfs rw 0 0\n`;
  for (const point of [
    '/k/pods/uid/volumes/kubernetes.io~nfs/pv',
    '/k/pods/uid/volumes/kubernetes.io~csi/pv/mount',
    '/d/pods/uid/volumes/data',
  ])
    assert.is(foreignPath(source, table(point)), point);
  assert.throws(() => foreignPath(source, table('/k/pods/uid/volumes/kubernetes.io~projected/pv')), /not mounted/);
});

test('a program that hangs is interrupted, and its complaints are reported', async () => {
  const hanging = runChecked(script('echo retrying >&2; exec sleep 600'), { timeoutMs: 2_000 });
  assert.match(await hanging.catch(({ message }) => message), /^no answer within 2s\. retrying/);
});

(engineProblem() === null ? test : test.skip)('the backup of an image keeps no other volume mounted', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-tasks-')),
    { PATH } = process.env,
    other = join(dir, 'other');
  const sh = (script) =>
    execFileSync('sh', ['-ec', script], { cwd: '/', env: { PATH: `${PATH}:/usr/sbin:/sbin`, dir } });
  sh('mount -t tmpfs tmpfs "$dir"; mount --make-shared "$dir"');
  try {
    sh(`cd "$dir"; mkdir -p files/data mount other; touch files/data/file
      mkfs.ext4 -q -d files image 8M; mount -t tmpfs tmpfs other`);
    // In place of a long upload, during which the host unmounts the other volume.
    writeFileSync(
      join(dir, 'restic'),
      `#!/bin/sh -e
      nsenter --mount=/proc/${process.pid}/ns/mnt umount ${other}
      cat /proc/self/mounts >${dir}/seen
      echo '{"snapshot_id":"f00","total_bytes_processed":0}'`,
      { mode: 0o755 },
    );
    process.env.PATH = `${dir}:${PATH}`;
    await saveSnapshot(
      { location: '/nowhere', password: 'secret', environment: {}, id: null },
      { directory: join(dir, 'mount', 'data'), image: join(dir, 'image') },
      'claim',
      new AbortController().signal,
    );
    const seen = readFileSync(join(dir, 'seen'), 'utf8');
    assert.equal([seen.includes(join(dir, 'mount')), seen.includes(other)], [true, false]);
    assert.not.ok(existsSync(join(dir, 'mount', 'data')), 'its own mount is not on the host');
  } finally {
    process.env.PATH = PATH;
    sh('umount --lazy "$dir"; rmdir "$dir"');
  }
});

test.run();
