// The pod network, Services and NetworkPolicies, with real packets between three hosts.

import { spawnSync } from 'node:child_process';
import { open } from 'node:fs/promises';
import * as assert from 'uvu/assert';
import { vethName } from '../../../runtime/network/podnetwork/bridge.ts';
import { until } from '../cluster.ts';
import { answers, eventually, expectAnswers, gatewayOf, insidePod, resolve, service, webPod } from './fixtures.ts';
import { preparePrimary } from './self-fencing.ts';

const shopIP = '10.96.0.20',
  payrollIP = '10.96.0.21',
  stickyIP = '10.96.0.22',
  nearIP = '10.96.0.23';
const shopNames = ['shop-1', 'shop-2', 'shop-3'],
  payrollNames = ['payroll-1', 'payroll-3'];
let shop, payroll;

export function podNetworkTests(test) {
  test("pods get unique addresses from their node's subnet", async (cluster) => {
    // As on a host where Docker itself enabled forwarding, under each iptables backend.
    for (const peer of cluster.peers) await peer.ok(['iptables', '-P', 'FORWARD', 'DROP']);
    await cluster.peer(2).run(['iptables-legacy', '-w', '-P', 'FORWARD', 'DROP']);
    const ports = [
      { name: 'http', containerPort: 8080, hostPort: 8001 },
      { containerPort: 8080, hostPort: 8002 },
      { containerPort: 5353, hostPort: 53, protocol: 'UDP' },
    ];
    const first = cluster.peer(1);
    // Server-side apply can't express two ports with one container port.
    await first.ok(
      ['kubectl', '--kubeconfig', first.kubeconfig, 'create', '--validate=false', '-f', '-'],
      JSON.stringify(webPod('payroll', 1, { ports })),
    );
    await first.apply(
      ...[1, 2, 3].map((n) => webPod('shop', n)),
      webPod('payroll', 3),
      service('shop', 'shop', { type: 'NodePort', clusterIP: shopIP }, { nodePort: 30001 }),
      service('payroll', 'payroll', { type: 'NodePort', clusterIP: payrollIP }, { nodePort: 30002 }),
    );
    const enter = (pods) => Promise.all(pods.map((pod) => insidePod(cluster, pod)));
    shop = await enter(await cluster.readyPods('app=shop', 3));
    payroll = await enter(await cluster.readyPods('app=payroll', 2));
    const subnets = (await first.kubectl('get', 'nodes', '-o', 'jsonpath={..podCIDR}')).split(' ');
    assert.equal(subnets.toSorted(), ['10.244.0.0/24', '10.244.1.0/24', '10.244.2.0/24']);
    assert.equal(
      shop.map(({ ip }) => ip.replace(/\d+$/, '0/24')),
      subnets,
    );
    assert.is(new Set([...shop, ...payroll].map(({ ip }) => ip)).size, 5);
  });

  test('pods reach each other without NAT, directly on one LAN and through WireGuard beyond', async (cluster) => {
    await expectFullMesh(cluster);
    await expectRoutes(cluster, 'eth0', 'shoalw');
    assert.match(await shop[0].ok(['ip', 'link', 'show', 'eth0']), 'mtu 1440');
    assert.is(await shop[0].ok(['sh', '-c', `busybox wget -qO- http://${shop[2].ip}:8080/large | wc -c`]), '1000000');
    // The router has no route to pods, so an answer proves masquerading.
    await shop[0].ok(['busybox', 'ping', '-c', '1', cluster.router.ip]);
  });

  test('the backend can be switched to VXLAN and back while pods run', async (cluster) => {
    for (const [backend, near, far] of [
      ['vxlan', 'shoalv', 'shoalv'],
      ['auto', 'eth0', 'shoalv'],
      ['adaptive', 'eth0', 'shoalw'],
    ]) {
      const patch = JSON.stringify({ data: { backend } });
      await cluster.peer(1).kubectl('-n', 'kube-system', 'patch', 'configmap', 'shoal-network', '-p', patch);
      await expectRoutes(cluster, near, far);
      await expectFullMesh(cluster);
    }
  });

  test('a new sandbox takes over its address while the old network namespace lingers', async (cluster) => {
    const host = cluster.peer(3);
    const sandboxes = () => host.docker.listContainers({ filters: { name: ['POD_payroll-3'] } });
    const old = host.docker.getContainer((await sandboxes())[0].Id);
    // Sockets that are still closing hold a namespace just as this descriptor does.
    const namespace = await open(`/proc/${(await old.inspect()).State.Pid}/ns/net`);
    const linkIndexes = async (...filter) =>
      JSON.parse(await host.ok(['ip', '-json', 'link', 'show', ...filter])).map(({ ifindex }) => ifindex);
    const [oldLink] = await linkIndexes('dev', vethName(payroll[1].ip));
    await old.kill();
    await eventually(
      'the restart',
      () => host.kubectl('get', 'pod', 'payroll-3', '-o', 'jsonpath={..restartCount}'),
      '1',
    );
    payroll[1] = await insidePod(cluster, (await cluster.readyPods('app=payroll', 2))[1]);
    assert.not((await linkIndexes()).includes(oldLink), "the old sandbox's link is still there");
    await expectAnswers(shop[0], `${payroll[1].ip}:8080`, ['payroll-3']);
    await namespace.close();
  });

  test('a container port can have several host ports', async (cluster) => {
    for (const port of [8001, 8002]) {
      for (const client of [cluster.router, cluster.peer(1), payroll[0], shop[2]]) {
        await expectAnswers(client, `10.88.0.1:${port}`, ['payroll-1']);
      }
      await expectAnswers(cluster.peer(1), `127.0.0.1:${port}`, ['payroll-1']);
    }
  });
}

/** `near` is the device between the hosts of one LAN, and `far` the one to and from the third host. */
async function expectRoutes(cluster, near, far) {
  for (const [from, to, device] of [
    [1, 2, near],
    [2, 1, near],
    [1, 3, far],
    [3, 2, far],
  ]) {
    const route = () => cluster.peer(from).ok(['ip', 'route', 'get', shop[to - 1].ip]);
    const used = async () => /dev (eth0|shoal\w)/.exec(await route())?.[1];
    await eventually(`the route from host ${from} to host ${to}`, used, device);
  }
}

async function expectFullMesh(cluster) {
  for (const to of shop) {
    for (const from of shop) await expectAnswers(from, `${to.ip}:8080/cgi-bin/from`, [from.ip]);
    for (const host of cluster.peers) await expectAnswers(host, `${to.ip}:8080`, [to.name]);
  }
}

/** Allows no failure and no stranger. Some pods may be missing, since a busy node can be suspected for a moment. */
async function expectOnly(client, url, names) {
  const seen = await answers(client, url, { times: 30 });
  assert.ok(seen.length > 0 && seen.every((name) => names.includes(name)), `${url} from ${client.name}: ${seen}`);
}

export function serviceTests(test) {
  test('two applications on one port each get only their own requests', async (cluster) => {
    for (const [ip, nodePort, names] of [
      [shopIP, 30001, shopNames],
      [payrollIP, 30002, payrollNames],
    ]) {
      await Promise.all(
        cluster.peers.map(async (host, index) => {
          await expectAnswers(host, ip, names);
          await expectOnly(shop[index], ip, names);
          await expectOnly(cluster.router, `${host.ip}:${nodePort}`, names);
        }),
      );
    }
    await expectAnswers(cluster.peer(2), '127.0.0.1:30002', payrollNames, 4);
    assert.equal(await answers(shop[0], `${payrollIP}/cgi-bin/from`, { times: 20 }), [shop[0].ip]);
    assert.equal(await answers(shop[0], `${payrollIP}:81`), ['refused']);
  });

  test('floating addresses set on a running cluster serve the API and a load balancer', async (cluster) => {
    if (spawnSync('arping', ['-V']).error) return console.log('SKIP floating addresses need the program arping');
    const first = cluster.peer(1),
      { router } = cluster;
    const configure = (data) =>
      first.kubectl('-n', 'kube-system', 'patch', 'configmap', 'shoal-network', '-p', JSON.stringify({ data }));
    // The router has the first address of the range.
    await configure({ virtualIP: '10.88.0.100', loadBalancerRange: `${router.ip},10.88.0.101` });
    await first.apply(service('floating', 'shop', { type: 'LoadBalancer' }));
    await eventually(
      'the address',
      () => first.kubectl('get', 'service/floating', '-o=jsonpath={..ingress[*].ip}'),
      '10.88.0.101',
    );
    await expectAnswers(router, '10.88.0.101', shopNames);
    assert.equal(await answers(router, '10.88.0.101:30001'), ['refused']);
    const viaVirtualIp = [
      'kubectl',
      '--kubeconfig',
      first.kubeconfig,
      '--context',
      'virtual-ip',
      'get',
      '--raw',
      '/livez',
    ];
    await eventually('the API', () => router.ok(viaVirtualIp), 'ok');
    assert.not.match(await cluster.peer(3).ok(['ip', 'address']), ':shoal');
    await first.kubectl('delete', 'service/floating');
    await configure({ virtualIP: null, loadBalancerRange: null });
    for (const peer of cluster.peers)
      await eventually('no address', async () => (await peer.ok(['ip', 'address'])).includes(':shoal'), false);
  });

  // [sig-network] EndpointSlice should support a Service with multiple endpoint IPs specified in multiple EndpointSlices
  // [sig-network] EndpointSlice should support a Service with multiple ports specified in multiple EndpointSlices
  // [sig-network] Services should serve endpoints on same port and different protocols
  test('a Service merges its slices, and tells protocols on one port apart', async (cluster) => {
    const clusterIP = '10.96.0.29';
    const slice = ({ name, ip }, port) => ({
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      addressType: 'IPv4',
      metadata: { name: `${name}-${port.name}`, labels: { 'kubernetes.io/service-name': 'manual' } },
      endpoints: [{ addresses: [ip] }],
      ports: [{ port: 8080, ...port }],
    });
    const ports = [
      { name: 'a', port: 80 },
      { name: 'b', port: 81 },
      { name: 'c', port: 80, protocol: 'UDP' },
    ];
    const manual = (offered) => service('manual', '', { clusterIP, selector: undefined, ports: offered });
    const server = shop[2].spawn([process.execPath, '-e', udpServer, 'udp']);
    const client = shop[1].spawn([process.execPath, '-e', udpClient.replace('10.96.0.24', clusterIP)]);
    let heard = '';
    client.stdout.on('data', (data) => {
      heard = String(data).slice(0, 3);
    });
    try {
      await cluster
        .peer(1)
        .apply(
          manual(ports),
          slice(shop[0], { name: 'a' }),
          slice(shop[2], { name: 'a' }),
          slice(shop[0], { name: 'b' }),
          slice(shop[2], { ...ports[2], port: 5300 }),
        );
      await expectAnswers(shop[1], clusterIP, ['shop-1', 'shop-3']);
      await expectAnswers(shop[1], `${clusterIP}:81`, ['shop-1']);
      await cluster.peer(1).apply(manual(ports.slice(2)));
      await expectAnswers(shop[1], clusterIP, ['refused']);
      heard = '';
      await eventually('a UDP answer', async () => heard, 'udp');
    } finally {
      for (const child of [client, server]) child.kill();
    }
  });

  test('the proxy subresources reach pods on other hosts', async (cluster) => {
    const get = (target) => cluster.peer(2).kubectl('get', '--raw', `/api/v1/namespaces/default/${target}/proxy/`);
    assert.is(await get('pods/shop-3'), 'shop-3');
    assert.match(await get('services/payroll:http'), /^payroll-[13]$/);
  });

  test("Local traffic policies keep traffic on the node and preserve the client's address", async (cluster) => {
    const { router } = cluster;
    const policies = { internalTrafficPolicy: 'Local', externalTrafficPolicy: 'Local' };
    await cluster
      .peer(1)
      .apply(service('near', 'payroll', { type: 'LoadBalancer', clusterIP: nearIP, ...policies }, { nodePort: 30003 }));
    const fields = 'jsonpath={.spec.healthCheckNodePort} {.status.loadBalancer.ingress[*].ip}';
    await eventually(
      'the load balancer',
      () => cluster.peer(1).kubectl('get', 'service', 'near', '-o', fields),
      '29000 10.88.0.1 10.88.1.3',
    );
    await expectAnswers(shop[2], nearIP, ['payroll-3'], 20);
    await expectAnswers(router, '10.88.0.1', ['payroll-1'], 20);
    await expectAnswers(router, '10.88.0.1:30003/cgi-bin/from', [router.ip]);
    await expectAnswers(shop[1], '10.88.0.2:30003', payrollNames);
    await Promise.all([
      expectAnswers(router, '10.88.0.2:30003', ['no answer']),
      expectAnswers(shop[1], nearIP, ['no answer']),
    ]);
    const health = async (ip) =>
      /HTTP\/1.1 (\d+)/.exec((await router.run(['busybox', 'wget', '-SO-', `http://${ip}:29000/healthz`])).stderr)?.[1];
    await eventually('health checks', () => Promise.all(['10.88.0.1', '10.88.0.2'].map(health)), ['200', '503']);
  });

  test('source ranges guard a load balancer, and external IPs are served', async (cluster) => {
    const { router } = cluster;
    const spec = { type: 'LoadBalancer', loadBalancerSourceRanges: ['10.88.1.0/24'], externalIPs: ['192.0.2.7'] };
    await cluster.peer(1).apply(service('guarded', 'shop', spec, { port: 81 }));
    // The router connects from its address on the LAN of the host that it asks.
    await expectAnswers(router, '10.88.1.3:81', shopNames);
    await expectAnswers(router, '10.88.0.1:81', ['no answer']);
    await router.ok(['ip', 'route', 'add', '192.0.2.7', 'via', '10.88.0.2']);
    await expectAnswers(router, '192.0.2.7:81', shopNames);
  });

  test('a NetworkPolicy blocks packets on a host and between hosts', async (cluster) => {
    const first = cluster.peer(1),
      labelled = (app) => ({ matchLabels: { app } });
    const policy = (name, spec) => ({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name },
      spec,
    });
    const expectAll = (clients, to, answer) =>
      Promise.all(clients.map((client) => expectAnswers(client, `${to.ip}:8080`, [answer])));
    await first.apply(policy('deny', { podSelector: labelled('payroll') }));
    await expectAll([...shop, payroll[1]], payroll[0], 'no answer');
    await expectAll([first], payroll[0], 'payroll-1');
    await expectAll(payroll, shop[1], 'shop-2');

    const ingress = [{ from: [{ podSelector: labelled('shop') }], ports: [{ port: 'http' }] }];
    const to = [{ ipBlock: { cidr: '10.244.0.0/16', except: [`${shop[1].ip}/32`] } }];
    const egress = [{ to, ports: [{ port: 8000, endPort: 8100 }, { protocol: 'SCTP' }] }];
    await first.apply(policy('allow', { podSelector: labelled('payroll'), ingress, egress }));
    await expectAll(shop, payroll[0], 'payroll-1');
    await expectAnswers(shop[1], payrollIP, payrollNames);
    await Promise.all([expectAll([payroll[1]], payroll[0], 'no answer'), expectAll(payroll, shop[1], 'no answer')]);
    await expectAll(payroll, shop[0], 'shop-1');

    await first.kubectl('delete', 'networkpolicy', '--all');
    await expectAll([payroll[1]], payroll[0], 'payroll-1');
  });
}

const udpServer = `const socket = require('dgram').createSocket('udp4').bind(5300);
  socket.on('message', (_, from) => socket.send(process.argv[1], from.port, from.address));`;
const udpClient = `const socket = require('dgram').createSocket('udp4').on('message', (text) => console.log('' + text));
  setInterval(() => socket.send('?', 80, '10.96.0.24'), 100);`;

export function networkFaultTests(test) {
  test('Services and sessions outlive the peer, and a steady UDP client follows its endpoints', async (cluster) => {
    const [first, second] = cluster.peers;
    const udpService = (app) => service('udp', app, { clusterIP: '10.96.0.24' }, { protocol: 'UDP', targetPort: 5300 });
    const servers = [...shop, ...payroll].map((pod) => pod.spawn([process.execPath, '-e', udpServer, pod.name]));
    const client = shop[1].spawn([process.execPath, '-e', udpClient]);
    let heard = '';
    client.stdout.on('data', (data) => {
      heard = String(data).split('-')[0];
    });
    const sessions = () => Promise.all([shop[1], second].map((from) => answers(from, stickyIP, { times: 20 })));
    try {
      await first.apply(
        service('sticky', 'shop', { clusterIP: stickyIP, sessionAffinity: 'ClientIP' }),
        udpService('shop'),
      );
      await eventually('a UDP answer', async () => heard, 'shop');
      const before = await sessions();
      for (const seen of before) assert.match(seen.join(), /^shop-\d$/);

      await second.stop();
      await expectOnly(shop[1], payrollIP, payrollNames);
      // The first query meets the closed port, and the kernel sends the next ones to another node.
      const lookup = resolve(gatewayOf(shop[1]), 'shop.default.svc.cluster.local');
      await eventually('an answer from the standby', () => shop[1].ok(lookup), shopIP);
      await expectOnly(cluster.router, `${second.ip}:30002`, payrollNames);
      await first.apply(udpService('payroll'));
      await second.start();
      await eventually('a UDP answer from the new endpoints', async () => heard, 'payroll');
      // While its peer was down, this host's own pod may have left the endpoints and lost its sessions.
      const kept = (all) => all.filter((_, index) => before[index][0] !== 'shop-2');
      assert.equal(kept(await sessions()), kept(before));
    } finally {
      for (const child of [client, ...servers]) child.kill();
    }
  });

  test('a datagram shows whose rules are loaded', async (cluster) => {
    const first = cluster.peer(1),
      [bridge] = (await first.ok(['ip', 'link'])).match(/shoalb\w+/);
    const script = `const { isCanaryDropped } = await import('${import.meta.resolve('../../../runtime/network/nftables/canary.ts')}');
      console.log(await isCanaryDropped('${bridge}'), await isCanaryDropped('shoalb00000000'));`;
    assert.is((await first.ok([process.execPath, '--input-type=module', '-e', script])).trim(), 'true false');
  });

  test('rules, links and routes come back after someone removes them', async (cluster) => {
    const first = cluster.peer(1);
    await first.ok(['nft', 'flush', 'ruleset']);
    await expectAnswers(shop[0], payrollIP, payrollNames);
    for (const link of new Set((await first.ok(['ip', 'link'])).match(/shoal[bvw]\w+/g))) {
      await first.ok(['ip', 'link', 'delete', link]);
    }
    await expectAnswers(shop[0], shopIP, shopNames);
  });

  // The host stays cut off for the next test.
  test('a primary that fences itself by the API stops when its host is cut off, and stays down', async (cluster) => {
    const third = cluster.peer(3),
      primary = await preparePrimary(third, shop[2]);
    try {
      primary.start();
      await primary.reaches('serving');
      third.cut();
      const cutMs = Date.now();
      await primary.reaches('fenced by 503');
      primary.start();
      await primary.reaches('fenced by 503');
      assert.not(primary.statesSince(cutMs).includes('serving'));
    } finally {
      primary.stop();
    }
  });

  test('a host without a quorum serves from its own pod, which keeps its address in a new sandbox', async (cluster) => {
    const third = cluster.peer(3);
    await Promise.all([
      expectAnswers(third, shopIP, ['shop-3'], 30),
      expectAnswers(shop[0], shopIP, ['shop-1', 'shop-2']),
    ]);
    await third.docker.getContainer(shop[2].sandbox).kill();
    const filters = { label: ['dev.shoal.pod.name=shop-3', 'dev.shoal.kind=sandbox'] };
    await until(
      'a new sandbox',
      async () => (await third.docker.listContainers({ filters })).some(({ Id }) => Id !== shop[2].sandbox),
      60_000,
    );
    await expectAnswers(third, shopIP, ['shop-3'], 30);
    third.heal();
    await expectAnswers(shop[0], shopIP, shopNames);
  });
}
