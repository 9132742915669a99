// Five kinds of trouble, and their ends, each reach a webhook within two minutes. They are a dead leader, a lost quorum,
// a crash loop, a full claim and a failed backup, on three hosts. Needs root and Docker.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../cluster/assert.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const promiseMs = 120_000;
const secret = 'hunter2';
const receiverScript = `require('node:http').createServer(async (request, response) => {
  const body = await require('node:stream/consumers').text(request);
  const isKnown = request.url.startsWith('/${secret}/');
  if (isKnown) console.log(body || '{"heartbeat": true}');
  response.writeHead(isKnown ? 200 : 404).end(request.url);
}).listen(8080, () => console.log('{}'))`;

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
const { peers, router } = cluster;
const first = cluster.peer(1);
const receiverLog = join(router.dir, 'received');
const receiver = router.spawn([process.execPath, '--eval', receiverScript], receiverLog);
const base = `http://${router.ip}:8080`;
const shoal = (args, input) => first.run([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig], input);
const received = () =>
  readFileSync(receiverLog, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
const heard = () =>
  received().flatMap(({ problems = [] }) => problems.map((each) => `${each.state} ${each.reason} ${each.subject}`));

const trial = { cluster, explain: () => console.log(heard().join('\n')), beforeClose: () => receiver.kill() };

await runTrial(trial, async () => {
  await subscribe();
  await troubleApplications();
  await loseMembers();
  const texts = received().flatMap(({ text }) => text ?? []);
  console.log(texts.join('\n'));
  const bodies = received().flatMap((message) => (message.text ? JSON.stringify(message) : []));
  const repeats = bodies.length - new Set(bodies).size;
  const beats = received().filter(({ heartbeat }) => heartbeat).length;
  console.log(`${texts.length} messages, ${repeats} repeated; ${beats} heartbeats`);
  assert(repeats <= 1, `${repeats} messages were repeated`);
  assert(beats > 2, 'the heartbeat stopped');
  const shown = [
    ...peers.map((peer) => peer.log()),
    (await shoal(['status', '-o', 'json'])).stdout,
    (await shoal(['notify'])).stdout,
  ];
  assert(!shown.join().includes(secret), 'a log, the status or `shoal notify` shows a URL');
});

async function ok(args, input) {
  const { code, stdout, stderr } = await shoal(args, input);
  assert(code === 0, `shoal ${args[0]} failed: ${stderr}`);
  console.log(stdout.trim());
}

/** The time counts from the start of `cause`. */
async function expect(lines, cause) {
  const before = heard().length;
  const startMs = performance.now();
  await cause();
  await Promise.all(
    lines.map(async (line) => {
      const leftMs = promiseMs - (performance.now() - startMs);
      await until(
        line,
        async () =>
          heard()
            .slice(before)
            .some((each) => each.startsWith(line)) || sleep(500, false),
        leftMs,
      );
      console.log(`${((performance.now() - startMs) / 1000).toFixed(0).padStart(4)} s  ${line}`);
    }),
  );
}

async function subscribe() {
  await until('the receiver', async () => received().length > 0, patienceMs);
  const { code, stderr } = await shoal(['notify', `${base}/wrong-${secret}`]);
  assert(
    code === 1 && /HTTP 404\. Nothing was changed/.test(stderr) && !stderr.includes(secret),
    `a wrong URL: ${stderr}`,
  );
  await ok(
    ['notify', '-', '--heartbeat', `${base}/${secret}/alive`, '--name', 'trial'],
    `\ufeff${base}/${secret}/hook\r\n`,
  );
}

async function troubleApplications() {
  const [key, directory, flags] = ['key', 'backups', 'flags'].map((name) => join(router.dir, name));
  mkdirSync(flags);
  await first.ok([...shoalCommand, 'backup', 'keygen', key]);
  const claim = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '8Mi' } },
  };
  await first.apply(
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec: claim },
    deployment('files', 'true', { persistentVolumeClaim: { claimName: 'data' } }),
  );
  await cluster.readyPods('app=files', 1);
  const inFiles = (script) => first.kubectl('exec', 'deployment/files', '--', 'sh', '-c', script);
  const all = (state) =>
    ['CrashLoop deployment/default/web', 'VolumeNearlyFull claim/default/data', 'BackupFailed backup'].map(
      (id) => `${state} ${id}`,
    );

  await expect(all('firing'), async () => {
    await first.apply(deployment('web', 'test -f /mnt/fixed', { hostPath: { path: flags } }));
    await inFiles('head -c 8000000 /dev/urandom >/mnt/filler');
    writeFileSync(directory, 'a file where the folder should be');
    await ok(['backup', 'schedule', '--key-file', key, '--directory', directory, '--at', '@yearly']);
  });
  // The container's back-off is not part of the two minutes.
  writeFileSync(join(flags, 'fixed'), '');
  await cluster.readyPods('app=web', 1);
  await expect(all('resolved'), async () => {
    await inFiles('rm /mnt/filler');
    rmSync(directory);
    await ok(['backup', 'schedule', '--now']);
  });
  await first.kubectl('delete', 'deployment', 'web', 'files');
}

async function loseMembers() {
  const { members } = JSON.parse(await first.kubectl('get', '--raw', '/shoal/v1/status'));
  const leader = peers.find(({ name }) => name === members.find((member) => member.leader).name);
  const [second, survivor] = peers.filter((peer) => peer !== leader);
  await expect([`firing Unreachable node/${leader.name}`], () => leader.stop('SIGKILL'));
  await expect([`firing NoQuorum node/${survivor.name}`], () => second.stop('SIGKILL'));
  await expect([`resolved NoQuorum node/${survivor.name}`], () => second.start());
  await expect([`resolved Unreachable node/${leader.name}`], () => leader.start());
}

/** Its container serves if `check` succeeds, and otherwise exits. */
function deployment(name, check, volume) {
  const labels = { app: name };
  const command = ['sh', '-ec', `${check}; exec httpd -f`];
  const containers = [{ name, image: busybox, command, volumeMounts: [{ name: 'data', mountPath: '/mnt' }] }];
  const spec = { containers, terminationGracePeriodSeconds: 1, volumes: [{ name: 'data', ...volume }] };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}
