// The paths port, simulated and on two test hosts: what probes and connection tests find under each kind of fault.

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { decodePacket, encodePacket } from '../../runtime/network/paths/packet.ts';
import { createSimPaths } from '../../sim/world/ports/paths.ts';
import { until } from '../e2e/cluster.ts';
import { needingHosts, startHosts } from '../e2e/hosts.ts';
import type { serveCalls } from './paths-node.ts';

const targets = [0, 1].map((n) => ({ node: `host-${n + 1}`, ip: `10.244.${n}.254`, onHost: false }));

/** `block` puts a firewall on the second node, and returns a function that removes it. */
async function keepsContract({ call, block }) {
  const probe = async (from) => (await call(from, 'probe', [targets[1 - from]])).results?.[0];
  const connect = async (from) => (await call(from, 'connect', [{ target: targets[1 - from], pods: [] }])).results[0];
  const both = (action) => Promise.all([action(0), action(1)]);
  const passes = () =>
    until('probes to pass', async () => (await both(probe)).every((found) => found?.passed === 'all'), 60_000);
  await passes();
  await call(1, 'probe', []);
  await probe(0);
  assert.ok((await call(1, 'probe', [])).heard > 0);

  let lift = await block('all');
  assert.equal(await both(probe), [{ passed: 'none' }, { passed: 'none' }]);
  assert.equal(await both(connect), ['none', 'host']);
  await lift();
  lift = await block('probes');
  assert.equal([await probe(0), await connect(0)], [{ passed: 'none' }, 'pod']);
  await lift();
  lift = await block('large');
  await until('the size that passes', async () => (await probe(0)).bytes === 1350, 60_000);
  await lift();
  await passes();
}

test('the simulated adapter keeps the contract', async () => {
  const paths = createSimPaths({ nowMs: () => 0, at: (_, work) => queueMicrotask(work) }, () => true),
    replies = [];
  const ports = targets.map(({ node }, at) =>
    paths.open({ name: node, id: node, answers: () => true, hasPods: () => true }, ({ event }) => replies[at](event)),
  );
  await keepsContract({
    call: (at, method, argument) =>
      new Promise((resolve) => {
        replies[at] = resolve;
        ports[at][method]('op', argument);
      }),
    block: (drops) => paths.block({ node: 'host-2', drops }),
  });
});

needingHosts(test, false)('the real adapter keeps the contract, and its link goes with its process', async () => {
  const hosts = await startHosts({ lans: [0, 0], docker: false });
  try {
    const nodes = await Promise.all(
      hosts.all.map(async (host, at) => {
        await host.ok(['tee', '/proc/sys/net/ipv4/ip_forward'], '1');
        await host.ok(['ip', 'route', 'add', `10.244.${1 - at}.0/24`, 'via', hosts.all[1 - at].ip]);
        const given: Parameters<typeof serveCalls> = [host.name, host.ip, `10.244.${at}.0/24`];
        const module = JSON.stringify(new URL('./paths-node.ts', import.meta.url));
        const child = host.spawn([
          process.execPath,
          '-e',
          `import(${module}).then((it) => it.serveCalls(...${JSON.stringify(given)}))`,
        ]);
        child.stderr.pipe(process.stderr);
        return { child, lines: createInterface(child.stdout) };
      }),
    );
    const [, second] = hosts.all;
    const rules = {
      all: 'ct state established accept; drop',
      probes: 'ip protocol udp drop',
      large: 'ip length > 1355 drop',
    };
    await keepsContract({
      async call(at, method, argument) {
        nodes[at].child.stdin.write(`${JSON.stringify({ method, argument })}\n`);
        return JSON.parse((await once(nodes[at].lines, 'line', { signal: AbortSignal.timeout(60_000) }))[0]);
      },
      async block(drops) {
        await second.ok(
          ['nft', '-f', '-'],
          `table ip wall { chain c { type filter hook forward priority 0; ${rules[drops]}; }; }`,
        );
        return () => second.ok(['nft', 'delete', 'table', 'ip', 'wall']);
      },
    });
    nodes[1].child.kill('SIGKILL');
    await until(
      'the link to go',
      async () => (await second.ok(['ip', 'link', 'show', 'master', 'shoalbtest'])) === '',
      60_000,
    );
  } finally {
    await hosts.close();
  }
});

test('a datagram decodes to what was encoded, and a damaged one never gets a longer answer', () => {
  const random = createRandom(1);
  for (let round = 0; round < 2_000; round++) {
    const packet = {
      kind: 'question',
      mtu: random.between(64, 9_000),
      id: '0123456789abcdef',
      tag: 'ba9876543210',
      bytes: random.between(64, 1_500),
    };
    const data = encodePacket(packet);
    assert.equal(decodePacket(data), packet);
    data[random.below(24)] = random.below(256);
    const damaged = data.subarray(0, random.below(80)),
      found = decodePacket(damaged);
    if (found !== null) assert.is(encodePacket({ ...found, kind: 'answer' }).length, damaged.length);
  }
});

test.run();
