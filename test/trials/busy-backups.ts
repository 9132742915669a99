// Takes 20 backups while PostgreSQL and a file writer are busy, and restores each of them. A restored copy must have every
// row and file that was acknowledged before its backup began, and the mark of the compose file's hook. It prints the
// writers' longest pauses. Arguments: the number of backups, and classes. Needs root, Docker, QEMU, restic and PostgreSQL.

import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { until } from '../e2e/cluster.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { stopVolumes } from './volumes/teardown.ts';

const [rounds = '20', ...named] = process.argv.slice(2);
const classes = named.length > 0 ? named : ['replicated', 'local'];
const data = '/var/lib/postgresql/data';
const psql = ['psql', '-XAtq', '-U', 'postgres'];
/** Each `write` prints its number once it is acknowledged, and `read` prints all that are whole. Files are never synced. */
const kinds = {
  rows: {
    program: psql,
    restMs: 20,
    write: (id) => `insert into rows values (${id}) returning id;`,
    read: [...psql, '-c', 'select id from rows'],
  },
  files: {
    program: ['sh'],
    restMs: 250,
    write: (id) => `printf '%3000s\\n' ${id} >${data}/file-${id} && echo ${id}`,
    // head separates the files. One that was written during the backup may hold zeros, which cat would join to the next.
    read: ['sh', '-c', `head -n 1 ${data}/file-* | tr -d ' '`],
  },
};

const cluster = await startHostCluster({ lans: [0, 0, 0] });
const { peers, router } = cluster;
const first = cluster.peer(1);
const key = join(router.dir, 'key');
const shoal = (...args) => first.ok([...shoalCommand, ...args, '--key-file', key, '--kubeconfig', first.kubeconfig]);
const project = projectFolder(first, first.kubeconfig, 'shop');
const writers = [];

const trial = {
  cluster,
  async beforeClose() {
    for (const { stop } of writers) stop();
    await stopVolumes(peers);
  },
};

await runTrial(trial, async () => {
  await deploy();
  for (const service of classes)
    for (const kind of Object.keys(kinds)) writers.push(startWriter(await containerOf('shop', service), service, kind));
  for (let round = 1; round <= Number(rounds); round++) await backUpAndRestore(round);
  for (const { name, during, between } of writers)
    console.log(
      `${name}: the longest pause was ${Math.max(...during)} ms in a backup, and ${Math.max(...between)} ms between them.`,
    );
  await shoal('backup', 'schedule', '--repository', join(router.dir, 'repository'), '--at', '@yearly', '--now');
  assert.match(
    await first.ok([...shoalCommand, 'backup', 'drill', '--kubeconfig', first.kubeconfig]),
    'its command succeeded',
  );
});

async function deploy() {
  await Promise.all(peers.map((peer) => peer.ok(['sh', join(import.meta.dirname, 'guestbook', 'make-postgres.sh')])));
  const byClass = (make) => Object.fromEntries(classes.map((name) => [name, make(name)]));
  const services = byClass((name) => ({
    image: 'postgres',
    pull_policy: 'never',
    restart: 'always',
    stop_signal: 'SIGINT',
    environment: { POSTGRES_PASSWORD: 'example' },
    volumes: [`${name}:${data}`],
    'x-shoal': {
      backup: { before: 'echo before >>$$PGDATA/hooks', after: ['sh', '-c', `echo after >>${data}/hooks`] },
    },
  }));
  project.write({
    'compose.yaml': {
      services,
      volumes: byClass((name) => ({
        'x-shoal': { size: '256Mi', class: name, drill: '[ $$POSTGRES_PASSWORD = example ]' },
      })),
    },
  });
  await project.shoal.ok('up', '--yes');
  await first.ok([...shoalCommand, 'backup', 'keygen', key]);
}

/** Waits for its database. Commands go straight to its engine, so that no peer adds to a pause. */
async function containerOf(namespace, service) {
  const { host, id } = await until(
    `${service} in ${namespace}`,
    async () => {
      await sleep(1_000);
      const { items } = JSON.parse(await first.kubectl('-n', namespace, 'get', 'pods', '-o', 'json'));
      const { spec, status } = items.find(
        (pod) => pod.metadata.name.startsWith(service) && pod.status.phase === 'Running',
      );
      const found = {
        host: peers.find(({ name }) => name === spec.nodeName),
        id: status.containerStatuses[0].containerID.split('/').at(-1),
      };
      await found.host.ok(['docker', 'exec', found.id, 'pg_isready', '-U', 'postgres']);
      return found;
    },
    3 * patienceMs,
  );
  return {
    lines: async (command) => (await host.ok(['docker', 'exec', id, ...command])).split('\n'),
    spawn: (command) => host.spawn(['docker', 'exec', '-i', '-u', 'postgres', id, ...command]),
  };
}

function startWriter(container, service, kind) {
  const { program, write, restMs, read } = kinds[kind];
  const child = container.spawn(program);
  const answers = createInterface({ input: child.stdout });
  let acknowledged = 0;
  let longestMs = 0;
  let sentMs;
  function next() {
    sentMs = performance.now();
    child.stdin.write(`${write(acknowledged + 1)}\n`);
  }
  child.stdin.on('error', () => {});
  child.stderr.pipe(process.stderr);
  answers.on('line', (line) => {
    // The first answer includes the program's start.
    if (acknowledged > 0) longestMs = Math.max(longestMs, performance.now() - sentMs);
    acknowledged = Number(line);
    setTimeout(next, restMs);
  });
  next();
  /** The longest wait since the last call, with the one that is under way. */
  async function takePause() {
    await once(answers, 'line', { signal: AbortSignal.timeout(patienceMs) });
    const ms = Math.round(longestMs);
    longestMs = 0;
    return ms;
  }
  return {
    name: `${service} ${kind}`,
    service,
    read,
    during: [],
    between: [],
    takePause,
    count: () => acknowledged,
    stop: () => child.kill(),
  };
}

async function backUpAndRestore(round) {
  const file = join(router.dir, `${round}.backup`);
  const copy = `copy-${round}`;
  for (const { between, takePause } of writers) between.push(await takePause());
  const counts = new Map(writers.map((writer) => [writer, writer.count()]));
  await shoal('backup', file, '--repository', join(router.dir, 'repository'));
  for (const { during, takePause } of writers) during.push(await takePause());

  await shoal('restore', file, '--namespace', 'shop', '--as', copy);
  await first.kubectl('-n', copy, 'scale', 'deployments,statefulsets', '--all', '--replicas=1');
  for (const service of classes) {
    const { lines } = await containerOf(copy, service);
    assert.is((await lines(['cat', `${data}/hooks`])).join(), `${'before,after,'.repeat(round - 1)}before`);
    for (const writer of writers.filter((each) => each.service === service)) {
      const found = new Set((await lines(writer.read)).map(Number));
      for (let id = 1; id <= counts.get(writer); id++) assert.ok(found.has(id), `${writer.name}: ${id} is missing`);
    }
  }
  if (round === 1) assert.match(await project.shoal.ok('-p', copy, 'ps'), classes[0]);
  const volumes = await first.kubectl('-n', copy, 'get', 'pvc', '-o', 'jsonpath={.items[*].spec.volumeName}');
  await first.kubectl(
    'patch',
    'pv',
    ...volumes.split(' '),
    '-p',
    '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}',
  );
  await first.kubectl('delete', 'namespace', copy);
  const results = writers.map((writer) => `${counts.get(writer)} ${writer.name} (${writer.during.at(-1)} ms)`);
  console.log(`Backup ${round} has all ${results.join(', ')}.`);
}
