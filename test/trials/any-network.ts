// The pod network on real hosts: behind NAT, in a cloud, on a cut LAN and on a narrow path. Arguments choose parts:
// `nat`, `lan` and `narrow` try the default backend and WireGuard, and `auto` tries that backend on four odd networks.
// Needs root and Docker. The first three parts also take WireGuard's tools and tcpdump, and `nat` QEMU.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../e2e/host-cluster.ts';
import type { Namespace } from '../e2e/hosts.ts';
import { replicatedObjects } from '../e2e/replicated-claim.ts';
import { answers, eventually, expectAnswers, insidePod, service, webPod, whoAmI } from '../e2e/three-hosts/fixtures.ts';
import { imageTests } from '../e2e/three-hosts/images.ts';
import { autoParts } from './any-network/auto.ts';
import { capturing } from './hosts/capture.ts';
import { publicAddresses, startBehindNat } from './hosts/nat.ts';
import { runParts } from './runner/parts.ts';
import { runTrial } from './runner/trial.ts';

type Inside = Awaited<ReturnType<typeof insidePod>>;

interface Network {
  start(): Promise<HostCluster>;
  run(cluster: HostCluster): Promise<void>;
}

/** Every request between pods carries it. */
const secret = 'for-the-pods-eyes-only';
const podAddresses = 'net 10.244.0.0/16';

const shoal = (peer: HostPeer, ...args: readonly string[]): Promise<string> =>
  peer.ok([...shoalCommand, ...args, '--dir', dirname(peer.kubeconfig)]);
const nft = (host: Namespace, text: string): Promise<string> => host.ok(['nft', '-f', '-'], text);
const devices = async (host: Namespace): Promise<string> =>
  (await host.ok(['ip', '-oneline', 'link'])).match(/shoal[vw]\w+/g)?.join() ?? '';
const setBackend = ({ peer }: HostCluster, backend: string): Promise<string> =>
  peer(1).kubectl(
    '-n',
    'kube-system',
    'patch',
    'configmap',
    'shoal-network',
    '-p',
    JSON.stringify({ data: { backend } }),
  );

async function step<Result>(what: string, work: () => Promise<Result>): Promise<Result> {
  const startMs = performance.now(),
    result = await work();
  console.log(`  ${what}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  return result;
}

async function webPods(cluster: HostCluster): Promise<readonly Inside[]> {
  await cluster
    .peer(1)
    .apply(...cluster.peers.map((_, at) => webPod('web', at + 1)), service('web', 'web', { clusterIP: '10.96.0.80' }));
  return Promise.all((await cluster.readyPods('app=web', cluster.peers.length)).map((pod) => insidePod(cluster, pod)));
}

/** Each pod downloads a megabyte from each other one, which sees it at its own address. */
async function expectMesh(pods: readonly Inside[]): Promise<void> {
  await Promise.all(
    pods.flatMap((from) =>
      pods
        .filter((to) => to !== from)
        .map(async (to) => {
          await expectAnswers(from, `${to.ip}:8080/cgi-bin/from?${secret}`, [from.ip]);
          const download = `timeout 15 busybox wget -qO- http://${to.ip}:8080/large | wc -c`;
          await eventually(
            `a download by ${from.name} from ${to.name}`,
            () => from.ok(['sh', '-c', download]),
            '1000000',
          );
        }),
    ),
  );
}

async function expectEncrypted(router: Namespace, work: () => Promise<unknown>): Promise<void> {
  const capture = await capturing(router, work);
  assert((await capture.count('udp port 51871')) > 0, "the capture has WireGuard's packets");
  assert(!capture.shows(secret), "a pod's text was readable");
  assert.equal(await capture.count(`${podAddresses} or udp port 8472`), 0);
}

function expectRoute(from: HostPeer, { ip }: Inside, pattern: RegExp): Promise<void> {
  return eventually(
    `a route of ${from.name} like ${pattern}`,
    async () => pattern.test(await from.ok(['ip', 'route', 'get', ip])),
    true,
  );
}

async function expectProblems(peer: HostPeer, reasons: readonly string[]): Promise<void> {
  const read = async (): Promise<string[]> =>
    JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')).problems.map(
      ({ reason, message }: { reason: string; message: string }) => (reasons.includes(reason) ? reason : message),
    );
  await eventually(`the problems that ${peer.name} lists`, read, reasons);
}

const networks: Readonly<Record<string, Network>> = {
  nat: {
    start: () => startBehindNat(40),
    async run(cluster) {
      const { peer, peers, router } = cluster,
        pods = await webPods(cluster),
        [, two, three] = pods as [Inside, Inside, Inside];
      await step('every pod reaches every other, encrypted', () =>
        expectEncrypted(router, async () => {
          await expectMesh(pods);
          await expectAnswers(two, `10.96.0.80/?${secret}`, ['web-1', 'web-2', 'web-3'], 30);
        }),
      );
      await step('only the reachable host votes', async () => {
        assert.equal(
          await peer(1).kubectl('get', 'nodes', '-o', 'jsonpath={..annotations.shoal\\.dev/behind-nat}'),
          publicAddresses.join(' '),
        );
        const voters = async (): Promise<string> =>
          JSON.parse(await peer(2).kubectl('get', '--raw', '/shoal/v1/status'))
            .members.flatMap(({ name, voter }: { name: string; voter: boolean }) => (voter ? [name] : []))
            .join();
        await eventually('the voters', voters, 'host-1');
        for (const each of peers) await expectProblems(each, ['TooFewVoters']);
      });
      await step('exec, logs, metrics and proxies from one NAT to the other', async () => {
        assert.equal(
          await peer(2).kubectl('exec', 'web-3', '--', 'sh', '-c', 'echo logged >/proc/1/fd/1; busybox hostname'),
          'web-3',
        );
        await eventually('the log', () => peer(2).kubectl('logs', 'web-3'), 'logged');
        assert.equal(
          (await peer(2).kubectl('exec', 'web-3', '--', 'sh', '-c', 'busybox yes | busybox head -c 500000')).length,
          499_999,
        );
        await eventually(
          'metrics',
          async () => (await peer(2).kubectl('top', 'nodes')).match(/^host-\d +\d+m/gm)?.length,
          3,
        );
        assert.match(
          await peer(2).kubectl('get', '--raw', '/api/v1/namespaces/default/services/web:80/proxy/'),
          /^web-\d$/,
        );
        assert.equal(await peer(2).kubectl('get', '--raw', '/api/v1/namespaces/default/pods/web-3/proxy/'), 'web-3');
        assert.equal(await whoAmI(peer(3), three), 'system:serviceaccount:default:default');
      });
      await step("a pod on the host's network behind NAT", async () => {
        const pod = webPod('hosted', 3);
        await peer(1).apply({ ...pod, spec: { ...pod.spec, hostNetwork: true } });
        await expectEncrypted(router, () =>
          Promise.all(
            [two, peer(1), peer(2)].map((from) => expectAnswers(from, `${peer(3).ip}:8080/ready?${secret}`, [])),
          ),
        );
      });
      await step('images', async () => {
        const tests: Promise<void>[] = [];
        imageTests((_name: string, body: (cluster: HostCluster) => Promise<void>) => tests.push(body(cluster)));
        await Promise.all(tests);
      });
      await step('a replicated volume with a copy at each site', async () => {
        await shoal(peer(1), 'backup', 'schedule', '--none');
        const [claim, pod] = replicatedObjects(busybox);
        await peer(1).apply(claim, {
          ...pod,
          spec: { ...pod.spec, nodeSelector: { 'kubernetes.io/hostname': 'host-2' } },
        });
        await until(
          'a write',
          () =>
            peer(1).kubectl(
              'exec',
              'replicated',
              '--',
              'sh',
              '-c',
              'echo kept >/data/file && busybox sync /data/file && echo ok',
            ),
          patienceMs,
        );
        await expectProblems(peer(1), ['TooFewVoters']);
        assert.match(await shoal(peer(1), 'volume', 'list'), /Healthy +3\/3/);
        await peer(1).kubectl('delete', 'pod/replicated', 'pvc/replicated');
      });
      await step("traffic outlives the relay's peer", async () => {
        await peer(1).stop('SIGKILL');
        assert.deepEqual(await answers(two, `${three.ip}:8080`, { times: 5 }), ['web-3']);
        await peer(1).start();
        await eventually('exec', () => peer(3).kubectl('exec', 'web-2', '--', 'busybox', 'hostname'), 'web-2');
      });
    },
  },
  lan: {
    start: () => startHostCluster({ lans: [0, 0, 0], inMemory: true }),
    async run(cluster) {
      const { peer, peers, router } = cluster,
        pods = await webPods(cluster),
        [one, two, three] = pods as [Inside, Inside, Inside];
      await step('direct routes, and no tunnel', async () => {
        assert((await capturing(router, () => expectMesh(pods))).shows(secret), 'the capture can see clear text');
        for (const each of peers) assert.equal(await devices(each), '');
      });
      await step('a cloud that drops pod addresses: WireGuard', async () => {
        await nft(
          router,
          'table bridge cloud { chain c { type filter hook forward priority 0; ip saddr 10.244.0.0/16 drop; }; }',
        );
        await expectMesh(pods);
        await expectProblems(peer(1), []);
      });
      await step('back to direct routes', async () => {
        await nft(router, 'delete table bridge cloud');
        for (const each of peers) await eventually(`no tunnel on ${each.name}`, () => devices(each), '');
        await expectMesh(pods);
      });
      const isolate = (on: string): Promise<unknown> =>
        Promise.all(
          [2, 3].map((n) => router.ok(['ip', 'link', 'set', `host-${n}`, 'type', 'bridge_slave', 'isolated', on])),
        );
      await step('two hosts lose their link: through the third', async () => {
        await isolate('on');
        await expectMesh(pods);
        await eventually('exec', () => peer(2).kubectl('exec', 'web-3', '--', 'busybox', 'hostname'), 'web-3');
        await expectProblems(peer(2), ['VotersRelayed']);
        await isolate('off');
        await expectProblems(peer(2), []);
      });
      await step('a switch to wireguard while pods run', async () => {
        await assert.rejects(setBackend(cluster, 'wiregaurd'), /backend must be one of/);
        await setBackend(cluster, 'wireguard');
        for (const [n, to] of [
          [1, two],
          [1, three],
          [2, one],
          [2, three],
          [3, one],
          [3, two],
        ] as const)
          await expectRoute(peer(n), to, /shoalw/);
        await expectEncrypted(router, () => expectMesh(pods));
      });
      await step('nothing leaks without the device, the rules or the settings', () =>
        expectEncrypted(router, async () => {
          await peer(1).kubectl('-n', 'kube-system', 'delete', 'configmap', 'shoal-network');
          await peer(2).stop('SIGKILL');
          assert.deepEqual(await answers(two, `${one.ip}:8080/?${secret}`), ['web-1']);
          await peer(2).ok(['ip', 'link', 'delete', await devices(peer(2))]);
          await nft(peer(2), 'flush ruleset');
          await two.ok(['sh', '-c', `busybox ping -c 2 -W 1 ${one.ip} && exit 1; true`]);
          await peer(2).start();
          await expectMesh(pods);
          assert.equal(
            await peer(1).kubectl(
              '-n',
              'kube-system',
              'get',
              'configmap',
              'shoal-network',
              '-o',
              'jsonpath={.data.backend}',
            ),
            'wireguard',
          );
        }),
      );
      await step('leaving revokes the key', async () => {
        const keyFile = join(dirname(peer(3).kubeconfig), 'wireguard.key'),
          privateKey = readFileSync(keyFile, 'utf8').trim();
        const publicKey = await peer(3).ok(['wg', 'pubkey'], privateKey);
        const known = async (): Promise<boolean> =>
          (await peer(1).ok(['wg', 'show', await devices(peer(1)), 'peers'])).includes(publicKey);
        assert(!(await peer(1).kubectl('get', 'nodes,secrets,configmaps', '-A', '-o', 'json')).includes(privateKey));
        assert(await known());
        await shoal(peer(3), 'leave', '--yes');
        await eventually('the key to go', known, false);
        await eventually('the device to go', () => devices(peer(3)), '');
        assert.doesNotMatch(await peer(3).ok(['sh', '-c', 'ip -4 route show table all; ip rule']), /10\.244|fwmark/);
        assert.throws(() => readFileSync(keyFile));
      });
    },
  },
  narrow: {
    start: () => startHostCluster({ lans: [0, 1], inMemory: true }),
    async run(cluster) {
      const { peer, peers, router } = cluster,
        pods = await webPods(cluster),
        [, two] = pods as [Inside, Inside];
      await step('a routed path uses WireGuard', () => expectEncrypted(router, () => expectMesh(pods)));
      await step('the MTU follows a path that silently drops large packets', async () => {
        await nft(
          router,
          'table ip narrow { chain c { type filter hook forward priority 0; meta l4proto udp ip length > 1400 drop; }; }',
        );
        await expectRoute(peer(1), two, /mtu 1328/);
        await expectMesh(pods);
        await expectProblems(peer(1), ['TooFewMembers']);
      });
      await step('and rises again', async () => {
        await nft(router, 'delete table ip narrow');
        for (const each of peers)
          await eventually('the full MTU', async () => (await each.ok(['ip', 'route'])).includes('mtu'), false);
      });
    },
  },
};

async function tryNetwork(network: Network): Promise<void> {
  const cluster = await step('the cluster forms', network.start);
  const trial = {
    cluster,
    async explain() {
      const show = 'wg show $(ip -oneline link | grep -o "shoalw[0-9a-f]*"); ip -4 route show table all | grep metric';
      for (const peer of cluster.peers)
        console.log(`\n── ${peer.name} ──\n${(await peer.run(['sh', '-c', show])).stdout}`);
    },
  };
  await runTrial(trial, () => network.run(cluster));
}

const parts = Object.entries(networks).map(([name, network]) => [
  name,
  { needs: `WireGuard, tcpdump${name === 'nat' ? ' and QEMU' : ''}`, run: () => tryNetwork(network) },
]);
await runParts({ ...Object.fromEntries(parts), ...autoParts });
