// Two hosts with the backend `auto`, on networks that are not one plain LAN: pod traffic must pass, or Shoal must
// say why it doesn't.

import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { makeBusybox } from '../../docker.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs, peerOn, readyPods, shoalCommand } from '../../e2e/host-cluster.ts';
import type { HostPeer } from '../../e2e/host-cluster.ts';
import { startHosts } from '../../e2e/hosts.ts';
import type { Namespace } from '../../e2e/hosts.ts';
import { eventually, insidePod, webPod } from '../../e2e/three-hosts/fixtures.ts';
import { removePodVolumes } from '../../../runtime/storage/volumes.ts';
import { runTrial } from '../runner/trial.ts';

/** The first host has founded a cluster. */
interface Pair {
  readonly one: HostPeer;
  readonly two: HostPeer;
  readonly router: Namespace;
  readonly token: string;
}

interface Network {
  readonly lans: readonly number[];
  run(pair: Pair): Promise<void>;
}

const ip = (host: Namespace, ...lines: readonly string[]): Promise<string> =>
  host.ok(['ip', '-batch', '-'], `${lines.join('\n')}\n`);
const nft = (host: Namespace, hook: string, rule: string): Promise<string> =>
  host.ok(['nft', '-f', '-'], `table ip site { chain c { type ${hook}; ${rule}; }; }`);

async function shoal(peer: HostPeer, ...args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await peer.run([...shoalCommand, ...args, '--dir', dirname(peer.kubeconfig)]);
  return stdout + stderr;
}

async function says(peer: HostPeer, command: readonly string[], pattern: RegExp): Promise<void> {
  let output = '';
  await until(String(pattern), async () => pattern.test((output = await shoal(peer, ...command))), patienceMs).catch(
    () => assert.match(output, pattern),
  );
  console.log(`  shoal ${command[0]}: ${output.split('\n').find((line) => pattern.test(line))}`);
}

/** Joins the second host and runs a pod on each. Returns a check that each pod can download a megabyte from the other. */
async function join({ one, two, token }: Pair, member = one.ip): Promise<() => Promise<void>> {
  await two.start([...shoalCommand, 'join', `${member}:7443`, '--token', token]);
  await one.apply(webPod('web', 1), webPod('web', 2));
  const pods = await Promise.all(
    (await readyPods(one, 'app=web', 2)).map((pod) => insidePod({ peers: [one, two] }, pod)),
  );
  return async () => {
    for (const [from, to] of [pods, pods.toReversed()]) {
      const download = `timeout 5 busybox wget -qO- http://${to?.ip}:8080/large | wc -c`;
      await eventually(`a download by ${from?.name}`, () => from?.ok(['sh', '-c', download]), '1000000');
    }
  };
}

const networks: Readonly<Record<string, Network>> = {
  'public-and-private': {
    lans: [0, 1],
    async run(pair) {
      const { one, two, router } = pair;
      await ip(router, 'link add private up type bridge');
      for (const [at, host] of [one, two].entries()) {
        const netns = await host.ok(['ip', 'netns', 'identify']);
        await ip(router, `link add private${at} up master private type veth peer name eth1 netns ${netns}`);
        await ip(host, `address add 192.168.7.${at + 1}/24 dev eth1`, 'link set eth1 up');
      }
      await (
        await join(pair, '192.168.7.1')
      )();
      assert.match(await two.ok(['ip', 'route']), /10\.244\.0\.0\/24 via 192\.168\.7\.1 dev eth1/);
    },
  },
  'host-route': {
    lans: [0, 0],
    async run(pair) {
      const { one, two, router } = pair,
        downloads = await join(pair);
      await downloads();
      await ip(one, `route add ${two.ip}/32 via ${router.ip}`);
      await until('both ends to tunnel', async () => /dev shoalv/.test(await two.ok(['ip', 'route'])), patienceMs);
      await downloads();
      await nft(two, 'filter hook forward priority 0', 'policy drop');
      await says(one, ['status'], /host-2 forwards no pod traffic to host-1/);
      await says(two, ['doctor'], /accept traffic from and to 10\.244\.0\.0\/16/);
      await two.stop();
      await says(two, ['doctor'], /accept traffic from and to 10\.244\.0\.0\/16/);
    },
  },
  'narrow-path': {
    lans: [0, 1],
    async run(pair) {
      const { one, two, router } = pair;
      await ip(router, 'link set lan0 mtu 1400', 'link set lan1 mtu 1400');
      for (const host of [one, two])
        await nft(host, 'filter hook prerouting priority -450', 'ip frag-off & 0x3fff != 0 drop');
      const hasPing = (await two.run(['ping', '-V'])).code === 0;
      if (hasPing) await says(two, ['doctor', `${one.ip}:7443`], /mtu: "1350"/);
      // The kernel has just learned the path's MTU, which a tunnel's packets would never have taught it.
      await ip(two, 'route flush cache');
      const downloads = await join(pair);
      await says(one, ['status'], /loses packets over 1350 bytes/);
      await says(two, ['doctor'], /mtu: "1350"/);
      await one.kubectl('-n', 'kube-system', 'patch', 'configmap', 'shoal-network', '-p', '{"data":{"mtu":"1350"}}');
      await downloads();
      await says(two, ['doctor'], /no node reports a broken path/);
    },
  },
  nat: {
    lans: [0, 1],
    async run({ one, two, router, token }) {
      const joining = ['join', `${one.ip}:7443`, '--token', token],
        doctor = ['doctor', `${one.ip}:7443`];
      await says(two, doctor, /can connect to 10\.88\.1\.2:7443/);
      await says(two, [...joining, '--node-ip', '127.0.1.1'], /is a loopback address/);
      await says(two, [...joining, '--node-ip', one.ip], /is that of the member/);
      await router.ok(
        ['nft', '-f', '-'],
        `table ip nat {
        chain out { type nat hook postrouting priority 100; oifname lan0 masquerade; }
        chain in { type filter hook forward priority 0; oifname lan1 ct state new drop; }; }`,
      );
      await says(two, doctor, /sees this machine as 10\.88\.0\.254.* behind NAT/);
      await two.start([...shoalCommand, ...joining, '--node-ip', two.ip]);
      await says(one, ['status'], /The backend auto can't reach pods behind NAT, on host-2/);
      await says(one, ['status'], /host-1 gets no answer over the pod network from host-2/);
    },
  },
};

export const autoParts = Object.fromEntries(
  Object.entries(networks).map(([name, network]) => [`auto/${name}`, { run: () => tryNetwork(network) }]),
);

async function tryNetwork(network: Network): Promise<void> {
  const hosts = await startHosts({ lans: network.lans, inMemory: true }),
    peers = hosts.all.map(peerOn),
    [one, two] = peers;
  const trial = {
    cluster: { peers, close: hosts.close },
    async beforeClose() {
      await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
      for (const { kubeconfig } of peers) await removePodVolumes({ dir: dirname(kubeconfig), log: console.log });
    },
  };
  await runTrial(trial, async () => {
    assert(one !== undefined && two !== undefined);
    await Promise.all([
      one.start([...shoalCommand, 'start', '--pod-network', 'auto']),
      ...peers.map(({ docker }) => makeBusybox(docker)),
    ]);
    await network.run({
      one,
      two,
      router: hosts.router,
      token: (await shoal(one, 'token', 'create')).split('\n')[0] ?? '',
    });
  });
}
