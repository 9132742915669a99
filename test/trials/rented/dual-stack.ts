// Servers behind 1:1 NAT serve IPv6 visitors, their AAAA records follow them, and a revoked DNS key is reported while
// all are well.

import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { externalDnsImage, legoImage } from '../../../runtime/admin/ingress/images.ts';
import { until } from '../../e2e/cluster.ts';
import { addIpv6, shell, visitor } from '../../e2e/dual-stack.ts';
import { shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import { service, webSpec, workload } from '../../e2e/three-hosts/fixtures.ts';
import { startPebble } from '../acme/pebble.ts';
import { makeTraefik } from '../acme/traefik.ts';
import { say } from '../guestbook/stage.ts';
import { runTrial } from '../runner/trial.ts';
import { startBind, zone } from './bind.ts';

export async function dualStack(): Promise<void> {
  const cluster = await startHostCluster({ lans: [0, 0, 0], workers: 1, inMemory: true });
  const { router, peers } = cluster;
  const [first] = peers;
  const publicAddresses = [1, 2, 3].map((n) => `203.0.113.${n}`);
  const status = async () => JSON.parse(await first.kubectl('get', '--raw', '/shoal/v1/status'));

  async function shoal(command, variables = '') {
    const output = await shell(
      first,
      `${variables} KUBECONFIG=${first.kubeconfig} ${shoalCommand.join(' ')} ${command} 2>&1`,
    );
    say(`$ shoal ${command}\n${output}`);
    return output;
  }

  const reasons = async () =>
    (await status()).problems.map(({ reason }) => reason).filter((reason) => /Dns|Ipv6|Unreachable/.test(reason));

  /** All TCP ports of a test host that accept the router's connection. */
  const openPorts = (address) =>
    router.ok([
      'python3',
      '-c',
      `import socket
print(*[port for port in range(1, 65536) if socket.socket(socket.AF_INET6).connect_ex(('${address}', port)) == 0])`,
    ]);

  const trial = {
    cluster,
    explain: () => first.kubectl('-n', 'shoal-ingress', 'logs', 'deploy/external-dns', '--tail=20').then(console.log),
  };

  await runTrial(trial, async () => {
    const addresses = await addIpv6(router, peers);
    const bind = await startBind(router, []);
    const records = (type) => async () => (await bind.resolve(zone, type)).addresses;
    const pebble = await startPebble(router, { dnsServer: `${router.ip}:53` });
    const nat = peers.map(({ ip }, at) => `ip daddr ${publicAddresses[at]} dnat to ${ip};`).join(' ');
    await shell(
      router,
      'ip route add 203.0.113.0/24 dev lan0',
      `nft 'table ip nat { chain out { type nat hook output priority -100; ${nat} }; }'`,
      // lego finds the zone's name server through the hosts' resolver, whichever that is.
      `nft 'table ip nat { chain in { type nat hook prerouting priority -100; udp dport 53 ip daddr != 10.244.0.0/16 dnat to ${router.ip}; }; }'`,
    );
    await Promise.all(
      peers.map(async (peer, at) => {
        await makeTraefik(peer.docker);
        for (const [program, image] of [
          ['external-dns', externalDnsImage],
          ['lego', legoImage],
        ])
          await shell(peer, `${import.meta.dirname}/make-image.sh "$(command -v ${program})" ${image}`);
        await first.kubectl('annotate', 'node', peer.name, `shoal.dev/public-address=${publicAddresses[at]}`);
      }),
    );
    const enable = `ingress enable --dns rfc2136 --zone ${zone}`;
    assert.match(
      await shoal(`${enable} --acme you@example.com ${pebble.flags.join(' ')}`, bind.credential),
      'and read it back',
    );
    const spec = webSpec();
    spec.containers[0].command[2] = spec.containers[0].command[2].replace('REMOTE_ADDR', 'HTTP_X_FORWARDED_FOR');
    await first.apply(workload('Deployment', 'web', spec), service('web', 'web', { type: 'NodePort' }));
    const serve = (host) =>
      first.kubectl('create', 'ingress', host, `--rule=${host}/*=web:80`, '--annotation=shoal.dev/tls-acme=true');
    const seenAs = (host, address, ...flags) =>
      router.ok([
        'curl',
        '-sSf',
        '-m',
        '8',
        '--cacert',
        pebble.rootFile,
        '--resolve',
        `${host}:443:${address}`,
        ...flags,
        `https://${host}/cgi-bin/from`,
      ]);
    await serve(zone);
    await expect('the A records', records('A'), publicAddresses);

    assert.is(await openPorts(addresses[0]), '');
    assert.match(await shoal('ingress ipv6 on', '!'), 'nothing was changed');
    assert.not.match(await shoal('ingress ipv6 on --yes'), 'Warning');
    await expect('the open IPv6 ports', () => openPorts(addresses[0]), '80 443');
    // Its record is not Shoal's, so it is proved over HTTP.
    const ipv6Only = `six.${zone}`;
    await bind.update(`add ${ipv6Only} 30 AAAA ${addresses[2]}`);
    await serve(ipv6Only);
    await expect(
      'a name with only an AAAA record',
      () => seenAs(ipv6Only, `[${addresses[2]}]`, '--interface', visitor),
      visitor,
    );
    await first.kubectl('delete', 'ingress', ipv6Only);
    await expect('the AAAA records', records('AAAA'), addresses.toSorted());
    for (const [at, peer] of peers.entries()) {
      await expect(`${peer.name} over IPv6`, () => seenAs(zone, `[${addresses[at]}]`, '--interface', visitor), visitor);
      await expect(`${peer.name} through NAT`, () => seenAs(zone, publicAddresses[at]), router.ip);
      assert.match(await shell(peer, 'ip -6 route show default'), 'proto ra');
    }

    const { name: leader } = (await status()).members.find((member) => member.leader);
    await shell(
      router,
      `nft 'table bridge cut { chain in { type filter hook prerouting priority 0; iifname "${leader}" ether type ip6 drop; }; }'`,
    );
    await expect(
      "the leader's IPv6 is cut",
      records('AAAA'),
      addresses.filter((_, at) => peers[at].name !== leader).sort(),
    );
    assert.equal([await records('A')(), await reasons()], [publicAddresses, ['Ipv6Unavailable']]);
    await shoal('ingress ipv6 off');
    await expect('no AAAA records', records('AAAA'), []);
    assert.not.match(await bind.all(), '_shoal-aaaa');

    bind.setWritable(false);
    const aDayLater = JSON.stringify({ spec: { test: { atMs: Date.now() - 86_400_000 } } });
    await first.kubectl('-n', 'shoal-ingress', 'patch', 'dnsendpoint', 'dns', '--type=merge', '-p', aDayLater);
    await expect('the revoked key is reported', reasons, ['DnsTestFailed']);
    bind.setWritable(true);
    await shoal(enable);
    assert.equal([await records('A')(), await reasons()], [publicAddresses, []]);
  });
}

async function expect(what, look, expected) {
  const startMs = performance.now();
  let last;
  await until(
    what,
    async () => `${(last = await look().catch(String))}` === `${expected}` || sleep(2_000, false),
    200_000,
  ).catch(() => assert.equal(last, expected, what));
  say(`${what}, after ${Math.round((performance.now() - startMs) / 1000)} s: ${expected}`);
}
