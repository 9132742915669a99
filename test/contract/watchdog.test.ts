// The real watchdog against real containers. Closing the port stands for the death of the peer.

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isAlive, sessionOf } from '../../runtime/host/proc.ts';
import { createWatchdog, watchdogDir } from '../../runtime/engines/watchdog.ts';
import { containerIdsIn, scanProcesses } from '../../runtime/engines/watchdog/processes.ts';
import { readHeartbeat, readRecord, writeRecord } from '../../runtime/engines/watchdog/records.ts';
import { needingContainerd } from '../containerd.ts';
import { needingDocker } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { withRuntime } from './runtime-client.ts';

const hourMs = 3_600_000,
  patienceMs = 60_000;
const command = ['sh', '-c', 'trap "" TERM; sleep 600 & wait'];

/** Guards one running container for an hour. */
function withGuardedPod(runtime, body) {
  return withRuntime(runtime, async (client) => {
    const owner = randomUUID(),
      dir = watchdogDir(client.dir, owner),
      replies = new EventEmitter();
    const port = createWatchdog({
      runtime,
      runtimeDir: client.dir,
      owner,
      nowMs: () => 0,
      deliver: ({ event }) => replies.emit('reply', event),
      frontRecords: (handle) => [join(client.dir, 'absent'), join(client.dir, handle)],
    });
    async function guard(order) {
      port.guard('op', { podUid: 'pod', deadlineMs: hourMs, renewed: true, sandboxes: [], containers: [], ...order });
      return (await once(replies, 'reply'))[0].problem;
    }
    const runs = (id) => scanProcesses()(id, readRecord(dir, 'pod').processDir).length > 0;
    const watchdog = () => readHeartbeat(dir).watchdog;
    try {
      const id = await client.start({ command });
      assert.is(await guard({ sandboxes: [client.sandbox], containers: [id] }), null);
      assert.ok(runs(id));
      await body({
        ...client,
        id,
        port,
        guard,
        runs,
        watchdog,
        record: () => readRecord(dir, 'pod'),
        expire: () => writeRecord(dir, { ...readRecord(dir, 'pod'), deadlineMs: 0 }),
        killed: () => until('the container to be killed', async () => !runs(id), patienceMs),
      });
    } finally {
      port.close();
      if (readHeartbeat(dir) !== null && isAlive(watchdog())) process.kill(-sessionOf(watchdog().pid), 'SIGKILL');
      rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
    }
  });
}

const isRoot = process.getuid() === 0;
if (!isRoot) console.log('SKIP the watchdog on Docker: it needs root');
const registers = {
  process: test,
  docker: isRoot ? await needingDocker(test) : test.skip,
  containerd: needingContainerd(test),
};

for (const [runtime, register] of Object.entries(registers)) {
  register(`${runtime}: after kill -9 of peer and watchdog, the pod still dies and a late start fails`, () =>
    withGuardedPod(runtime, async ({ id, create, call, port, guard, runs, watchdog, expire, killed }) => {
      assert.not(port.hasKilled(id));
      const late = await create({ command });
      assert.is(await guard({ containers: [late] }), null);
      port.close();
      process.kill(watchdog().pid, 'SIGKILL');
      expire();
      await killed();
      await until('the idle watchdog to exit', async () => !isAlive(watchdog()), patienceMs);
      await call({ call: 'start-container', id: late }).catch(() => {});
      assert.not(runs(late));
      assert.equal([port.hasKilled(id), port.hasKilled(late)], [true, false]);
    }),
  );
}

test('only a renewal moves a deadline, and only the expired pod is killed', () =>
  withGuardedPod('process', async ({ start, guard, runs, record }) => {
    const { deadlineMs, ids } = record(),
      other = await start({ command });
    await guard({ deadlineMs: 2 * hourMs, renewed: false });
    await guard({ deadlineMs: 0 });
    assert.is(record().deadlineMs, deadlineMs);
    await guard({ deadlineMs: 2 * hourMs });
    assert.ok(record().deadlineMs > deadlineMs + hourMs);
    await guard({ podUid: 'other', deadlineMs: 300, containers: [other] });
    await until('the other pod to be killed', async () => !runs(other), patienceMs);
    assert.ok(ids.some(runs));
  }));

test('the front of a volume dies with a pod that is killed, but not with one that has ended', () =>
  withGuardedPod('process', async ({ dir, guard, record, killed }) => {
    const fronts = ['used', 'left'].map((handle) => {
      const child = spawn('sleep', ['600']),
        start = readFileSync(`/proc/${child.pid}/stat`, 'utf8').split(' ')[21];
      writeFileSync(join(dir, handle), JSON.stringify({ pid: child.pid, start }));
      return { child, identity: { pid: child.pid, start } };
    });
    try {
      await guard({ podUid: 'ended', deadlineMs: 0, volumes: ['left'] });
      const { deadlineMs } = record();
      await guard({ deadlineMs: 0, renewed: false, volumes: ['unmounted', 'used'] });
      assert.ok(record().deadlineMs < deadlineMs, 'the lease of a restart can be shortened again');
      await killed();
      await until('the front to be killed', async () => !isAlive(fronts[0].identity), patienceMs);
      assert.ok(isAlive(fronts[1].identity));
    } finally {
      for (const { child } of fronts) child.kill();
    }
  }));

test('a stopped watchdog is replaced, and one that is asked to exit kills its pods first', () =>
  withGuardedPod('process', async ({ port, guard, watchdog, killed }) => {
    const stopped = watchdog();
    process.kill(stopped.pid, 'SIGSTOP');
    const problem = await guard({});
    process.kill(-sessionOf(stopped.pid), 'SIGKILL');
    assert.is(problem, null);
    port.close();
    process.kill(watchdog().pid, 'SIGTERM');
    await killed();
  }));

test('a sandbox whose processes are out of reach is refused', async () => {
  const { promise, resolve } = Promise.withResolvers();
  createWatchdog({
    runtime: 'docker',
    runtimeDir: '/nonexistent',
    owner: 'nobody',
    nowMs: () => 0,
    deliver: resolve,
  }).guard('op', { podUid: 'pod', deadlineMs: 0, renewed: true, sandboxes: ['0'.repeat(64)], containers: [] });
  assert.match((await promise).event.problem, 'must run as root');
});

test('container ids are found under each cgroup driver', () => {
  const id = 'ab'.repeat(32);
  for (const path of [
    `docker/${id}`,
    `system.slice/docker-${id}.scope`,
    `cri-containerd-${id}.scope`,
    `libpod-${id}/x`,
  ]) {
    assert.equal(containerIdsIn(`0::/${path}\n`), [id]);
  }
  assert.equal(containerIdsIn(`0::/machine.slice/libpod-conmon-${id}.scope\n`), []);
});

test('an unreadable pid file does not stop the search for processes', () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-watchdog-'));
  try {
    mkdirSync(join(dir, 'broken', 'pid'), { recursive: true });
    assert.equal(scanProcesses()('broken', dir), []);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
