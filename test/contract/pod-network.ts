// What a pod's own network namespace must have on the pod network, on Docker and containerd alike.

import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { exited, launch, makePod } from './engine.ts';
import type { EngineHarness } from './engine.ts';

export function podNetworkContract(it: (what: string, body: (harness: EngineHarness) => Promise<void>) => void): void {
  it("a pod has ::1, and its interface's sysctls", async (harness) => {
    const sysctls = {
      'net.ipv4.conf.eth0.arp_ignore': '1',
      'net.ipv4.neigh.eth0.gc_stale_time': '77',
      'net.core.somaxconn': '999',
    };
    const checks = [
      ...Object.entries(sysctls).map(([name, value]) => `grep -qx ${value} /proc/sys/${name.replaceAll('.', '/')}`),
      ...(existsSync('/proc/sys/net/ipv6') ? ['httpd -p [::1]:8080'] : []),
    ];
    const script = checks.map((check, at) => `${check} || exit ${at + 1}`).join('; ');
    const { exitCode } = await exited(harness, await launch(harness, script, {}, await makePod(harness, { sysctls })));
    assert.is(exitCode, 0, checks[exitCode - 1]);
    const refusal = await makePod(harness, { sysctls: { 'net.ipv4.conf.eth0.no_such': '1' } }).catch(String);
    assert.match(refusal, /CreatePodSandboxError.*no_such/);
  });

  it("/etc/hostname has the pod's host name, unless the container mounts its own", async (harness) => {
    const place = await makePod(harness, { hostname: 'db-0' }),
      source = join(harness.dir, 'own-hostname');
    writeFileSync(source, 'own');
    const read = async (name: string, spec: object): Promise<string> => {
      const more = { ...spec, name, terminationMessagePath: '/dev/termination-log' };
      return (await exited(harness, await launch(harness, 'cat /etc/hostname >/dev/termination-log', more, place)))
        .message;
    };
    assert.is(await read('first', { security: { user: 1_000, readOnlyRoot: true } }), 'db-0\n');
    await harness.killPeer();
    await harness.startPeer();
    assert.is(await read('later', {}), 'db-0\n');
    assert.is(await read('own', { mounts: [{ source, target: '/etc/hostname', readOnly: true }] }), 'own');
  });

  it("Docker's resolver address leads to the node, for a pod that asks for it", async (harness) => {
    const place = await makePod(harness, { dockerResolver: true }),
      clients = [];
    const server = createServer((socket) => {
      clients.push(socket.remoteAddress);
      socket.end();
    });
    await once(server.listen(53, place.ip.replace(/\d+$/, '1')).unref(), 'listening');
    const ask = async (where): Promise<number> =>
      (await exited(harness, await launch(harness, 'nc -w 20 127.0.0.11 53', {}, where))).exitCode;
    const codes = [await ask(place), await ask(await makePod(harness))];
    server.close();
    assert.equal([codes, clients], [[0, 1], [place.ip]]);
  });

  it('a container on the pod network has its usage counted', async (harness) => {
    const id = await launch(harness, 'sleep 600');
    const { usage } = await harness.call({ call: 'usage', detailed: true });
    const counted = usage?.containers.find((each) => each.id === id);
    assert.ok(
      counted && counted.cpuUs > 0 && counted.memoryBytes > 0 && counted.details?.threads,
      JSON.stringify(usage),
    );
  });

  it("a port-forward to a stopped sandbox does not reach the node's loopback", async (harness) => {
    let connections = 0;
    const server = createServer((socket) => {
      connections += 1;
      socket.destroy();
    });
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    for (const hostNetwork of [false, true]) {
      const { sandbox } = await makePod(harness, { hostNetwork });
      await harness.call({ call: 'stop-sandbox', id: sandbox });
      harness.port().openFlow(sandbox, { kind: 'dial', sandbox, port: (server.address() as AddressInfo).port }, 1_000);
      const end = (): unknown => harness.events.find((event) => event.type === 'flow-end' && event.flow === sandbox);
      await harness.until('the flow ends', () => end() !== undefined);
      assert.match(JSON.stringify(end()), /"failed".*is not running/);
    }
    server.close();
    assert.is(connections, 0);
  });
}
