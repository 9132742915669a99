// Three peers on one Docker engine: an application that keeps running when the leader is killed, and what
// becomes of containers when their peer dies, comes back soon, or comes back late.

import { spawnSync } from 'node:child_process';
import Dockerode from 'dockerode';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Deployment, Pod, Service } from '../../cluster/objects/types.ts';
import { busybox, containersOf, makeBusybox, needingDocker } from '../docker.ts';
import { needingRegistry, startRegistry } from '../registry.ts';
import { clusterTests, figure, until } from './cluster.ts';
import type { TestPeer } from './cluster.ts';
import { answering, configMap, deployment, paths, readyPods, service } from './workloads.ts';

const docker = new Dockerode();
const register = await needingDocker(test);
const on = clusterTests(test, { peers: 3, runtime: 'docker' }, register);
const app = 'app=hello', replicas = 6;

/** Every container of some peers, as `id started-at`, sorted. */
async function containers(peers: readonly TestPeer[]): Promise<string[]> {
  const found = await Promise.all(peers.map((peer) => containersOf(docker, peer.id())));
  const infos = await Promise.all(found.flat().map(({ Id }) => docker.getContainer(Id).inspect()));
  return infos.map(({ Id, State }) => `${Id} ${State.StartedAt}`).sort();
}

/** The pods, by uid, that running containers on this machine belong to. */
async function podsOfContainers(peers: readonly TestPeer[]): Promise<Set<string>> {
  const found = await Promise.all(peers.map((peer) => containersOf(docker, peer.id())));
  return new Set(found.flat().map(({ Labels }) => Labels['dev.shoal.pod.uid'] ?? ''));
}

const nodeOf = (pod: Pod): string => pod.spec.nodeName ?? '';
const uids = (pods: readonly Pod[]): string[] => pods.map(({ metadata }) => metadata.uid ?? '').sort();

function helloService(peer: TestPeer): Promise<Service> {
  return peer.api.json<Service>('GET', `${paths.services}/hello`);
}

on('six replicas run on three peers', async (cluster) => {
  const { api } = cluster.peer(2), start = performance.now();
  await api.json('POST', paths.deployments, deployment('hello', replicas));
  await api.json('POST', paths.services, service('hello'));
  const pods = await until('six ready pods', async () => {
    const ready = await readyPods(cluster.peer(1).api, app);
    return ready.length === replicas ? ready : null;
  }, 60_000);
  figure('docker: six replicas ready after apply', performance.now() - start);
  assert.equal([...new Set(pods.map(nodeOf))].sort(), ['peer-1', 'peer-2', 'peer-3'], 'on all three');
  assert.is(new Set(pods.map(({ status }) => status?.podIP)).size, replicas, 'an address each');
});

on('they answer through their Service, on node ports and on the cluster IP', async (cluster) => {
  const pods = await readyPods(cluster.peer(1).api, app);
  await servedBy(cluster.peers, pods);
  if (process.getuid?.() !== 0 || spawnSync('nft', ['--version']).status !== 0) {
    return console.log('SKIP the cluster IP: needs root and nft');
  }
  const url = `http://${(await helloService(cluster.peer(3))).spec.clusterIP}/`;
  const seen = await until('pages at the cluster IP', () => answering(url, 40), 10_000);
  assert.ok(seen.size > 1, 'the cluster IP spreads connections');
  const names = pods.map(({ metadata }) => metadata.name);
  assert.equal([...seen].filter((name) => !names.includes(name)), []);
});

on('kill -9 of the leader: a new one, writes succeed, no container is disturbed', async (cluster) => {
  const leader = await cluster.leader(), survivors = cluster.peers.filter((peer) => peer !== leader);
  const before = await containers(cluster.peers), pods = await cluster.peer(1).api.pods(app);
  const killed = performance.now();
  await leader.kill();
  const next = await cluster.leader(survivors);
  figure('docker: new leader after kill -9', performance.now() - killed);
  assert.is.not(next, leader);
  for (const [at, peer] of survivors.entries()) {
    const name = `after-the-kill-${at}`;
    await until(`a write through ${peer.name}`, () =>
      peer.api.json('POST', paths.configMaps, configMap(name)), 10_000);
    if (at === 0) figure('docker: first write after kill -9', performance.now() - killed);
  }
  assert.equal(await containers(cluster.peers), before, 'no container of any peer is disturbed');

  const { api } = survivors[0] as TestPeer;
  await until('a NotReady condition', async () =>
    (await api.nodes()).some(({ name, ready }) => name === leader.name && ready !== 'True'), 30_000);
  figure('docker: NotReady after kill -9', performance.now() - killed);
  await until('six ready on the survivors', async () =>
    (await readyPods(api, app)).filter((pod) => nodeOf(pod) !== leader.name).length === replicas, 60_000);
  figure('docker: six ready on the survivors after kill -9', performance.now() - killed);

  const now = await containers(cluster.peers);
  assert.equal(before.filter((each) => !now.includes(each)), [], 'what ran before still does');
  const kept = uids(await api.pods(app));
  const stayed = uids(pods.filter((pod) => nodeOf(pod) !== leader.name));
  assert.equal(stayed.filter((uid) => !kept.includes(uid)), [], 'the survivors\' pods are the same');
  await servedBy(survivors, await readyPods(api, app));
});

/** The Service reaches these pods and no others, through every one of the peers. */
async function servedBy(peers: readonly TestPeer[], pods: readonly Pod[]): Promise<void> {
  const names = pods.map(({ metadata }) => metadata.name).sort();
  for (const peer of peers) {
    const url = `http://${peer.hostIP}:${(await helloService(peer)).spec.ports?.[0]?.nodePort}/`;
    await until(`${url} reaches ${names.join(' ')}`, async () =>
      [...await answering(url, replicas * 2)].sort().join(' ') === names.join(' '), 10_000);
  }
}

on('the killed peer comes back to its place; no container runs that no pod owns', async (cluster) => {
  const dead = cluster.peers.find((peer) => peer.pid() === 0) as TestPeer;
  const other = cluster.peers.find((peer) => peer !== dead) as TestPeer;
  const { uid } = (await other.api.nodes()).find(({ name }) => name === dead.name)?.object.metadata ?? {};
  const start = performance.now();
  await dead.start();
  await until('the node is ready', async () =>
    (await other.api.nodes()).find(({ name }) => name === dead.name)?.ready === 'True', 30_000);
  figure('docker: a peer started again is Ready', performance.now() - start);
  const nodes = await dead.api.nodes();
  assert.equal(nodes.map(({ name, ready }) => `${name} ${ready}`),
    ['peer-1 True', 'peer-2 True', 'peer-3 True']);
  assert.is(nodes.find(({ name }) => name === dead.name)?.object.metadata.uid, uid, 'the same node');
  await until('no container without a pod', async () => {
    const owned = new Set(uids(await other.api.pods()));
    return [...await podsOfContainers(cluster.peers)].every((pod) => owned.has(pod));
  }, 30_000);
  await until('all three vote', async () => {
    const members = (await other.status())?.members ?? [];
    return members.filter(({ voter, liveness }) => voter && liveness === 'alive').length === 3;
  }, 30_000);
  const pods = await readyPods(other.api, app);
  assert.is(pods.length, replicas);
  await servedBy(cluster.peers, pods);
});

on('a peer that is killed and started at once adopts its containers', async (cluster) => {
  const pods = await readyPods(cluster.peer(1).api, app);
  const peer = cluster.peers.find(({ name }) => pods.some((pod) => nodeOf(pod) === name)) as TestPeer;
  const other = cluster.peers.find((each) => each !== peer) as TestPeer;
  const before = await containers([peer]), mine = pods.filter((pod) => nodeOf(pod) === peer.name);
  assert.ok(before.length >= 2 * mine.length && mine.length > 0);
  // On a busy machine, the restart takes longer than replicas wait by default.
  const timings = '/api/v1/namespaces/kube-system/configmaps';
  // From here on the tests follow single pods, which the planner would move to the peer that has returned.
  const data = { tolerationSeconds: '120', rebalanceIntervalSeconds: '0' };
  await other.api.json('POST', timings, { metadata: { name: 'shoal-timings' }, data });
  await peer.kill();
  await peer.start();
  // That its kubelet is at work again shows in a pod that it is asked to end.
  const [victim] = mine as [Pod];
  await other.api.json('DELETE', `${paths.pods}/${victim.metadata.name}`);
  await until('the deleted pod is gone', async () =>
    !uids(await other.api.pods(app)).includes(victim.metadata.uid ?? ''), 30_000);
  await until('its containers are gone', async () =>
    !(await podsOfContainers([peer])).has(victim.metadata.uid ?? ''), 10_000);
  const left = await containers([peer]);
  assert.is(before.filter((each) => left.includes(each)).length, before.length - 2, 'all others run on');
  const after = await until('six ready again', async () => {
    const ready = await readyPods(other.api, app);
    return ready.length === replicas ? ready : null;
  }, 30_000);
  for (const pod of mine.filter((each) => each !== victim)) {
    const same = after.find(({ metadata }) => metadata.uid === pod.metadata.uid);
    assert.is(same?.status?.containerStatuses?.[0]?.restartCount, 0, `${pod.metadata.name} is the same`);
  }
  await other.api.json('PUT', `${timings}/shoal-timings`,
    { metadata: { name: 'shoal-timings' }, data: { rebalanceIntervalSeconds: '0' } });
});

on('a container that dies is started again', async (cluster) => {
  const { api } = cluster.peer(3), [pod] = await readyPods(api, app) as [Pod];
  const id = pod.status?.containerStatuses?.[0]?.containerID?.replace(/^docker:\/\//, '') ?? '';
  await docker.getContainer(id).kill();
  await until('it runs again', async () => {
    const found = (await readyPods(api, app)).find(({ metadata }) => metadata.uid === pod.metadata.uid);
    const status = found?.status?.containerStatuses?.[0];
    return status?.restartCount === 1 && status.lastState?.terminated?.exitCode === 137;
  }, 30_000);
});

interface EventView { readonly reason?: string; readonly message?: string }

const eventsOf = (pod: string): string =>
  `/api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3D${pod}`;

on('an image that can not be pulled is told in the registry\'s words', async (cluster) => {
  const { api } = cluster.peer(1);
  await api.json('POST', paths.pods, {
    apiVersion: 'v1', kind: 'Pod', metadata: { name: 'unheard-of' },
    spec: { containers: [{ name: 'main', image: '127.0.0.1:1/no/such:1' }] },
  });
  await until('ErrImagePull or ImagePullBackOff', async () => {
    const pod = await api.json<Pod>('GET', `${paths.pods}/unheard-of`);
    const waiting = pod.status?.containerStatuses?.[0]?.state?.waiting;
    return /^(ErrImagePull|ImagePullBackOff)$/.test(waiting?.reason ?? '')
      && /127\.0\.0\.1:1/.test(waiting?.message ?? '');
  }, 30_000);
  await until('an Event says so', async () => {
    const { items } = await api.json<{ items: EventView[] }>('GET', eventsOf('unheard-of'));
    const failed = items.filter(({ reason }) => reason === 'Failed');
    return failed.some(({ message }) => /connection refused/.test(message ?? ''));
  }, 10_000);
  await api.json('DELETE', `${paths.pods}/unheard-of`);
});

async function imageGone(image: string): Promise<boolean> {
  await docker.getImage(image).remove().catch(() => undefined);
  return docker.getImage(image).inspect().then(() => false, () => true);
}

on('images are pulled by policy from a registry', async (cluster) => {
  const { api } = cluster.peer(3), registry = await startRegistry();
  const page = `${registry.address}/e2e/page:1`;
  const run = (name: string, image: string, imagePullPolicy: string): Promise<Pod> =>
    api.json('POST', paths.pods, {
      apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { from: 'registry' } },
      spec: {
        terminationGracePeriodSeconds: 0,
        containers: [{ name: 'main', image, imagePullPolicy, command: ['/bin/sleep', '1000'] }],
      },
    });
  const state = async (name: string): Promise<string> => {
    const { status } = await api.json<Pod>('GET', `${paths.pods}/${name}`);
    const { waiting, running } = status?.containerStatuses?.[0]?.state ?? {};
    return running === undefined ? `${waiting?.reason}: ${waiting?.message}` : 'running';
  };
  const becomes = (name: string, words: RegExp): Promise<true> =>
    until(`${name} is ${words}`, async () => words.test(await state(name)), 30_000);
  try {
    await makeBusybox(docker);
    await registry.push(docker, busybox, 'e2e/page:1');
    await run('pulled', page, 'IfNotPresent');
    await becomes('pulled', /^running$/);
    await run('missing', `${registry.address}/e2e/page:2`, 'Always');
    await becomes('missing', /^(ErrImagePull|ImagePullBackOff): .*manifest .*(unknown|not found)/);
    await registry.stop();
    await run('present', page, 'IfNotPresent');
    await becomes('present', /^running$/);
    await run('again', page, 'Always');
    // While the registry is down, an image that a node has pulled stands in for it.
    await becomes('again', /^running$/);
    await run('other', `${registry.address}/e2e/page:3`, 'Always');
    await becomes('other', /^(ErrImagePull|ImagePullBackOff): .*connection refused/);
    await run('never', `${registry.address}/e2e/none:1`, 'Never');
    await becomes('never', /^ErrImageNeverPull: /);
  } finally {
    await api.json('DELETE', `${paths.pods}?labelSelector=from%3Dregistry`);
    await until('their pods are gone', async () => (await api.pods('from=registry')).length === 0, 30_000);
    await registry.stop();
    // Their containers go a moment after their pods.
    for (const image of [page, busybox]) await until(`${image} is gone`, () => imageGone(image), 20_000);
  }
}, needingRegistry(test, register));

on('a pod that gives up what the level restricted asks for runs where that is enforced', async (cluster) => {
  const { api } = cluster.peer(2), namespace = 'guarded';
  const pods = `/api/v1/namespaces/${namespace}/pods`, command = ['/bin/sh', '-c', 'id -u; exec sleep 600'];
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await makeBusybox(docker);
  await api.json('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } });
  const podOf = (name: string, pod: object, own: object): object => ({
    metadata: { name }, spec: {
      terminationGracePeriodSeconds: 0, securityContext: pod,
      containers: [{ name: 'main', image: busybox, imagePullPolicy: 'Never', command, securityContext: own }],
    },
  });
  try {
    const refused = await api.send('POST', pods, podOf('free', {}, {}));
    assert.is(refused.status, 403);
    assert.match(refused.body, /violates PodSecurity .*: allowPrivilegeEscalation != false/);
    await api.json('POST', pods, podOf('confined',
      { runAsNonRoot: true, runAsUser: 1_000, seccompProfile: { type: 'RuntimeDefault' } },
      { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } }));
    await until('it says who it is', async () =>
      (await api.send('GET', `${pods}/confined/log`)).body === '1000\n', 30_000);
  } finally {
    await api.send('DELETE', `/api/v1/namespaces/${namespace}`);
    await until('its image is gone', () => imageGone(busybox), 20_000);
  }
});

on('a deleted Deployment leaves no container', async (cluster) => {
  const { api } = cluster.peer(2);
  await api.json<Deployment>('DELETE', `${paths.deployments}/hello?propagationPolicy=Foreground`);
  await until('no containers', async () => (await containers(cluster.peers)).length === 0, 60_000);
  await until('no pods', async () => (await api.pods()).length === 0, 10_000);
});

test.run();
