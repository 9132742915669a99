// Stand-ins for Services, their endpoints, and the API's proxy to them.

import { expect } from './expect.ts';
import { container, namesOf, podSpec, runPod, scriptSpec } from './objects.ts';
import { standIn } from './stand-in.ts';

const createService = (t, name, spec, labels = t.labels) =>
  t.create('services', { metadata: { name, labels }, spec: { ports: [{ name: 'web', port: 80 }], ...spec } });

const slicesOf = (service) => `endpointslices?labelSelector=kubernetes.io/service-name=${service}`;

standIn('[sig-network] API Server should have Endpoints and EndpointSlices pointing to API Server', async (t) => {
  const get = (target) => t.get(t.pathOf(target, 'default'));
  await get('services/kubernetes');
  const pairs = (ips, ports) => ips.flatMap((ip) => ports.map(({ port }) => `${ip}:${port}`));
  const { subsets } = await get('endpoints/kubernetes');
  const { items } = await get(slicesOf('kubernetes'));
  const listed = subsets.flatMap(({ addresses, ports }) =>
    pairs(
      addresses.map(({ ip }) => ip),
      ports,
    ),
  );
  const sliced = items.flatMap(({ endpoints, ports }) =>
    pairs(
      endpoints.flatMap(({ addresses }) => addresses),
      ports,
    ),
  );
  expect('the first server', listed[0], /./);
  expect('the servers in the slices', sliced.sort(), listed.sort());
});

standIn('[sig-network] ServiceCIDR and IPAddress API should support ServiceCIDR API operations', async (t) => {
  const target = 'servicecidrs/kubernetes';
  const annotations = { patched: t.namespace };
  expect('the default range', await t.get(target), {
    spec: { cidrs: [/\/\d+$/] },
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  });
  const events = await t.watch('servicecidrs');
  expect('as patched', await t.patch(target, { metadata: { annotations } }), { metadata: { annotations } });
  const updated = await t.update(target, ({ metadata }) => (metadata.annotations.updated = t.namespace));
  expect('as updated', updated.metadata.annotations, { ...annotations, updated: t.namespace });
  expect('it is listed', namesOf(await t.list('servicecidrs')).includes('kubernetes'), true);
  await t.sees('the update', events, { object: { metadata: { annotations: updated.metadata.annotations } } });
});

standIn('[sig-network] Services should complete a service status lifecycle', async (t) => {
  const events = await t.watch(`services?${t.selector}`);
  await createService(t, 'web', { type: 'LoadBalancer', loadBalancerClass: 'example.com/other' });
  await t.sees('the create', events, { type: 'ADDED' });
  await t.get('services/web/status');
  const patch = {
    metadata: { annotations: { patched: 'yes' } },
    status: { loadBalancer: { ingress: [{ ip: '203.0.113.1' }] } },
  };
  await t.patch('services/web/status', patch);
  await t.sees('the patch of the status', events, { object: patch });
  const conditions = [{ type: 'Updated', status: 'True', reason: 'Test', message: 'by a test' }];
  await t.update('services/web/status', ({ status }) => (status.conditions = conditions));
  await t.sees('the update of the status', events, { object: { metadata: patch.metadata, status: { conditions } } });
  const labels = { patched: 'yes' };
  await t.patch(
    'services/web',
    { metadata: { labels, creationTimestamp: null }, spec: {}, status: { loadBalancer: {} } },
    'strategic',
  );
  await t.sees('the patch', events, { object: { metadata: { labels } } });
  await t.delete('services/web');
  await t.sees('the delete', events, { type: 'DELETED', object: { metadata: { labels: t.labels } } });
});

standIn('[sig-network] Services should delete a collection of services', async (t) => {
  for (const [name, fate] of Object.entries({ a: 'delete', b: 'delete', c: 'keep' }))
    await createService(t, name, {}, { fate });
  expect('before', namesOf(await t.list('services')), ['a', 'b', 'c']);
  await t.delete('services?labelSelector=fate=delete');
  expect('after', namesOf(await t.list('services')), ['c']);
});

standIn(
  '[sig-network] EndpointSlice should create and delete EndpointSlices for a Service with a selector that matches no pods',
  async (t) => {
    await createService(t, 'empty', { selector: t.labels });
    const labels = { 'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io' };
    const { items } = await t.becomes(slicesOf('empty'), { items: [{ metadata: { labels } }] });
    expect('its endpoints', items[0].endpoints ?? [], []);
    await t.delete('services/empty');
    await t.becomes(slicesOf('empty'), { items: [] });
  },
);

standIn(
  '[sig-network] EndpointsController should create and delete Endpoints for a Service with a selector that matches no pods',
  async (t) => {
    await createService(t, 'empty', { selector: t.labels });
    await t.becomes('endpoints/empty', { kind: 'Endpoints', subsets: undefined });
    await t.delete('services/empty');
    await t.disappears('endpoints/empty');
  },
);

/** Two pods give one port name different numbers. Returns, for each of two Services, its pods and their ports. */
async function createBackends(t) {
  const backends = [];
  for (const [name, port] of Object.entries({ a: 3000, b: 3001 })) {
    const ports = [
      { name: 'http', containerPort: port },
      { name: 'other', containerPort: 4000 },
    ];
    const {
      metadata: { namespace, uid },
      status,
    } = await runPod(t, name, podSpec(t, { ports }), { labels: { name, ...t.labels } });
    backends.push({
      ip: status.podIP,
      targetRef: { kind: 'Pod', name, namespace, uid },
      ports: [{ name: 'web', port, protocol: 'TCP' }],
    });
  }
  for (const [name, selector, targetPort] of [
    ['numbered', { name: 'a' }, 3000],
    ['named', t.labels, 'http'],
  ]) {
    await createService(t, name, {
      selector,
      publishNotReadyAddresses: true,
      ports: [{ name: 'web', port: 80, targetPort }],
    });
  }
  return Object.entries({ numbered: [backends[0]], named: backends });
}

const byPort = (groups) => groups?.toSorted((a, b) => a.ports?.[0]?.port - b.ports?.[0]?.port);

standIn('[sig-network] EndpointsController should create Endpoints for Pods matching a Service', async (t) => {
  for (const [service, backends] of await createBackends(t)) {
    const subsets = backends.map(({ ports, ...address }) => ({ addresses: [address], ports }));
    await t.eventually(
      service,
      async () => byPort((await t.send('GET', `endpoints/${service}`)).body.subsets),
      subsets,
    );
  }
});

standIn(
  '[sig-network] EndpointSlice should create Endpoints and EndpointSlices for Pods matching a Service',
  async (t) => {
    for (const [service, backends] of await createBackends(t)) {
      const slices = backends.map(({ ip, targetRef, ports }) => ({
        endpoints: [{ addresses: [ip], targetRef }],
        ports,
      }));
      const look = async () => byPort(await t.list(slicesOf(service)));
      for (const name of namesOf(await t.eventually(service, look, slices))) await t.delete(`endpointslices/${name}`);
      await t.eventually(`${service}, after deleting its slices`, look, slices);
    }
  },
);

standIn(
  '[sig-network] EndpointSliceMirroring should mirror a custom Endpoints resource through create update and delete',
  async (t) => {
    const withinMs = 12_000;
    await createService(t, 'manual', {});
    for (const [method, target, ip] of [
      ['POST', 'endpoints', '192.0.2.1'],
      ['PUT', 'endpoints/manual', '192.0.2.2'],
    ]) {
      await t.ok(method, target, {
        metadata: { name: 'manual' },
        subsets: [{ addresses: [{ ip }], ports: [{ port: 80 }] }],
      });
      await t.becomes(
        slicesOf('manual'),
        { items: [{ ports: [{ port: 80 }], endpoints: [{ addresses: [ip] }] }] },
        withinMs,
      );
    }
    await t.delete('endpoints/manual');
    await t.becomes(slicesOf('manual'), { items: [] }, withinMs);
  },
);

const real = { containers: 'required' };

/** A container that answers each connection with its pod's name and the port. */
const answering = (t, port) =>
  container(t, { name: `port-${port}`, command: ['sh', '-c', `exec nc -ll -p ${port} -e echo $HOSTNAME:${port}`] });

/** Gives each port of a Service without a selector a slice of its own, and connects to it from another pod. */
async function expectManualSlices(t, backends) {
  const ports = backends.map((_, at) => ({ name: `port-${at}`, port: 80 + at }));
  const { clusterIP } = (await createService(t, 'manual', { ports })).spec;
  const labels = { 'kubernetes.io/service-name': 'manual', 'endpointslice.kubernetes.io/managed-by': 'test' };
  await runPod(t, 'client');
  for (const [at, [{ status }, port]] of backends.entries()) {
    await t.create('endpointslices', {
      metadata: { generateName: 'manual-', labels },
      addressType: 'IPv4',
      endpoints: [{ addresses: [status.podIP], conditions: { ready: true } }],
      ports: [{ name: ports[at].name, port }],
    });
  }
  for (const [at, [{ metadata }, port]] of backends.entries()) {
    const connect = () => t.exec('client', 'main', 'sh', '-c', `sleep 1 | nc -w 2 ${clusterIP} ${80 + at} || true`);
    await t.eventually(`port ${80 + at}`, connect, `${metadata.name}:${port}\n`);
  }
}

const runServer = (t, name, ...ports) =>
  runPod(t, name, podSpec(t, {}, { containers: ports.map((port) => answering(t, port)) }));

standIn(
  '[sig-network] EndpointSlice should support a Service with multiple ports specified in multiple EndpointSlices',
  async (t) => {
    const pod = await runServer(t, 'a', 8090, 9090);
    await expectManualSlices(t, [
      [pod, 8090],
      [pod, 9090],
    ]);
  },
  real,
);

standIn(
  '[sig-network] EndpointSlice should support a Service with multiple endpoint IPs specified in multiple EndpointSlices',
  async (t) => {
    await expectManualSlices(t, [
      [await runServer(t, 'a', 8090), 8090],
      [await runServer(t, 'b', 8090), 8090],
    ]);
  },
  real,
);

/** Answers HTTP on port 80 with the request's method and path, and echoes UDP there. */
const echoServer = `
  http.createServer(({ method, url }, response) => response.end(JSON.stringify({ method, url }))).listen(80);
  const socket = dgram.createSocket('udp4', (data, from) => socket.send(data, from.port, from.address)).bind(80);`;

const reachedProtocols = `
  const host = process.argv[1], reached = [];
  const socket = dgram.createSocket('udp4', () => reached.push('UDP')).on('error', () => {});
  socket.send('x', 80, host);
  net.connect(80, host, () => reached.push('TCP')).on('error', () => {});
  setTimeout(() => process.stdout.write(reached.sort().join(), () => process.exit()), 1500);`;

standIn(
  '[sig-network] Services should serve endpoints on same port and different protocols',
  async (t) => {
    const portsOf = (protocols) => protocols.map((protocol) => ({ name: protocol.toLowerCase(), port: 80, protocol }));
    const ports = portsOf(['TCP', 'UDP']);
    const { clusterIP } = (await createService(t, 'both', { selector: t.labels, ports })).spec;
    await runPod(t, 'server', scriptSpec(t, echoServer), { labels: t.labels });
    await runPod(t, 'client', scriptSpec(t, 'setInterval(() => {}, 1e6)'));
    const listed = async () =>
      (await t.get('endpoints/both')).subsets?.[0].ports.toSorted((a, b) => a.name.localeCompare(b.name));
    await t.eventually('the ports of the Endpoints', listed, ports);
    for (const protocols of [['TCP', 'UDP'], ['TCP'], ['UDP']]) {
      await t.update('services/both', ({ spec }) => (spec.ports = portsOf(protocols)));
      await t.eventually(
        'what answers',
        () => t.exec('client', 'main', '/node', '-e', reachedProtocols, clusterIP),
        protocols.join(),
      );
    }
  },
  real,
);

/** `expected` gives the answer to each method. */
async function expectProxied(t, suffix, expected) {
  await runPod(t, 'web', scriptSpec(t, echoServer), { labels: t.labels });
  await createService(t, 'web', { selector: t.labels, ports: [{ port: 80 }] });
  for (const resource of ['pods', 'services']) {
    for (const method of ['DELETE', 'GET', 'HEAD', 'OPTIONS', 'PATCH', 'POST', 'PUT']) {
      const target = `${resource}/web/proxy${suffix}`;
      await t.eventually(`${method} ${target}`, () => t.send(method, target), expected(method));
    }
  }
}

standIn(
  '[sig-network] Proxy version v1 A set of valid responses are returned for both pod and service ProxyWithPath',
  (t) =>
    expectProxied(t, '/some/path', (method) => ({
      code: 200,
      body: method === 'HEAD' ? {} : { method, url: '/some/path' },
    })),
  real,
);

standIn(
  '[sig-network] Proxy version v1 A set of valid responses are returned for both pod and service Proxy',
  (t) =>
    expectProxied(t, '?a=b', (method) => (/GET|HEAD/.test(method) ? { code: 301 } : { code: 200, body: { method } })),
  real,
);
