// What clients outside the cluster get from the test hosts. They run on the router, which is also the hosts' neighbour,
// and so can route to their private addresses.

import { createInterface } from 'node:readline';
import { shell } from '../../e2e/dual-stack.ts';

export const outsider = '198.51.100.7';
export const vpnClient = '100.64.0.7';

const client = ['python3', `${import.meta.dirname}/client.py`];

/** For each `[address, port, protocol]`, what it answers, or null if it is closed. */
export const answers = async (router, source, targets) =>
  JSON.parse(await router.ok([...client, 'try', source], JSON.stringify(targets)));

/**
 * Tries every port that a program or a Service has, by TCP and UDP, at every address of the hosts, their pods and the
 * Services. Returns those that answer, such as `25/TCP`, and the number of attempts.
 */
export async function scan({ router, peers }) {
  const { items } = JSON.parse(await peers[0].kubectl('get', 'services,pods', '-A', '-o', 'json'));
  const ofServices = items.flatMap(({ spec: { ports = [], healthCheckNodePort } }) => [
    healthCheckNodePort,
    ...ports.flatMap(({ port, nodePort }) => [port, nodePort]),
  ]);
  const inside = items.map(({ spec, status }) => status.podIP ?? spec.clusterIP).filter((ip) => ip?.startsWith('10.'));
  const open = new Set();
  let attempts = 0;
  for (const peer of peers) {
    const listening = (await peer.ok(['ss', '-Hlntu'])).split('\n').map((line) => /:(\d+)\s/.exec(line)[1]);
    const ports = [...new Set([53, ...ofServices, ...listening].map(Number))].filter(Boolean);
    const addresses = await routeTo(router, peer, inside);
    const targets = addresses.flatMap((ip) => ports.flatMap((port) => ['TCP', 'UDP'].map((kind) => [ip, port, kind])));
    const found = await answers(router, outsider, targets);
    for (const [, port, protocol] of targets.filter((_, at) => found[at] !== null)) open.add(`${port}/${protocol}`);
    attempts += targets.length;
    await shell(router, 'ip route flush proto 99');
  }
  return { open: [...open].sort(), attempts };
}

/** Returns the host's addresses and the `others`, which the router then reaches through it. */
async function routeTo(router, peer, others) {
  const links = JSON.parse(await peer.ok(['ip', '-json', 'address']));
  const own = links.flatMap(({ ifname, addr_info: all }) =>
    all.flatMap(({ local, scope }) => {
      if (scope === 'global') return local;
      return scope === 'link' && ifname === 'eth0' ? `${local}%lan0` : [];
    }),
  );
  const addresses = [...new Set([...own, ...others])];
  const routed = addresses.filter((ip) => ip !== peer.ip && !ip.includes(':'));
  await shell(router, ...routed.map((ip) => `ip route replace ${ip} via ${peer.ip} proto 99`));
  return addresses;
}

/** Keeps connecting to the port of a host. The returned function stops, and gives a line for each attempt. */
export function watch(router, host, port) {
  const child = router.spawn([...client, 'watch', String(port), host.ip]);
  const lines = [];
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line));
  return () => {
    child.kill();
    return lines;
  };
}
