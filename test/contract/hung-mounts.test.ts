// The process runtime with a file system that never answers: a FUSE mount without a server.
// It runs in a mount namespace of its own, so that nothing else on the host can wait for that mount.

import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'uvu';
import * as assert from 'uvu/assert';
import { withRuntime } from './runtime-client.ts';

/** Returns what makes the directory respond again. */
function hang(path: string): () => void {
  const device = openSync('/dev/fuse', 'r+');
  execFileSync(
    'mount',
    ['-n', '-i', '-c', '-t', 'fuse', '-o', 'fd=3,rootmode=40000,user_id=0,group_id=0', 'hung', path],
    { stdio: ['ignore', 'ignore', 'inherit', device] },
  );
  return () => {
    execFileSync('umount', ['-n', '-i', '-c', '--lazy', path]);
    closeSync(device);
  };
}

test('a hung volume holds up only the starts and execs that touch it', () =>
  withRuntime('process', async ({ call, create, exec, start }) => {
    const root = mkdtempSync(join(tmpdir(), 'shoal-hung-')),
      hung = join(root, 'hung'),
      good = join(root, 'good');
    for (const path of [hung, good]) mkdirSync(path);
    const mounting = (source: string, target: string) => ({
      command: ['sleep', '600'],
      mounts: [{ source, target, readOnly: false }],
    });
    const onPath = await start({
      command: ['/bin/sleep', '600'],
      env: [{ name: 'PATH', value: `${hung}:/usr/bin:/bin` }],
    });
    const ids = [await create(mounting(hung, '/data')), await create(mounting(good, join(hung, 'inside')))];
    const removed = await create(mounting(hung, '/data'));
    const mend = hang(hung);
    const held = [...ids.map((id) => call({ call: 'start-container', id })), exec(onPath, 'echo late')];
    const outcomes = Promise.allSettled(held);
    try {
      const abandoned = call({ call: 'start-container', id: removed }).catch(({ message }) => message);
      const healthy = await start(mounting(good, '/data'));
      assert.is(await exec(healthy, 'touch /data/made && echo done'), 'done\n');
      assert.ok(existsSync(join(good, 'made')));
      await call({ call: 'remove-container', id: removed });
      assert.type(await abandoned, 'string');
      assert.is(await Promise.race([...held, 'waiting']), 'waiting');
    } finally {
      mend();
    }
    await outcomes;
    for (const id of ids) await call({ call: 'start-container', id });
    assert.is(await exec(ids[0], 'echo started'), 'started\n');
    assert.is(await held[2], 'late\n');
    rmSync(root, { recursive: true });
  }));

const inNamespace = ['--mount', '--propagation', 'private'];
if (process.env['SHOAL_TEST_OWN_MOUNTS'] !== undefined) test.run();
else if (
  process.geteuid?.() !== 0 ||
  !existsSync('/dev/fuse') ||
  spawnSync('unshare', [...inNamespace, 'sh', '-c', ': <> /dev/fuse']).status !== 0
) {
  console.log('SKIP a hung file system needs root, FUSE and mount namespaces');
  const skipped = suite();
  skipped.skip('a hung volume on the process runtime');
  skipped.run();
} else {
  // If the runtime blocks its thread, no timer of that process can end the test.
  const { status } = spawnSync(
    'unshare',
    [...inNamespace, process.execPath, ...process.execArgv, import.meta.filename],
    { stdio: 'inherit', env: { ...process.env, SHOAL_TEST_OWN_MOUNTS: '1' }, timeout: 90_000, killSignal: 'SIGKILL' },
  );
  process.exitCode = status ?? 1;
}
