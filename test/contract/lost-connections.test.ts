// Tests the aborting of real TCP connections from a pod, its host and an outside client to a host that is cut off.

import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { defaultNetworkConfig } from '../../cluster/objects/network/network-config.ts';
import { rangesOfAddresses } from '../../cluster/objects/values/address-ranges.ts';
import { parseSubnet } from '../../cluster/objects/values/ipv4.ts';
import { openNetworkNamespace } from '../../runtime/engines/shared/container-process.ts';
import { canEndSockets } from '../../runtime/network/connections/sockets.ts';
import { needingHosts, startHosts } from '../e2e/hosts.ts';
import { until } from '../until.ts';
import type { serveTraffic } from './lost-connections-node.ts';

const [lost, kept] = ['10.244.1.5', '10.244.1.50'];
const lease = { uid: 'client', ip: '10.244.0.2' };
const children = [];

function start(host, program, args = [], wrapper = []) {
  const module = JSON.stringify(new URL('./lost-connections-node.ts', import.meta.url));
  const script = `import(${module}).then((it) => it.${program}(...${JSON.stringify(args)}))`;
  const child = host.spawn([...wrapper, process.execPath, '-e', script]);
  const events = new Set();
  createInterface(child.stdout).on('line', (line) => events.add(JSON.parse(line)));
  child.stderr.pipe(process.stderr);
  children.push(child);
  async function sees(...wanted) {
    for (const event of wanted) await until(event, () => events.has(event), 60_000);
  }
  let calls = 0;
  function call(...words) {
    calls += 1;
    child.stdin.write(`${JSON.stringify([calls, ...words])}\n`);
    return sees(`done ${calls}`);
  }
  return { pid: child.pid, sees, call };
}

const route = (name, clusterIP, nodePort, ips) => ({
  name: `default/${name}:80`,
  protocol: 'TCP',
  clusterIP,
  port: 80,
  nodePort,
  backends: ips.map((ip) => ({ ip, port: 80 })),
});

/** Sets up two hosts. `near` is a node with one pod. `far` stands in for another node, whose pods run echo servers. */
async function setUp({ all: [near, far], router }) {
  const peer = start(near, 'serveTraffic', [near.ip, near.dir] satisfies Parameters<typeof serveTraffic>);
  const pod = start(near, 'serveSockets', [], ['unshare', '--net']);
  const [host, server, outside] = [near, far, router].map((place) => start(place, 'serveSockets'));
  const commands = [...[lost, kept].map((ip) => `address add ${ip} dev lo`), `route add 10.244.0.0/24 via ${near.ip}`];
  await far.ok(['ip', '-batch', '-'], commands.join('\n'));
  await Promise.all([server.call('listen'), pod.call('listen')]);
  const nodes = [near, far].map(({ name, ip }, at) => ({
    name,
    address: ip,
    subnet: parseSubnet(`10.244.${at}.0/24`),
  }));
  const pods = [{ uid: lease.uid, hostPorts: [], ingress: null, egress: null }];
  const lans = [{ range: parseSubnet('10.88.0.0/24'), address: far.ip }];
  const config = { ...defaultNetworkConfig, backend: 'auto' };
  await peer.call('configure', { config, self: nodes[0], nodes: [nodes[0], { ...nodes[1], lans }], pods });
  await peer.call('apply', [route('db', '10.96.0.5', 30_005, [lost]), route('web', '10.96.0.6', 30_006, [kept])]);
  await peer.call('attach', { ...lease, id: 'sandbox', pid: pod.pid });
  return { peer, pod, host, server, outside };
}

needingHosts(test, false)('connections to a lost address end, and those to its neighbour stay', async () => {
  assert.ok(await canEndSockets(), 'this test needs a kernel with CONFIG_INET_DIAG_DESTROY');
  const hosts = await startHosts({ lans: [0, 0], docker: false });
  try {
    const [near, far] = hosts.all;
    const { peer, pod, host, server, outside } = await setUp(hosts);
    const open = (client, name, ip, port = 80) =>
      client.call('connect', name, ip, port).then(() => client.sees(`${name} open`));
    // Include an IPv4-mapped address, because some runtimes, such as Java, reach IPv4 addresses through IPv6 sockets.
    const doomed = { waiting: '10.96.0.5', sending: '10.96.0.5', direct: lost, idle: lost, mapped: `::ffff:${lost}` };
    const spared = { web: '10.96.0.6', neighbour: kept, node: far.ip };
    for (const client of [pod, host]) {
      await Promise.all(Object.entries({ ...doomed, ...spared }).map(([name, ip]) => open(client, name, ip)));
    }
    await Promise.all([open(outside, 'db', near.ip, 30_005), open(outside, 'web', near.ip, 30_006)]);
    await far.ok(['ip', 'route', 'change', '10.244.0.0/24', 'via', near.ip, 'src', lost]);
    await open(server, 'inbound', lease.ip);

    far.cut();
    await Promise.all([pod, host].map((client) => client.call('send', 'sending', 'lost')));
    await peer.call('apply', [route('db', '10.96.0.5', 30_005, []), route('web', '10.96.0.6', 30_006, [kept])]);
    await peer.call('loaded', lease);
    await peer.call('end', rangesOfAddresses([lost]));
    const aborted = Object.keys(doomed).map((name) => `${name} ECONNABORTED`);
    await host.sees(...aborted);
    // The sandbox isn't tracked yet, as after a restart of the peer. Until it is, only clients that send get a reset.
    await pod.call('send', 'idle', 'lost');
    await pod.sees('sending ECONNRESET', 'idle ECONNRESET');
    await peer.call('track', lease.ip, pod.pid);
    await pod.sees(...['waiting', 'direct', 'mapped', 'served'].map((name) => `${name} ECONNABORTED`));
    await outside.call('send', 'db', 'lost');
    await outside.sees('db ECONNRESET');

    await peer.call('refuse', [lost]);
    await peer.call('loaded', lease);
    for (const client of [pod, host]) {
      await client.call('connect', 'again', lost, 80);
      await client.sees('again ECONNREFUSED');
    }

    far.heal();
    await peer.call('refuse', []);
    await peer.call('loaded', lease);
    await near.ok(['ip', 'neighbour', 'flush', 'dev', 'eth0']);
    await open(pod, 'reused', lost);
    for (const [client, names] of [
      [pod, [...Object.keys(spared), 'reused']],
      [host, Object.keys(spared)],
      [outside, ['web']],
    ]) {
      await Promise.all(names.map((name) => client.call('send', name, 'echo')));
      await client.sees(...names.map((name) => `${name} echo`));
    }

    await peer.call('endToApi', { ip: far.ip, port: 80 });
    await pod.sees('node ECONNABORTED');
    await host.call('send', 'node', 'spared');
    await host.sees('node spared');

    // Test the conntrack reset alone: it is the only mechanism on a kernel that can't destroy sockets.
    await peer.call('resetFlowsTo', kept);
    await host.call('send', 'neighbour', 'lost');
    await host.sees('neighbour ECONNRESET');
  } finally {
    // Kill the children explicitly: closing the hosts misses the pod, which has its own network namespace.
    for (const child of children) child.kill();
    await hosts.close();
  }
});

needingHosts(test, false)("a process's namespace is opened only if the process is the sandbox's", async () => {
  assert.is(await openNetworkNamespace(process.pid, 'f'.repeat(64)), null);
  const own = await openNetworkNamespace(process.pid, readFileSync('/proc/self/cgroup', 'utf8'));
  assert.ok(own);
  await own.close();
});

test.run();
