// Device plugins, against a stand-in that speaks their protocol.

import { once } from 'node:events';
import fs from 'node:fs';
import http2 from 'node:http2';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { openDevices } from '../../../../runtime/engines/devices.ts';
import { resolveCdi } from '../../../../runtime/engines/devices/cdi.ts';
import { devicePlugin, registration } from '../../../../runtime/engines/devices/messages.ts';
import { connectGrpc } from '../../../../runtime/host/grpc/client.ts';
import { encode } from '../../../../runtime/host/grpc/schema.ts';
import { serve, serveGrpc } from '../../../../runtime/host/grpc/server.ts';
import { openKubeletRoot } from '../../../../runtime/host/kubelet-dirs.ts';
import { defaultSettings, writeSettings } from '../../../../runtime/peer/settings.ts';
import { until } from '../../../until.ts';

const test = suite('devices'),
  gpu = 'example.com/gpu';
let dir,
  root,
  port,
  events,
  closers,
  logged,
  ops = 0;

async function startPeer(cdiDirs = [join(dir, 'cdi')]) {
  port?.close();
  [events, logged] = [[], []];
  const log = (line) => logged.push(line);
  port = await openDevices({ dir, kubeletRoot: root, cdiDirs, deliver: (event) => events.push(event), log });
}

test.before.each(async () => {
  dir = fs.mkdtempSync(join(tmpdir(), 'shoal-dev-'));
  writeSettings(dir, defaultSettings());
  root = await openKubeletRoot({ dir, settings: {}, defaults: null, log() {} });
  [port, closers] = [undefined, []];
  await startPeer();
});
test.after.each(() => {
  port.close();
  for (const close of closers) close();
  fs.rmSync(dir, { recursive: true });
});

const offers = (total, healthy) =>
  until(
    `${healthy} of ${total} devices`,
    () =>
      JSON.stringify(events.findLast(({ op }) => op === undefined)?.event.inventory[gpu]) ===
      JSON.stringify({ total, healthy }),
  );

async function register(request) {
  const client = connectGrpc(join(root, 'device-plugins/kubelet.sock'));
  return client
    .call(registration, 'Register', { version: 'v1beta1', endpoint: 'gpu.sock', resource: gpu, ...request }, 60_000)
    .then(
      () => 'ok',
      ({ message }) => message,
    )
    .finally(client.close);
}

async function startPlugin(health, { answer = {}, prefers } = {}) {
  const calls = [],
    listeners = [];
  const send = (to) =>
    to({ devices: Object.entries(health).map(([id, isUp]) => ({ id, health: isUp ? 'Healthy' : 'Unhealthy' })) });
  const stop = await serveGrpc(join(root, 'device-plugins/gpu.sock'), [
    serve(devicePlugin, {
      GetDevicePluginOptions: () => ({ needsPreStart: true, hasPreferences: prefers !== undefined }),
      ListAndWatch: (_, to) => void (listeners.push(to) && send(to)),
      GetPreferredAllocation: () => ({ containers: [{ ids: prefers }] }),
      Allocate({ containers: [{ ids }] }) {
        calls.push(`allocate ${ids}`);
        return {
          containers: [{ env: { GPUS: ids.join() }, devices: ids.map((id) => ({ source: `/dev/${id}` })), ...answer }],
        };
      },
      PreStartContainer: ({ ids }) => (calls.push(`start ${ids}`), {}),
    }),
  ]);
  closers.push(stop);
  assert.is(await register(), 'ok');
  await offers(Object.keys(health).length, Object.values(health).filter(Boolean).length);
  return { calls, stop, change: (changes) => Object.assign(health, changes) && listeners.forEach(send) };
}

async function access(pod, livePods, more = {}) {
  const op = `op-${(ops += 1)}`;
  port.allocate(op, { pod, container: 'main', counts: { [gpu]: 1 }, successorOf: [], livePods, ...more });
  const { event } = await until(op, () => events.find((each) => each.op === op));
  return event.message ?? event.access;
}

const allocate = (...request) => access(...request).then((reply) => reply.env?.[0].value ?? reply);
const none = `can't allocate ${gpu}: requested: 1, healthy and free: 0`;

test("an older plugin, which sends the socket's path as its authority, registers", async () => {
  await startPlugin({ a: true });
  const socket = join(root, 'device-plugins/kubelet.sock');
  const session = http2.connect('http://unused', { createConnection: () => connect(socket) });
  closers.push(() => session.destroy());
  // The second request names the authority by its place in the connection's table of headers.
  for (const resource of ['example.com/first', 'example.com/second']) {
    const body = encode(registration.methods.Register[0], { version: 'v1beta1', endpoint: 'gpu.sock', resource });
    const headers = { ':method': 'POST', ':authority': socket, 'content-type': 'application/grpc' };
    const call = session.request({ ...headers, ':path': `/${registration.name}/Register` });
    call.resume().end(Buffer.concat([Buffer.from([0, 0, 0, 0, body.length]), body]));
    assert.is((await once(call, 'trailers'))[0]['grpc-status'], '0', resource);
    await until(resource, () => events.at(-1).event.inventory[resource]?.healthy === 1);
  }
});

test('a plugin that is refused, or not understood, is logged', async () => {
  connect(join(root, 'device-plugins/kubelet.sock')).resume().end('GET / HTTP/1.1\r\nHost: kubelet\r\n\r\n');
  assert.match(await until('a warning', () => logged[0]), 'sent no valid v1beta1 registration');
  await register({ version: 'v1alpha' });
  assert.match(logged[1], /^warning: refused the device plugin of "example.com\/gpu": .*"v1alpha" is not supported/);
});

test('a healthy device goes to one pod at a time, also across a restart of the peer', async () => {
  const plugin = await startPlugin({ a: true, b: true, c: false }),
    live = ['p', 'q', 'r'];
  assert.equal(await Promise.all(live.map((pod) => allocate(pod, live))), ['a', 'b', none]);
  plugin.change({ c: true, a: false });
  await offers(3, 2);
  plugin.change({ a: true });
  await offers(3, 3);
  assert.equal((await access('p', live)).devices, [{ source: '/dev/a', target: '/dev/a', permissions: 'rwm' }]);
  assert.equal(plugin.calls, ['allocate a', 'start a', 'allocate b', 'start b', 'start a']);

  await startPeer();
  assert.not(fs.existsSync(join(root, 'device-plugins/gpu.sock')), 'which tells the plugin to register again');
  await offers(3, 0);
  assert.equal(
    [await allocate('q', live), await allocate('r', live)],
    ['b', `can't allocate ${gpu}: its device plugin is not running on this node`],
  );
  plugin.stop();
  const second = await startPlugin({ a: true, b: true });
  assert.equal([await allocate('r', live), await allocate('r', ['q', 'r'])], [none, 'a']);
  second.stop();
  await offers(2, 0);
});

test("a container takes over its init container's devices, and otherwise gets those that the plugin prefers", async () => {
  await startPlugin({ a: true, b: true, c: true }, { prefers: ['gone', 'c'] });
  assert.is(await allocate('p', ['p'], { container: 'init' }), 'c');
  assert.is(await allocate('p', ['p'], { counts: { [gpu]: 2 }, successorOf: ['init'] }), 'c,a');
  assert.is(await allocate('p', ['p'], { container: 'other', successorOf: ['init'] }), 'b');
});

test('a wrong registration is refused with the reason', async () => {
  assert.match(await register({ version: 'v1alpha' }), 'is not supported');
  for (const resource of ['cpu', 'kubernetes.io/gpu', 'a b/c', ''])
    assert.match(await register({ resource }), 'is invalid');
  assert.match(await register({ endpoint: '../gpu.sock' }), 'must be the name of a socket');
});

test('CDI devices go to an engine by name, or are looked up for one without CDI', async () => {
  const answer = {
    env: {},
    devices: [],
    cdiDevices: [{ name: `${gpu}=0` }],
    annotations: { 'cdi.k8s.io/x': `${gpu}=0`, other: 'kept' },
  };
  await startPlugin({ a: true }, { answer });
  assert.match(await access('p', []), `has the CDI device ${gpu}=0`);
  fs.mkdirSync(join(dir, 'cdi'));
  fs.writeFileSync(join(dir, 'cdi/broken.json'), '{');
  fs.writeFileSync(
    join(dir, 'cdi/gpu.yaml'),
    `\uFEFFkind: ${gpu}\r
containerEdits: { env: [MODE=a=b], mounts: [{ hostPath: /opt/lib, containerPath: /lib/gpu, options: [ro, bind] }] }\r
devices:\r
- { name: 0, containerEdits: { deviceNodes: [{ path: /dev/gpu, hostPath: /dev/gpu0 }] } }\r
- { name: 1, containerEdits: { hooks: [{ hookName: createContainer, path: /bin/true }] } }\r
`,
  );
  assert.equal(await access('p', []), {
    env: [{ name: 'MODE', value: 'a=b' }],
    mounts: [{ source: '/opt/lib', target: '/lib/gpu', readOnly: true }],
    devices: [{ source: '/dev/gpu0', target: '/dev/gpu', permissions: 'rwm' }],
    annotations: { other: 'kept' },
    cdiDevices: [],
  });
  const refusal = (name) =>
    resolveCdi([name], [join(dir, 'cdi')]).then(
      () => '',
      ({ message }) => message,
    );
  assert.match(await refusal(`${gpu}=1`), 'needs hooks, which takes an engine with CDI');
  assert.match(await refusal(`${gpu}=2`), 'broken.json: ');
  await startPeer(null);
  assert.equal((await access('p', [])).cdiDevices, [`${gpu}=0`]);
});

test.run();
