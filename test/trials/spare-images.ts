// A worker gets a spare of a private image from a member, keeps it from other pods, and takes the pod over while the
// registry is down. With the pull policy Always, the pod waits for a slow download, but not for a silent registry.
// Needs root, Docker and docker-registry. With the argument `containerd`, pods run there.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0, 0], workers: 1, docker: true, runtime: process.argv[2] });
const [member, worker] = cluster.peers,
  { kubectl } = member;
const address = '127.0.0.1:5000',
  image = `${address}/private:1`,
  password = 'a throwaway password';
const eventually = (what, check) =>
  until(what, async () => (await check().catch(() => false)) || sleep(1_000), patienceMs);
const specOf = (name, more) => ({
  terminationGracePeriodSeconds: 0,
  containers: [{ name: 'app', image: name, imagePullPolicy: 'IfNotPresent', command: ['sleep', '600'] }],
  ...more,
});

await runTrial({ cluster }, async () => {
  // Only the member has a registry at this address.
  const config = join(member.dir, 'registry.json'),
    storage = { filesystem: { rootdirectory: join(member.dir, 'registry') } };
  writeFileSync(config, JSON.stringify({ version: '0.1', storage, http: { addr: address } }));
  const serve = () => member.spawn(['docker-registry', 'serve', config], join(member.dir, 'registry.log'));
  // Another name for the same registry leaves the engine's own tag alone.
  const alias = image.replace('127.0.0.1', 'localhost');
  async function push(command) {
    await member.ok(['docker', 'build', '-t', alias, '-'], `FROM ${busybox}\nRUN ${command} > /mark\n`);
    await eventually('the registry', () => member.ok(['docker', 'push', alias]));
    await member.ok(['docker', 'rmi', alias]);
  }
  let registry = serve();
  await push('echo private');

  const login = [`--docker-server=${address}`, '--docker-username=me', `--docker-password=${password}`],
    labels = { app: 'private' },
    template = { metadata: { labels }, spec: specOf(image, { imagePullSecrets: [{ name: 'login' }] }) };
  await kubectl('create', 'secret', 'docker-registry', 'login', ...login);
  await kubectl('cordon', worker.name);
  await member.apply({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'private' },
    spec: { selector: { matchLabels: labels }, template },
  });
  const [before] = await cluster.readyPods('app=private', 1);
  registry.kill();
  await kubectl('uncordon', worker.name);
  const [{ id, borrowedAs }] = await eventually('the spare', () =>
    worker.ok(['cat', join(worker.dir, 'shoal/runtime/registry-pulls.json')]).then(JSON.parse),
  );

  for (const [index, name] of [image, borrowedAs, id].entries()) {
    const metadata = { name: `without-login-${index}` };
    await member.apply({ apiVersion: 'v1', kind: 'Pod', metadata, spec: specOf(name, { nodeName: worker.name }) });
    const [state] = await eventually(name, async () =>
      /ImagePull|Running/.exec(await kubectl('get', 'pod', metadata.name)),
    );
    assert.is(state, 'ImagePull', `a pod without the login that names ${name}`);
    await kubectl('delete', 'pod', metadata.name);
  }

  await kubectl('drain', member.name);
  const [after] = await cluster.readyPods('app=private', 1);
  assert.is(after.spec.nodeName, worker.name);
  assert.is(after.status.containerStatuses[0].imageID, before.status.containerStatuses[0].imageID);
  assert.match(
    await kubectl('get', 'events', `--field-selector=involvedObject.name=${after.metadata.name}`),
    'already present',
  );

  const [container] = template.spec.containers;
  const always = { spec: { template: { spec: { containers: [{ ...container, imagePullPolicy: 'Always' }] } } } };
  await kubectl('patch', 'deployment', 'private', '-p', JSON.stringify(always));
  await kubectl('rollout', 'status', 'deployment/private');
  async function moveTo(target, source) {
    await kubectl('uncordon', target.name);
    await eventually('the spare', async () => {
      const { survival } = JSON.parse(await kubectl('get', '--raw', '/shoal/v1/status'));
      return survival.exceptions.every(({ kind }) => kind !== 'image');
    });
    await kubectl('drain', source.name);
    return (await cluster.readyPods('app=private', 1))[0];
  }
  registry = serve();
  await push('head -c 2500000 /dev/urandom');
  registry.kill('SIGSTOP');
  const { metadata } = await moveTo(member, worker);
  assert.match(await kubectl('describe', 'pod', metadata.name), 'no answer within 5 s');

  await moveTo(worker, member);
  registry.kill('SIGCONT');
  // The new layer takes ten seconds.
  await member.ok(
    ['tc', '-batch', '-'],
    `qdisc add dev lo root handle 1: htb
    class add dev lo parent 1: classid 1:1 htb rate 2mbit
    filter add dev lo parent 1: protocol ip u32 match ip sport 5000 0xffff flowid 1:1\n`,
  );
  const { status } = await moveTo(member, worker);
  assert.is.not(status.containerStatuses[0].imageID, before.status.containerStatuses[0].imageID, 'the tag has moved');
});
