// Each runtime keeps the event loop turning while a file system that it writes to is frozen, and catches up afterwards.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createPodLogs } from '../../runtime/engines/shared/pod-logs.ts';
import { needingDocker } from '../docker.ts';
import { withRuntime } from './runtime-client.ts';

async function withDisk(body) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-frozen-'));
  const disk = join(root, 'disk');
  mkdirSync(disk);
  execFileSync('mkfs.ext4', ['-q', `${disk}.img`, '64M']);
  execFileSync('mount', ['-o', 'loop', `${disk}.img`, disk]);
  try {
    await body(disk);
  } finally {
    execFileSync('umount', ['--lazy', disk]);
    rmSync(root, { recursive: true });
  }
}

/**
 * Another process holds the freeze, since no timer of a blocked one could end it. It thaws the disk after `seconds`, or
 * when one of its pings goes unanswered.
 */
async function whileFrozen(disk, seconds, begin) {
  const script = `fsfreeze --freeze "$0"; trap 'fsfreeze --unfreeze "$0"' EXIT
    for _ in $(seq ${seconds * 10}); do echo; read -t 15 || exit 99; sleep 0.1; done`;
  const freezer = spawn('bash', ['-ec', script, disk], { stdio: ['pipe', 'pipe', 'inherit'], detached: true });
  freezer.stdout.pipe(freezer.stdin).on('error', () => {});
  const begun = once(freezer.stdout, 'data').then(begin);
  begun.catch(() => {});
  const [code] = await once(freezer, 'exit');
  assert.ok(code === 0 || code === 99, 'fsfreeze failed');
  await Promise.allSettled([begun]);
  assert.is(code, 0, 'the event loop was blocked');
  return begun;
}

const succeeds = (program, ...args) => spawnSync(program, args).status === 0;
const canFreeze = process.getuid() === 0 && succeeds('losetup', '--find');
const inDocker = await needingDocker(test);

for (const [kind, frozen, seconds = 3] of [
  ['docker', 'logs'],
  ['containerd', 'logs'],
  ['process', 'logs'],
  // Longer than a killed container is given to exit.
  ['process', 'logs and records', 9],
]) {
  const canRun = canFreeze && (kind !== 'containerd' || succeeds('containerd', '-v'));
  const register = kind === 'docker' ? inDocker : test;
  if (!canRun) console.log(`SKIP a frozen disk needs root, a loop device and the ${kind} runtime`);
  (canRun ? register : test.skip)(`${kind}: containers come and go while their ${frozen} are frozen`, () =>
    withDisk(async (disk) => {
      const dirs = { pods: join(disk, 'pods'), containers: join(disk, 'containers') };
      const warnings = [];
      const podLogs = createPodLogs(dirs, (line) => warnings.push(line));
      const command = ['sh', '-c', 'echo started; exec sleep 600'];

      async function check({ call, create, log, start }) {
        const removed = await start({ command });
        const stopped = await start({ command });
        const created = await create({ command });
        await log(stopped, { follow: true }, (text) => text === 'started\n');
        await podLogs.ready();
        rmSync(dirs.containers, { recursive: true });
        const [added, text] = await whileFrozen(disk, seconds, () =>
          Promise.all([
            start({ command }),
            log(stopped),
            call({ call: 'start-container', id: created }),
            call({ call: 'stop-container', id: stopped, graceMs: 0 }),
            call({ call: 'remove-container', id: removed }),
            call({ call: 'list' }),
          ]),
        );
        await call({ call: 'list' });
        await podLogs.ready();
        const linked = readdirSync(dirs.containers).map((name) => /(\w+)\.log$/.exec(name)[1]);
        assert.equal(linked.sort(), [added, stopped, created].sort());
        assert.equal([text, warnings], ['started\n', []]);
      }

      await withRuntime(kind, check, { podLogs, ...(frozen !== 'logs' && { dir: join(disk, 'runtime') }) });
      await podLogs.ready();
    }),
  );
}

(canFreeze ? test : test.skip)('process: exec works while the logs are frozen, and a followed log loses nothing', () =>
  withDisk(async (disk) => {
    const podLogs = createPodLogs({ pods: join(disk, 'pods'), containers: join(disk, 'containers') }, console.log);

    async function check({ dir, exec, log, port, start }) {
      const signal = join(dir, 'go');
      const script = `echo one; until [ -e ${signal} ]; do sleep 0.1; done; echo two`;
      const talker = await start({ command: ['sh', '-c', script] });
      const idler = await start({ command: ['sleep', '600'] });
      const opened = Promise.withResolvers();
      const text = log(talker, { follow: true }, (_, stream) => opened.resolve(stream));
      const stream = await opened.promise;
      const first = await whileFrozen(disk, 5, async () => {
        port.logCredit(stream, 1);
        return Promise.race([podLogs.ready().then(() => 'thawed'), exec(idler, `touch ${signal}; echo ran`)]);
      });
      assert.equal([first, await text], ['ran\n', 'one\ntwo\n']);
    }

    await withRuntime('process', check, { podLogs });
    await podLogs.ready();
  }),
);

test.run();
