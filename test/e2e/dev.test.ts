// What `npm start` shows, on either runtime: a cluster on one machine, the example's page, a peer that is
// killed and brought back by hand, and an end that leaves nothing behind.

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createNetworkIdentity } from '../../runtime/replication/libp2p/identity.ts';
import { needingDocker } from '../docker.ts';
import { freePort } from '../ports.ts';
import { connectClient } from './client.ts';
import { figure, shoalCommand, until } from './cluster.ts';
import { leftovers } from './leftovers.ts';
import { configMap, fetchPage, paths } from './workloads.ts';

const onDocker = await needingDocker(test);
const shoal = fileURLToPath(new URL('../../runtime/cli/shoal.ts', import.meta.url));

interface Terminal { readonly child: ChildProcess; text(): string; readonly ended: Promise<number | null> }

function terminal(...args: string[]): Terminal {
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', shoal, ...args],
    { stdio: ['ignore', 'pipe', 'pipe'] });
  let text = '';
  const take = (data: Buffer): void => { text += data.toString(); };
  child.stdout.on('data', take);
  child.stderr.on('data', take);
  return { child, text: () => text, ended: new Promise((done) => child.on('close', (code) => done(code))) };
}

/** Ctrl-C, and the code that it ends with. */
async function interrupt({ child, ended }: Terminal): Promise<number | null> {
  if (child.exitCode === null && child.signalCode === null) child.kill('SIGINT');
  return ended;
}

/** Runs `dev --hello` until its page is shown; the page's address. */
async function shown(dev: Terminal): Promise<string> {
  const over = (): boolean => dev.child.exitCode !== null || dev.text().includes('Ctrl-C stops everything');
  await until('the page', over, 120_000);
  const url = /^(\S+) answers through its Service: Hello from hello-\S+$/m.exec(dev.text())?.[1] ?? '';
  assert.ok(url !== '', dev.text());
  const more = /^(\S+) and (\S+) too, even if a peer fails$/m.exec(dev.text())?.slice(1) ?? [];
  for (const each of [url, ...more]) assert.match(await fetchPage(each), /^Hello from hello-/);
  assert.is(more.length, 2, dev.text());
  return url;
}

/** A directory for the peers, and the end of all that was started on it: nothing may be left. */
async function inDirectory(
  body: (dir: string, open: (terminal: Terminal) => Terminal) => Promise<void>,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-e2e-dev-')), terminals: Terminal[] = [];
  try {
    await body(dir, (each) => {
      terminals.push(each);
      return each;
    });
  } finally {
    for (const each of terminals.reverse()) await interrupt(each);
    const owners = await Promise.all([1, 2, 3].map((n) => createNetworkIdentity(join(dir, `peer-${n}`))));
    const left = await leftovers(dir, owners);
    rmSync(dir, { recursive: true });
    assert.equal(left, [], 'nothing is left');
  }
}

test('on processes: a page, a killed peer brought back by hand, Ctrl-C, and all of it again', async () => {
  await inDirectory(async (dir, open) => {
    const start = performance.now(), port = String(await freePort());
    const args = ['dev', '--hello', '--dir', dir, '--runtime', 'process', '--api-port', port];
    const dev = open(terminal(...args));
    await shown(dev);
    figure('dev: its page, on processes', performance.now() - start);
    for (const line of ['starting peer-1', 'starting peer-3', '3 peers running', 'kill -9 $(cat']) {
      assert.ok(dev.text().includes(line), `${line}: ${dev.text()}`);
    }
    const kubeconfig = join(dir, 'kubeconfig'), pid = join(dir, 'peer-2', 'pid');
    const api = connectClient(kubeconfig);
    const status = await shoalCommand('status', '--kubeconfig', kubeconfig, '--context', 'peer-3');
    assert.match(status.stdout, /This peer \(peer-3\) has applied/);
    process.kill(Number(readFileSync(pid, 'utf8')), 'SIGKILL');
    const isReady = async (): Promise<boolean> =>
      (await api.nodes()).find((node) => node.name === 'peer-2')?.ready === 'True';
    await until('it is missed', async () => !await isReady(), 30_000);
    const back = `bring it back with: npm run shoal -- start --dir ${join(dir, 'peer-2')}\n`;
    assert.ok(dev.text().includes(`peer-2 was killed; ${back}`), dev.text());
    const hand = open(terminal('start', '--dir', join(dir, 'peer-2')));
    await until('it is back', isReady, 30_000);
    const again = await terminal('start', '--dir', join(dir, 'peer-2')).ended;
    assert.is(again, 1, 'a peer runs once');
    assert.is(await interrupt(hand), 0);
    assert.not(existsSync(pid));
    await api.json('POST', paths.configMaps, configMap('kept'));
    const stopping = performance.now();
    assert.is(await interrupt(dev), 0, dev.text());
    figure('dev: Ctrl-C ends it', performance.now() - stopping);
    assert.is(dev.text().split('bring it back with').length, 2, 'of one peer only');
    const few = terminal(...args, '--peers', '1');
    assert.is(await few.ended, 1);
    assert.match(few.text(), /holds a cluster of 3 peers, up to peer-3: omit --peers/);
    const next = open(terminal(...args));
    await shown(next);
    assert.is((await api.send('GET', `${paths.configMaps}/kept`)).status, 200, 'the same cluster');
  });
});

test('a peer that has left, or whose directory is gone, comes in through the others', async () => {
  await inDirectory(async (dir, open) => {
    const port = String(await freePort());
    const args = ['dev', '--dir', dir, '--runtime', 'process', '--api-port', port];
    const runs = async (): Promise<Terminal> => {
      const dev = open(terminal(...args));
      const over = (): boolean => dev.child.exitCode !== null || dev.text().includes('Ctrl-C stops');
      await until('it runs', over, 120_000);
      assert.match(dev.text(), /^3 peers running$/m);
      return dev;
    };
    const kubeconfig = join(dir, 'kubeconfig'), first = await runs(), api = connectClient(kubeconfig);
    await api.json('POST', paths.configMaps, configMap('kept'));
    const left = await shoalCommand('leave', 'peer-1', '--yes', '--kubeconfig', kubeconfig);
    assert.is(left.code, 0, left.stderr);
    await until('it is told', () => first.text().includes('peer-1 has left the cluster'), 30_000);
    assert.is(await interrupt(first), 0);
    const second = await runs();
    assert.is((await api.send('GET', `${paths.configMaps}/kept`)).status, 200, 'the same cluster');
    assert.is(await interrupt(second), 0);
    rmSync(join(dir, 'peer-1'), { recursive: true });
    const third = await runs();
    assert.is((await api.send('GET', `${paths.configMaps}/kept`)).status, 200, 'the same cluster');
    assert.is(await interrupt(third), 0);
    for (const n of [1, 2, 3]) {
      const path = join(dir, `peer-${n}`, 'settings.json');
      writeFileSync(path, readFileSync(path, 'utf8').replace('"member"', '"left"'));
    }
    const none = terminal(...args);
    assert.is(await none.ended, 1);
    assert.ok(none.text().includes(`remove ${dir} to start over`), none.text());
  });
});

onDocker('on Docker: a page, and Ctrl-C', async () => {
  await inDirectory(async (dir, open) => {
    const start = performance.now(), port = String(await freePort());
    const dev = open(terminal('dev', '--hello', '--dir', dir, '--runtime', 'docker', '--api-port', port));
    await shown(dev);
    figure('dev: its page, on Docker', performance.now() - start);
    assert.is(await interrupt(dev), 0, dev.text());
  });
});

test.run();
