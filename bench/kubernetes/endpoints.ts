// One endpoint change among 5,000 Services: from the write of the EndpointSlice until a TCP connection to the cluster
// IP reaches the new endpoint. The endpoints are two listeners of this process, on an address of the node.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { serviceNameLabel } from '../../cluster/objects/objects.ts';
import type { Service } from '../../cluster/objects/types.ts';
import { count, median, sizeFrom } from '../figures.ts';
import { inParallel } from './workload.ts';
import type { Figure, Setup, Workload } from './workload.ts';

export const endpoints: Workload = { needsNode: true, rounds: 1, run };

const changes = 15,
  clients = 32,
  servicePort = 80;
/** kube-proxy updates at most once a second, and that wait shouldn't count against it. */
const pauseMs = 1_300;
const pollMs = 2,
  connectTimeoutMs = 200,
  giveUpMs = 600_000;

async function run({ api, namespace }: Setup): Promise<Figure[]> {
  const total = Math.max(changes, sizeFrom('SHOAL_BENCH_SERVICES', 5_000)),
    address = nodeAddress();
  const services = `/api/v1/namespaces/${namespace}/services`;
  const slices = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`;
  const before = await listen(address, 'before'),
    after = await listen(address, 'after');

  async function addService(name: string): Promise<string> {
    const spec = { ports: [{ port: servicePort }] };
    const reply = await api.call('POST', services, { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec });
    await api.call('POST', slices, {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: { name, labels: { [serviceNameLabel]: name } },
      addressType: 'IPv4',
      endpoints: [{ addresses: [address] }],
      ports: portsOf(before),
    });
    return (JSON.parse(reply.toString()) as Service).spec.clusterIP ?? '';
  }

  const clusterIPs: string[] = [],
    times: number[] = [];
  await inParallel(total, clients, async (n) => {
    clusterIPs[n] = await addService(`s${n}`);
  });
  // The proxy has caught up once the last Services answer.
  for (const ip of clusterIPs.slice(-clients)) await untilAnswer(ip, 'before');
  for (let change = 0; change < changes; change += 1) {
    const n = Math.floor((change * total) / changes),
      ip = clusterIPs[n] as string;
    await untilAnswer(ip, 'before');
    await sleep(pauseMs);
    const startMs = performance.now();
    const [, reachedMs] = await Promise.all([
      api.call('PATCH', `${slices}/s${n}`, { ports: portsOf(after) }),
      untilAnswer(ip, 'after'),
    ]);
    times.push(reachedMs - startMs);
  }
  for (const path of [slices, services]) await inParallel(total, clients, (n) => api.call('DELETE', `${path}/s${n}`));
  return [{ row: `ms for an endpoint change, ${count(total)} Services`, value: median(times) }];
}

function nodeAddress(): string {
  const found = Object.values(networkInterfaces())
    .flat()
    .find((each) => each?.family === 'IPv4' && !each.internal);
  if (found === undefined) throw new Error("an endpoint can't be on loopback; give this host another IPv4 address");
  return found.address;
}

async function listen(address: string, answer: string): Promise<Server> {
  const server = createServer((socket) => socket.on('error', () => undefined).end(answer)).listen(0, address);
  await once(server, 'listening');
  return server.unref();
}

const portsOf = (server: Server): object[] => [{ name: '', port: (server.address() as AddressInfo).port }];

/** Returns the time at which a new connection first got this answer. */
async function untilAnswer(host: string, expected: string): Promise<number> {
  for (const deadline = performance.now() + giveUpMs; performance.now() < deadline; await sleep(pollMs)) {
    const socket = connect({ host, port: servicePort, timeout: connectTimeoutMs });
    socket.on('timeout', () => socket.destroy());
    if ((await text(socket).catch(() => '')) === expected) return performance.now();
  }
  throw new Error(`the Service at ${host} doesn't reach its endpoint; run this on a node of the cluster`);
}
