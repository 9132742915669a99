// `shoal deploy` updates an application without failing a request, survives a bad version, and goes back. What it
// prints runs too. Needs root, Docker and Docker Compose 2.

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import type { Output } from '../e2e/cluster.ts';
import { shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { eventually } from '../e2e/three-hosts/fixtures.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0, 0, 0] });
const first = cluster.peer(1),
  dir = join(first.dir, 'notes'),
  url = `http://${cluster.peer(2).ip}:8088`;

/** `web` looks up `note_store` when it starts, as nginx would, and uses a port that the file doesn't name. */
function writeProject(version: string, { start = 'serve', extra = {} } = {}): void {
  const serve = `echo ${version} $GREETING $(cat /motd) > /www/index.html
    printf '#!/bin/sh\\necho; wget -qO- %s:7000/\\n' $(nslookup -type=a note_store.notes.svc.cluster.local | awk 'END { print a } /^Address/ { a = $2 }') > /www/cgi-bin/notes
    chmod +x /www/cgi-bin/notes; exec httpd -f -p 80 -h /www`;
  const services = {
    web: {
      build: '.',
      command: ['sh', `/${start}`],
      environment: { GREETING: `hello-${version}` },
      configs: ['motd'],
      ports: ['8088:80'],
      deploy: { replicas: 2 },
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    },
    migrate: {
      image: busybox,
      command: 'sh -c "echo run >> /data/index.html"',
      volumes: ['data:/data'],
      depends_on: ['note_store'],
    },
    note_store: {
      build: '.',
      command: 'httpd -f -p 7000 -h /data',
      init: true,
      volumes: ['data:/data'],
      healthcheck: { test: 'wget -qO- localhost:7000', interval: '2s' },
    },
    ...extra,
  };
  const files = {
    'compose.yaml': JSON.stringify({
      services,
      volumes: { data: { 'x-shoal': { size: '32Mi' } } },
      configs: { motd: { content: `motd-${version}` } },
    }),
    Dockerfile: `FROM ${busybox}\nRUN mkdir -p /www/cgi-bin /data && echo seeded > /data/index.html\nCOPY serve crash /\n`,
    serve,
    crash: 'echo the configuration is wrong; exit 3',
  };
  mkdirSync(dir, { recursive: true });
  for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content);
}

async function deploy(...flags: string[]): Promise<Output> {
  const result = await first.run([
    ...shoalCommand,
    'deploy',
    '-f',
    join(dir, 'compose.yaml'),
    '--kubeconfig',
    first.kubeconfig,
    ...flags,
  ]);
  console.log(`$ shoal deploy ${flags.join(' ')}\n${result.stdout}${result.code === 0 ? '' : result.stderr}`);
  return result;
}

async function deployed(...flags: string[]): Promise<string> {
  const { code, stdout } = await deploy(...flags);
  assert.is(code, 0, 'the exit code of shoal deploy');
  return stdout;
}

const page = (path = ''): Promise<string> => cluster.router.ok(['busybox', 'wget', '-qO-', `${url}/${path}`]);
const serves = async (version: string): Promise<void> =>
  assert.is(await page(), `${version} hello-${version} motd-${version}`);
const kubectl = (...args: string[]): Promise<string> => first.kubectl('-n', 'notes', ...args);

async function applyPrinted(): Promise<void> {
  const serve = (port: number, page: string): string[] => [
    'sh',
    '-c',
    `${page} > /tmp/index.html && exec httpd -f -p ${port} -h /tmp`,
  ];
  const services = {
    front: { image: busybox, command: serve(80, 'wget -qO- back:7000'), expose: [80], restart: 'always' },
    back: { image: busybox, command: serve(7000, 'cat /motd'), configs: ['motd'] },
  };
  writeFileSync(join(dir, 'compose.yaml'), JSON.stringify({ services, configs: { motd: { content: 'printed' } } }));
  await first.ok(
    ['kubectl', '--kubeconfig', first.kubeconfig, 'apply', '-f', '-'],
    await deployed('--print', '--project-name', 'printed'),
  );
  const answer = (): Promise<string> =>
    first.kubectl('-n', 'printed', 'exec', 'deployment/back', '--', 'wget', '-qO-', 'front');
  await eventually('the answer of the printed project', answer, 'printed');
}

/** Sends requests from outside until its input ends. */
const client = `let sent = 0, failed = 0, done = false;
  process.stdin.on('end', () => { done = true; }).resume();
  for (; !done; sent++, await new Promise((next) => setTimeout(next, 50)))
    if (!(await fetch('${url}', { signal: AbortSignal.timeout(10_000) }).then(async (answer) => answer.ok && await answer.text(), () => false))) failed++;
  console.log(JSON.stringify({ sent, failed }));`;

const trial = {
  cluster,
  beforeClose: () => first.kubectl('delete', 'namespace', 'notes', '--timeout=2m').catch(console.log),
};

await runTrial(trial, async () => {
  writeProject('v1', { extra: { idle: { image: busybox, command: 'sleep 9999', init: true } } });
  assert.match(await deployed(), /web +10\.88\.0\.\d:8088/);
  await serves('v1');
  assert.is(await page('cgi-bin/notes'), 'seeded\nrun');

  const load = cluster.router.spawn([process.execPath, '--input-type=module', '-e', client]);
  writeProject('v2');
  assert.match(await deployed(), 'idle is no longer part of the project');
  await serves('v2');

  writeProject('v3', { start: 'crash' });
  const { code, stderr } = await deploy();
  assert.is(code, 1);
  assert.match(
    stderr,
    /exited with code 3[^]*\| the configuration is wrong\nThe previous version of web keeps serving/,
  );
  await serves('v2');
  await deployed('--rollback');
  await serves('v2');
  await deployed('--rollback');
  await serves('v1');
  await kubectl('rollout', 'undo', 'deployment/web');
  await kubectl('rollout', 'status', 'deployment/web');
  await serves('v2');

  await kubectl('rollout', 'restart', 'deployment/note-store');
  await kubectl('rollout', 'status', 'deployment/note-store');
  assert.is(await page('cgi-bin/notes'), 'seeded\nrun\nrun\nrun', 'the data, after its pod was replaced');

  writeProject('v2');
  assert.match(await deployed('--prune', '--confirm', 'notes'), 'idle: removed');
  load.stdin?.end();
  const [totals] = await Promise.all([text(load.stdout ?? process.stdin), once(load, 'close')]);
  console.log(`requests: ${totals}`);
  assert.match(totals, /"sent":[1-9]\d+,"failed":0/);
  await applyPrinted();
});
