// An application with PostgreSQL and uploads moves from Docker Compose to three hosts by the guide, and back. There it
// is updated, renamed and rolled back, and loses a host. Needs root, Docker, Docker Compose and PostgreSQL's programs.

import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { until } from '../e2e/cluster.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0, 0, 0] });
const first = cluster.peer(1),
  { compose, shoal, write } = projectFolder(first, first.kubeconfig, 'blog');
const posts: string[] = [];
let commands = 0,
  entryHost = first;

/** A POST adds a row and a file of its number. A GET lists the version, the rows and the files. */
const script = (version: string): string => `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
export PGCONNECT_TIMEOUT=3
if [ "$REQUEST_METHOD" = POST ]; then
  id=$(psql -XAtq -c 'insert into rows default values returning id') && echo $id > /uploads/$id && sync /uploads/$id /uploads && echo $id
else echo ${version}; echo $(psql -XAtq -c 'select id from rows'); echo $(cat /uploads/*); fi`;

function writeProject(version: string, database: string): void {
  const small = { 'x-shoal': { size: '256Mi' } };
  const services = {
    web: {
      build: '.',
      restart: 'always',
      init: true,
      environment: { PGHOST: database, PGUSER: 'postgres', PGPASSWORD: 'example' },
      ports: ['8088:8080'],
      volumes: ['uploads:/uploads'],
      depends_on: { [database]: { condition: 'service_healthy' } },
    },
    [database]: {
      image: 'postgres',
      restart: 'always',
      environment: { POSTGRES_PASSWORD: 'example' },
      volumes: ['data:/var/lib/postgresql/data'],
      healthcheck: { test: ['CMD', 'pg_isready', '-U', 'postgres'], interval: '2s', retries: 30 },
    },
  };
  write({
    'compose.yaml': { services, volumes: { data: small, uploads: small } },
    Dockerfile: `FROM postgres\nCOPY posts /www/cgi-bin/\nRUN chmod +x /www/cgi-bin/posts\nENTRYPOINT ["httpd", "-f", "-p", "8080", "-h", "/www"]\n`,
    posts: script(version),
  });
}

async function type(line: string): Promise<void> {
  const [program, , ...args] = line.split(' '),
    { code, stdout, stderr } = await (program === 'docker' ? compose : shoal).run(args);
  console.log(`${++commands}. $ ${line}\n${program === 'docker' && code === 0 ? '' : stderr + stdout}`);
  assert.is(code, 0, line);
}

const request = (...flags: string[]): Promise<string> =>
  cluster.router.ok(['curl', '-sSf', '-m', '5', ...flags, `http://${entryHost.ip}:8088/cgi-bin/posts`]);

/** Adds five posts, and checks that every acknowledged one has its row and its file. */
async function use(version: string): Promise<void> {
  for (let count = 0; count < 5; count++)
    posts.push(await until('a post', async () => /^\d+$/.exec(await request('-X', 'POST'))?.[0], 2 * patienceMs));
  const [served, rows = '', files = ''] = (await request()).split('\n');
  assert.is(served, version);
  for (const kept of [rows, files])
    assert.equal(
      posts.filter((id) => !kept.split(' ').includes(id)),
      [],
    );
  assert.is(new Set(posts).size, posts.length, 'a number was given twice');
}

const trial = {
  cluster,
  beforeClose: () => first.kubectl('delete', 'namespace', 'blog', '--timeout=1m').catch(console.log),
};

await runTrial(trial, async () => {
  await first.ok(['sh', join(import.meta.dirname, 'guestbook', 'make-postgres.sh')]);
  writeProject('v1', 'db');
  await compose.ok('up', '-d', '--build');
  await use('v1');

  await type('docker compose stop');
  await type('shoal compose data import');
  await type('shoal compose up');
  await use('v1');
  writeProject('v2', 'db');
  await type('shoal compose up');
  await use('v2');
  writeProject('v2', 'database');
  await type('shoal compose up --remove-orphans --confirm blog');
  await use('v2');
  await type('shoal compose up --rollback --remove-orphans --confirm blog');
  writeProject('v2', 'db');
  await use('v2');

  const { Node: node } = JSON.parse(await shoal.ok('ps', '--format', 'json', 'db')) as { Node: string };
  const victim = cluster.peers.find(({ name }) => name === node) ?? first;
  console.log(`Cutting off ${victim.name}, where the database runs.`);
  victim.cut();
  entryHost = cluster.peers.find((each) => each !== victim) ?? first;
  await use('v2');
  victim.heal();
  entryHost = first;
  await until(
    'the host to return',
    async () => /^(.* Ready .*\n?){3}$/.test(await first.kubectl('get', 'nodes', '--no-headers').catch(() => '')),
    patienceMs,
  );

  await type('shoal compose stop');
  await type('shoal compose data export --yes');
  await type('shoal compose down --confirm blog');
  await type('docker compose up -d --build');
  await use('v2');
  console.log(`All ${posts.length} rows and files are there, after ${commands} commands.`);
});
