// The guards around NetworkPolicies, the nodes' own ports and cluster DNS, with real packets.

import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { answers, eventually, expectAnswers, gatewayOf, insidePod, node, resolve, service } from './fixtures.ts';

const shopIP = '10.96.0.20',
  shopNames = ['shop-1', 'shop-2', 'shop-3'];

async function podsOf(cluster, app, count) {
  return Promise.all((await cluster.readyPods(`app=${app}`, count)).map((pod) => insidePod(cluster, pod)));
}

function configure(cluster, data) {
  return cluster
    .peer(1)
    .kubectl('-n', 'kube-system', 'patch', 'configmap', 'shoal-network', '-p', JSON.stringify({ data }));
}

/** Runs a program, which prints a line when it is ready, until `body` ends. `body` can read its later lines. */
async function running(place, command, body) {
  const child = place.spawn(command);
  let output = '';
  child.stdout.on('data', (data) => {
    output += data;
  });
  child.stderr.pipe(process.stderr);
  try {
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit').then(() => assert.unreachable('it exited'))]);
    await body(() => [...new Set(output.trim().split('\n').slice(1))].sort());
  } finally {
    child.kill();
  }
}

/** Prints the datagrams that it gets over IPv4 and IPv6. */
const sink = node(`require('dgram').createSocket('udp6').on('message', (text) => console.log('' + text))
  .bind(5400, () => console.log('ready'))`);

/** Sends [text, from, to] in order. A datagram that isn't dropped arrives before the next one is sent. */
const send = (...datagrams) =>
  node(
    `(async () => { for (const [text, from, to] of JSON.parse(process.argv[1])) {
    const socket = require('dgram').createSocket(to.includes(':') ? 'udp6' : 'udp4');
    await new Promise((done) => socket.bind(0, from, done));
    if (!to.includes(':')) socket.setBroadcast(true);
    await new Promise((done, fail) => socket.send(text, 5400, to, (error) => (error ? fail(error) : setTimeout(done, 20))));
    socket.close();
  } })()`,
    JSON.stringify(datagrams),
  );

const shell = (place, ...commands) => place.ok(['sh', '-ec', commands.join('\n')]);

export function isolationTests(test) {
  let shop, payroll;

  test('a NetworkPolicy holds against IPv6, broadcasts and forged addresses', async (cluster) => {
    [shop, payroll] = await Promise.all([podsOf(cluster, 'shop', 3), podsOf(cluster, 'payroll', 2)]);
    const [first] = cluster.peers,
      { router } = cluster,
      [intruder, friend] = shop,
      [victim] = payroll;
    const free = victim.ip.replace(/\d+$/, '99'),
      gateway = gatewayOf(victim);
    const from = [friend.ip, free, gateway].map((ip) => ({ ipBlock: { cidr: `${ip}/32` } }));
    await first.apply({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'few' },
      spec: { podSelector: { matchLabels: { app: 'payroll' } }, ingress: [{ from }] },
    });
    await configure(cluster, { routedSourceRanges: router.ip });
    const ipv6 = (n) => [
      'echo 0 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6',
      `ip address add fe80::${n}/64 dev eth0 nodad`,
    ];
    await shell(victim, ...ipv6(1));
    await shell(intruder, ...ipv6(2), `ip address add ${free}/32 dev eth0`);
    await shell(router, `ip address add ${friend.ip}/32 dev lo`, `ip route add ${victim.ip} via ${first.ip}`);
    await expectAnswers(intruder, `${victim.ip}:8080`, ['no answer']);

    // A bridge hands frames for its reserved MAC addresses to the host, on the pod's own link.
    await running(first, sink, async (heard) => {
      for (const byte of ['00', '02', '0e']) {
        await shell(intruder, `ip neighbour replace ${gateway} lladdr 01:80:c2:00:00:${byte} dev eth0`);
        await intruder.ok(send([byte, free, gateway]));
      }
      await shell(intruder, `ip neighbour delete ${gateway} dev eth0`);
      await intruder.ok(send(['own address', intruder.ip, gateway]));
      await eventually('the honest datagram alone', async () => heard(), ['own address']);
    });

    await running(victim, sink, async (heard) => {
      async function attempts() {
        await intruder.ok(
          send(
            ['free address', free, victim.ip],
            ['IPv6', '::', 'ff02::1%eth0'],
            ['broadcast', intruder.ip, victim.ip.replace(/\d+$/, '255')],
          ),
        );
        await router.ok(send(['LAN', friend.ip, victim.ip]));
        await friend.ok(send(['allowed', friend.ip, victim.ip]));
        return heard();
      }
      await eventually('the allowed datagram alone', attempts, ['allowed']);
      // This also shows that each attempt works when nothing stops it.
      await configure(cluster, { sourceChecks: 'false' });
      await eventually('all datagrams', attempts, ['IPv6', 'LAN', 'allowed', 'broadcast', 'free address']);
    });
    await configure(cluster, { sourceChecks: null, routedSourceRanges: null });
    await shell(intruder, `ip address delete ${free}/32 dev eth0`);
    await shell(
      router,
      `ip address delete ${friend.ip}/32 dev lo`,
      `ip route delete ${victim.ip}`,
      'ip neighbour flush all',
    );
    assert.not.match(await first.ok(['ip', '-6', '-oneline', 'address']), 'shoalb');

    const setting = '/proc/sys/net/bridge/bridge-nf-call-iptables';
    await shell(first, `echo 0 >${setting}`);
    assert.equal(await answers(intruder, `${victim.ip}:8080`, { seconds: 1 }), ['no answer']);
    await eventually('the repair', () => first.ok(['cat', setting]), '1');
    assert.match(first.log(), 'bridge-nf-call-iptables was turned off');
    await first.kubectl('delete', 'networkpolicy', 'few');
  });

  test('non-members reach only what the settings allow', async (cluster) => {
    const { router } = cluster,
      [first] = cluster.peers,
      pod = `${shop[0].ip}:8080`,
      nodePort = `${first.ip}:30001`;
    const routes = (verb) =>
      ['10.244.0.0/16', '10.96.0.0/16'].map((range) => `ip route ${verb} ${range} via ${first.ip}`);
    await shell(router, ...routes('add'));
    await Promise.all(
      [pod, shopIP, `${gatewayOf(shop[0])}:53`].map((url) => expectAnswers(router, url, ['no answer'])),
    );
    await configure(cluster, { routedSourceRanges: '10.88.0.0/24', externalSourceRanges: '192.0.2.0/24' });
    await expectAnswers(router, nodePort, ['refused']);
    await Promise.all([
      expectAnswers(router, `${first.ip}:8001`, ['refused']),
      expectAnswers(router, pod, ['shop-1']),
      expectAnswers(router, shopIP, shopNames),
      expectAnswers(cluster.peer(3), nodePort, shopNames),
    ]);
    await configure(cluster, { routedSourceRanges: null, externalSourceRanges: null });
    await shell(router, ...routes('delete'));
  });

  test("a host's own DNS server keeps port 53 from Services, beside cluster DNS", async (cluster) => {
    // A pod has the first host's port 53/UDP.
    const { router } = cluster,
      [first, second, third] = cluster.peers;
    const program = node(`require('dgram').createSocket('udp4').bind(53, () => require('http')
      .createServer((_, response) => response.end('host\\n')).listen(53, '0.0.0.0', () => console.log('ready')))`);
    const addresses = () =>
      first.kubectl('get', 'service', 'dns', '-o', 'jsonpath={.status.loadBalancer.ingress[*].ip}');
    await running(second, program, async () => {
      await first.apply(
        service('dns', 'payroll', { type: 'LoadBalancer' }, { port: 53 }),
        service('dns-too', 'payroll', { externalIPs: [second.ip] }, { port: 53 }),
      );
      await eventually('the other nodes', addresses, `${first.ip} ${third.ip}`);
      for (const client of [router, second, shop[1], shop[2]]) await expectAnswers(client, `${second.ip}:53`, ['host']);
      await expectAnswers(router, `${first.ip}:53`, ['payroll-1', 'payroll-3']);
      for (const pod of [shop[0], shop[1]])
        assert.is(await pod.ok(resolve(gatewayOf(pod), 'shop.default.svc.cluster.local')), shopIP);
      await configure(cluster, { takeoverPorts: '53/TCP' });
      await expectAnswers(router, `${second.ip}:53`, ['payroll-1', 'payroll-3']);
    });
    await configure(cluster, { takeoverPorts: null });
    await first.kubectl('delete', 'service', 'dns', 'dns-too');
  });

  test('a pod whose egress is denied resolves cluster names only, at both of its nameservers', async (cluster) => {
    const [first] = cluster.peers;
    await first.apply({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'silent' },
      spec: { podSelector: { matchLabels: { app: 'payroll' } }, policyTypes: ['Egress'] },
    });
    await Promise.all(
      [shop[0], shop[1]].map((near) =>
        eventually(
          'a refusal',
          () => payroll[0].ok(resolve(gatewayOf(near), 'shop.default.svc.cluster.local', 'data.example.test')),
          `${shopIP} EREFUSED`,
        ),
      ),
    );
    await first.kubectl('delete', 'networkpolicy', 'silent');
  });
}
