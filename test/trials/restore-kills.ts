// Restores a namespace in place, with a kill at each step. Its three claims and its workload must then be all old or all
// new, and a second run must bring the new. The command is killed together with the leader's host, or with the host of the
// local claims. An argument picks the kills whose description has it. Needs root, QEMU, restic and PostgreSQL.

import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { startDatabaseCluster } from './volumes/database.ts';
import { forgetVolumes, killProcessesOf } from './volumes/power.ts';

const classes = { a: 'local', b: 'local', c: 'replicated' };
const names = Object.keys(classes);
/** What the command prints as each step begins, and how long after that the kill comes. */
const steps = [
  ['Filling', 0],
  ['Filling', 4_000],
  ['Stopping', 0],
  ['The claims have switched', 0],
  ['The claims have switched', 300],
];

const cluster = await startDatabaseCluster();
const { peers, router } = cluster;
const first = cluster.peer(1);
const [key, backup, starts] = ['key', 'backup', 'starts'].map((name) => join(router.dir, name));
const kubectl = (...args) => first.kubectl('-n', 'shop', ...args);
const restore = [
  ...shoalCommand,
  'restore',
  backup,
  '--key-file',
  key,
  '-n',
  'shop',
  '--yes',
  '--kubeconfig',
  first.kubeconfig,
];
const eventually = (what, test) => until(what, () => sleep(1_000).then(test), 3 * patienceMs);
const volumes = async () => (await kubectl('get', 'pvc', '-o', 'jsonpath={.items[*].spec.volumeName}')).split(' ');
/** For each start of the pod: its version, and what it found on each claim. */
const started = () => readFileSync(starts, 'utf8').split('\n').slice(0, -1);
const victims = {
  'the leader': async () =>
    JSON.parse(await kubectl('get', '--raw', '/shoal/v1/status')).members.find(({ leader }) => leader).name,
  'the local claims': async () => (await cluster.volumes()).find(({ claim }) => claim === 'shop/a').copies[0].node,
};

await runTrial({ cluster }, async () => {
  await deploy();
  await first.ok([...shoalCommand, 'backup', 'keygen', key]);
  const saved = await cluster.shoal(
    'backup',
    backup,
    '--key-file',
    key,
    '--repository',
    join(router.dir, 'repository'),
  );
  assert.is(saved.code, 0, saved.stderr);
  for (const [role, find] of Object.entries(victims)) {
    for (const [step, afterMs] of steps) {
      const kill = `${afterMs} ms after "${step}", with the host of ${role}`;
      if (kill.includes(process.argv[2] ?? '')) console.log(`Killed ${kill}: ${await round(step, afterMs, find)}.`);
    }
  }
});

async function round(step, afterMs, findVictim) {
  await run(() => kubectl('set', 'env', 'deployment/app', 'VERSION=later'));
  const old = await volumes();
  const name = await eventually('the victim', findVictim);
  const victim = peers.find((peer) => peer.name === name);

  const command = router.spawn(restore);
  const closed = once(command, 'close');
  let output = '';
  for (const stream of [command.stdout, command.stderr]) stream.on('data', (text) => (output += text));
  await until(step, () => output.includes(step) || command.exitCode !== null, 3 * patienceMs);
  assert.match(output, step, output);
  await sleep(afterMs);
  command.kill('SIGKILL');
  await Promise.all([closed, killProcessesOf(victim)]);
  await forgetVolumes(victim);
  await victim.start();
  const kept = (await eventually('the claims', volumes)).filter((volume) => old.includes(volume)).length;
  assert.is(kept % names.length, 0, `${kept} claims have their old volume`);

  await router.ok(restore);
  await eventually('the restored pod', () => started().at(-1)?.startsWith('saved'));
  assert.equal(
    started().filter((line) => !/^(\w+)( \1){3}$/.test(line)),
    [],
    'a pod has found a mix',
  );
  assert.not.ok((await volumes()).some((volume) => old.includes(volume)));
  await kubectl('patch', 'pv', ...old, '-p', '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}');
  return `all claims were ${kept === 0 ? 'new' : 'old'}, and the second run brought the new`;
}

/** Waits for the pod that `change` starts to be the only one, and forgets the starts so far. */
async function run(change) {
  writeFileSync(starts, '');
  await change();
  await eventually(
    'the pod',
    async () => started().length > 0 && /^\S+ +1\/1 +Running.*$/.test(await kubectl('get', 'pods', '--no-headers')),
  );
  writeFileSync(starts, '');
}

/** Like an application that migrates its data, the pod writes its version to each claim when it starts. */
async function deploy() {
  const files = names.map((name) => `/data-${name}/version`).join(' ');
  const script = `found=$(cat ${files}); [ "$(echo $found)" = "$VERSION $VERSION $VERSION" ] || echo $VERSION | tee ${files}
    sync ${files}; echo $VERSION $found >>${starts}; exec sleep infinity`;
  const container = {
    name: 'app',
    image: 'shoal.dev/host',
    command: ['sh', '-c', script],
    env: [{ name: 'VERSION', value: 'saved' }],
    volumeMounts: names.map((name) => ({ name, mountPath: `/data-${name}` })),
  };
  const labels = { app: 'app' };
  const spec = {
    terminationGracePeriodSeconds: 2,
    containers: [container],
    volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
  };
  const object = (apiVersion, kind, name, body) => ({
    apiVersion,
    kind,
    metadata: { namespace: 'shop', name },
    spec: body,
  });
  const claims = names.map((name) =>
    object('v1', 'PersistentVolumeClaim', name, {
      storageClassName: classes[name],
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '32Mi' } },
    }),
  );
  const app = object('apps/v1', 'Deployment', 'app', {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec },
  });
  await first.kubectl('create', 'namespace', 'shop');
  await run(() => first.apply(...claims, app));
}
