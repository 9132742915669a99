// Pushed images survive the loss of any host, and a replacement pod starts while its registry is down. Needs root,
// Docker, containerd and docker-registry.
//
// Hosts 1 and 2 run pods in Docker, and hosts 3 and 4 in containerd. The applications are two busybox web servers.
// To try others, name archives and commands that keep running: `npm run trial images web.tar 'nginx' db.tar 'redis-server'`.

import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, present } from '../../cluster/assert.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import type { ImageList } from '../../cluster/protocol/image-store.ts';
import { startContainerd } from '../containerd.ts';
import type { Containerd } from '../containerd.ts';
import { busybox, makeBusybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, peerOn, shoalCommand } from '../e2e/host-cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { startHosts } from '../e2e/hosts.ts';
import { removePodVolumes } from '../../runtime/storage/volumes.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import { runTrial } from './runner/trial.ts';

const hosts = await startHosts({ lans: [0, 0, 0, 0], inMemory: true });
const peers = hosts.all.map(peerOn),
  daemons: Containerd[] = [],
  startMs = performance.now();
const host = (n: number): HostPeer => present(peers[n - 1], `host ${n}`);
const say = (line: string): void =>
  console.log(`${((performance.now() - startMs) / 1000).toFixed(0).padStart(4)} s  ${line}`);
const shoal = (on: HostPeer, ...args: string[]): Promise<string> =>
  on.ok([...shoalCommand, ...args, '--kubeconfig', on.kubeconfig]);
const eventually = <T>(what: string, check: () => Promise<T | false | undefined>): Promise<T> =>
  until(
    what,
    async () => (await check().catch(() => undefined)) || sleep(1_000, undefined),
    2 * patienceMs,
  ) as Promise<T>;

interface Application {
  readonly name: string;
  readonly source: string;
  readonly command: string;
}

async function found(): Promise<void> {
  await host(1).start();
  const token = await shoal(host(1), 'token', 'create');
  await Promise.all(
    [2, 3, 4].map(async (n) => {
      const dir = join(host(n).dir, 'cri'),
        flags: string[] = [];
      if (n > 2) {
        const daemon = await startContainerd(dir, (command) => host(n).spawn(command, join(dir, 'log')));
        daemons.push(daemon);
        flags.push('--runtime', 'containerd', '--container-runtime-endpoint', daemon.socket);
      }
      await host(n).start([...shoalCommand, 'join', `${host(1).ip}:7443`, '--token', token, ...flags]);
    }),
  );
  await allReady();
}

const allReady = (): Promise<boolean> =>
  eventually(
    'all nodes to be ready',
    async () => (await host(1).kubectl('get', 'nodes')).match(/ Ready /g)?.length === peers.length,
  );

/** Builds an image in host 1's Docker that no other host has. */
async function build(name: string): Promise<void> {
  const container = await host(1).docker.createContainer({
    Image: busybox,
    Cmd: ['sh', '-c', `echo ${randomUUID()} > /index.html`],
  });
  await container.start();
  await container.wait();
  const [repo = '', tag = 'latest'] = name.split(/:(?=[^/]*$)/);
  await container.commit({ repo, tag });
  await container.remove();
}

async function applications(): Promise<Application[]> {
  const [first, firstCommand = '', second, secondCommand = ''] = process.argv.slice(2);
  await makeBusybox(host(1).docker);
  if (first !== undefined && second !== undefined) {
    return [
      { name: 'web', source: first, command: firstCommand },
      { name: 'db:1', source: second, command: secondCommand },
    ];
  }
  await Promise.all([build('web'), build('db:1')]);
  return ['web', 'db:1'].map((name) => ({ name, source: name, command: 'httpd -f -p 8080' }));
}

async function startPods(
  via: HostPeer,
  label: string,
  wanted: readonly { image: string; command: string; on: HostPeer }[],
): Promise<Pod[]> {
  await via.apply(
    ...wanted.map(({ image, command, on }, index) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: `${label}-${index}`, labels: { round: label } },
      spec: {
        nodeName: on.name,
        terminationGracePeriodSeconds: 0,
        containers: [{ name: 'app', image, command: ['sh', '-c', command] }],
      },
    })),
  );
  const pods = await running(via, label, wanted.length);
  await via.kubectl('delete', 'pods', '-l', `round=${label}`);
  return pods;
}

const running = (via: HostPeer, label: string, count: number, except = ''): Promise<Pod[]> =>
  eventually(`the pods of ${label}`, async () => {
    const { items } = JSON.parse(await via.kubectl('get', 'pods', '-l', `round=${label}`, '-o', 'json')) as {
      items: Pod[];
    };
    const ready = items.filter(
      ({ spec, status }) => spec.nodeName !== except && status?.containerStatuses?.[0]?.ready === true,
    );
    return ready.length === count && ready;
  });

/** So that the next pod has to get its image from the store. */
async function emptyEngines(): Promise<void> {
  for (const { docker } of peers.slice(0, 2)) {
    const names = (await docker.listImages())
      .flatMap(({ RepoTags }) => RepoTags ?? [])
      .filter((tag) => tag.startsWith('shoal.dev/loaded:'));
    for (const name of names) await docker.getImage(name).remove({ force: true });
  }
  for (const { ctr } of daemons) {
    const rows = ctr('images', 'list')
      .split('\n')
      .map((line) => line.split(/\s+/));
    const digests = rows.filter(([name]) => name?.startsWith('shoal.dev/loaded:')).map((row) => row[2]);
    const names = rows.filter((row) => digests.includes(row[2])).map(([name = '']) => name);
    if (names.length > 0) ctr('images', 'remove', '--sync', ...names);
  }
}

const stored = async (via: HostPeer): Promise<ImageList['items']> =>
  (JSON.parse(await shoal(via, 'image', 'list', '-o', 'json')) as ImageList).items;

async function loseEachHost(apps: readonly Application[]): Promise<void> {
  for (const { name, source } of apps) say(await shoal(host(1), 'image', 'push', source, '--as', name));
  assert(
    (await stored(host(1))).every(({ copies }) => copies.length >= 3),
    'a push returns with three copies',
  );
  let hasRepaired = false;
  for (const victim of peers) {
    const survivors = peers.filter((peer) => peer !== victim),
      via = present(survivors[0], 'a survivor');
    const held = (await stored(via)).some(({ copies }) => copies.includes(victim.name));
    await emptyEngines();
    victim.cut();
    await eventually('the node to be NotReady', async () =>
      (await via.kubectl('get', 'node', victim.name)).includes('NotReady'),
    );
    await startPods(
      via,
      `without-${victim.name}`,
      survivors.flatMap((on) => apps.map(({ name, command }) => ({ image: name, command, on }))),
    );
    say(`without ${victim.name}: both applications started on the other three hosts`);
    if (held && !hasRepaired) {
      await eventually('three copies again', async () =>
        (await stored(via)).every(({ copies }) => copies.length === 3),
      );
      say(`the copies of ${victim.name} were made again elsewhere`);
      hasRepaired = true;
    }
    victim.heal();
    await allReady();
  }
}

/** Engines trust a registry on loopback as it is, so each lender has one there. No other host ever has. */
async function loseRegistry(apps: readonly Application[]): Promise<void> {
  const config = join(hosts.router.dir, 'registry.json'),
    address = '127.0.0.1:5000';
  const storage = { filesystem: { rootdirectory: join(hosts.router.dir, 'registry') } };
  writeFileSync(config, JSON.stringify({ version: '0.1', storage, http: { addr: address } }));
  const registries = [1, 3].map((n) =>
    host(n).spawn(['docker-registry', 'serve', config], join(host(n).dir, 'registry.log')),
  );
  const images = apps.map(({ name }) => `${address}/${name}`);
  for (const [index, { source }] of apps.entries()) {
    const image = present(images[index], 'an image');
    const loaded = source.endsWith('.tar')
      ? ((await host(1).ok(['docker', 'load', '-qi', source])).split(' ').at(-1) ?? '')
      : source;
    await host(1).ok(['docker', 'tag', loaded, image]);
    await eventually('the registry', () => host(1).ok(['docker', 'push', image]));
  }
  await shoal(host(1), 'image', 'remove', ...apps.map(({ name }) => name));
  await emptyEngines();
  // Docker lends one application, and containerd the other.
  const lenders = apps.map(({ command }, index) => ({ image: images[index] ?? '', command, on: host(1 + 2 * index) }));
  const pulled = await startPods(host(1), 'pulled', lenders);
  await host(2).kubectl('label', 'node', host(2).name, 'spare=yes');
  await host(2).kubectl('label', 'node', host(4).name, 'spare=yes');
  for (const registry of registries) registry.kill();

  for (const [index, { image, command }] of lenders.entries()) {
    const labels = { round: `replaced-${index}` },
      containers = [{ name: 'app', image, command: ['sh', '-c', command] }];
    await host(1).apply({
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: labels.round },
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { nodeSelector: { spare: 'yes' }, containers } },
      },
    });
    const [first] = await running(host(1), labels.round, 1),
      victim = present(
        peers.find(({ name }) => name === first?.spec.nodeName),
        'its host',
      );
    victim.cut();
    const [replacement] = await running(host(1), labels.round, 1, victim.name);
    const ids = [pulled[index], first, replacement].map((pod) => pod?.status?.containerStatuses?.[0]?.imageID);
    assert(new Set(ids).size === 1, `all pods run one digest: ${ids.join(', ')}`);
    say(`registry down: ${image} started on ${victim.name}, and after its loss on ${replacement?.spec.nodeName}`);
    victim.heal();
    await allReady();
  }
  say(await host(1).kubectl('get', 'events', '--field-selector=reason=RegistryUnavailable'));
}

const trial = {
  cluster: { peers, close: hosts.close },
  async beforeClose() {
    await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
    await Promise.all(daemons.map((daemon) => daemon.close()));
    for (const { dir } of peers) await removePodVolumes({ dir: join(dir, 'shoal'), log: console.log });
  },
};

await runTrial(trial, async () => {
  const [apps] = await Promise.all([applications(), found()]);
  await loseEachHost(apps);
  await loseRegistry(apps);
});
