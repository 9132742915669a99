// The pod network's adapter with real WireGuard, on one reachable host and two behind NAT. The adapter's process has
// exited before each check, so all that works here outlives a peer. Each host stands in for its pods with its first address.

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withWireguard } from '../../cluster/objects/network/node-wireguard.ts';
import { hasProgram } from '../../runtime/host/command.ts';
import { until } from '../e2e/cluster.ts';
import { needingHosts, startHosts } from '../e2e/hosts.ts';
import { addNat, publicAddresses } from '../trials/hosts/nat.ts';
import { nodeScript } from './wireguard-node.ts';

const missing = ['wg', 'wireguard-go'].find((program) => !hasProgram(program));
if (missing !== undefined) console.log(`SKIP the test of WireGuard needs the program ${missing}`);
const hostTest = missing === undefined ? needingHosts(test, false) : (name) => test.skip(name);

function nodeOf({ name, ip }, at, offered, detours = []) {
  const annotations = {
    'shoal.dev/peer-id': name,
    'shoal.dev/lans': `${ip.replace(/\d+$/, '0')}/24=${ip}`,
    'shoal.dev/behind-nat': publicAddresses[at - 1],
  };
  const node = {
    metadata: { name, annotations },
    spec: { podCIDR: `10.244.${at + 1}.0/24` },
    status: { addresses: [{ type: 'InternalIP', address: ip }] },
  };
  return withWireguard(node, offered && { ...offered, backend: 'wireguard', detours });
}

async function apply(host, nodes) {
  const input = { name: host.name, owner: host.dir, dir: join(host.dir, 'shoal'), backend: 'wireguard', nodes };
  const { code, stdout, stderr } = await host.run([process.execPath, nodeScript, JSON.stringify(input)]);
  assert.equal([code, stderr], [0, '']);
  return nodes && JSON.parse(stdout);
}

const deviceOf = async (host) => /shoalw\w+/.exec(await host.ok(['ip', 'link']))[0];
const pings = async (host, ip, bytes = 64) =>
  (await host.run(['busybox', 'ping', '-c', '1', '-W', '1', '-s', String(bytes), ip])).code === 0;

hostTest(
  'pod traffic crosses two NATs through a relay, never leaves in the clear, and ends when a node leaves',
  async () => {
    const { all, router, close } = await startHosts({ lans: [0, 1, 2], docker: false }),
      [one, two, three] = all;
    try {
      await addNat(router);
      await router.ok(
        ['nft', '-f', '-'],
        'table ip tap { chain c { type filter hook prerouting priority -400; ip daddr 10.244.0.0/16 counter; }; }',
      );
      const offers = await Promise.all(
        all.map((host) =>
          apply(
            host,
            all.map((each, at) => nodeOf(each, at, null)),
          ),
        ),
      );
      assert.not.ok(await pings(two, '10.244.1.1'), 'without keys, nothing passes');
      const keyFile = join(two.dir, 'shoal/wireguard.key');
      assert.is(statSync(keyFile).mode & 0o777, 0o600);
      assert.is(await two.ok(['wg', 'pubkey'], readFileSync(keyFile, 'utf8')), offers[1].publicKey);

      const nodes = all.map((host, at) =>
        nodeOf(host, at, offers[at], at === 1 ? [{ node: 'host-3', mtu: 1300 }] : []),
      );
      assert.equal(await apply(one, nodes), offers[0], 'a key outlasts a restart');
      await Promise.all([apply(two, nodes), apply(three, nodes)]);
      for (const [from, ip] of [
        [two, '10.244.3.1'],
        [three, '10.244.2.1'],
        [one, '10.244.3.1'],
        [one, two.ip],
        [two, three.ip],
      ]) {
        await until(`${from.name} to reach ${ip}`, () => pings(from, ip, 3_000), 60_000);
      }
      for (const port of ['7443', '8080'])
        three.spawn(['busybox', 'httpd', '-f', '-p', `0.0.0.0:${port}`, '-h', three.dir], join(three.dir, 'log'));
      const fetched = async (from, url) =>
        (await from.run(['timeout', '10', 'busybox', 'wget', '-O-', `http://${url}/none`])).stderr;
      await until(
        'the servers',
        async () =>
          /404/.test(await fetched(two, '10.244.3.1:8080')) && /404/.test(await fetched(three, '127.0.0.1:7443')),
        60_000,
      );
      assert.match(await fetched(two, '10.244.3.1:7443'), 'refused', 'peers must not come to depend on the tunnel');
      assert.match(await three.ok(['ip', 'route', 'get', '10.244.2.9']), /shoalw[^]* mtu 1300/);
      assert.not.match(await three.ok(['ip', 'route', 'get', '10.244.2.0']), 'mtu', 'trial probes keep the full MTU');

      await apply(one, nodes.slice(0, 2));
      assert.is(await one.ok(['wg', 'show', await deviceOf(one), 'peers']), offers[1].publicKey);
      assert.equal(
        await Promise.all([pings(three, '10.244.1.1'), pings(one, '10.244.3.1'), pings(two, '10.244.1.1')]),
        [false, false, true],
      );

      await two.ok(['ip', 'route', 'add', '10.244.1.0/25', 'via', '10.88.1.254']);
      assert.not.ok(await pings(two, '10.244.1.1'), "a route of the host's own leads nowhere");
      await two.ok(['ip', 'route', 'delete', '10.244.1.0/25']);
      await two.ok(['ip', 'link', 'delete', await deviceOf(two)]);
      await two.ok(['nft', 'flush ruleset']);
      assert.not.ok(await pings(two, '10.244.1.1'));
      assert.match(await router.ok(['nft', 'list', 'table', 'ip', 'tap']), 'packets 0 ');

      await Promise.all(all.map((host) => apply(host, null)));
      for (const host of all)
        assert.not.match(
          await host.ok(['sh', '-c', 'ip link; ip -4 route show table all; ip rule']),
          /shoalw|metric|fwmark/,
        );
    } finally {
      await close();
    }
  },
);

test.run();
