// Hosts that the tests don't run on: with SELinux, with cgroup v2, and without the memory controller.
// Docker is scripted, and for containerd the request is checked.

import { EventEmitter, once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { differences } from '../../../../actors/agents/pod/resize.ts';
import { planMounts } from '../../../../actors/agents/pod/volumes/container-mounts.ts';
import { containerConfig } from '../../../../runtime/engines/containerd/container-config.ts';
import { containerdUsage } from '../../../../runtime/engines/containerd/usage.ts';
import { createDockerRuntime } from '../../../../runtime/engines/docker.ts';
import { setOomGroup } from '../../../../runtime/engines/docker/oom-group.ts';
import { imageRef } from '../../../../runtime/engines/images/image-ref.ts';
import { hostCgroups } from '../../../../runtime/engines/shared/host-cgroups.ts';
import { residentMemory } from '../../../../runtime/engines/shared/resident-memory.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-features-')),
  id = 'c'.repeat(64);
test.after(() => rmSync(dir, { recursive: true }));

const spec = {
  pod: { namespace: 'default', name: 'web', uid: 'u' },
  sandbox: 's',
  name: 'main',
  attempt: 0,
  image: 'app:1',
  command: [],
  args: [],
  workingDir: '',
  env: [],
  cpuRequestMilli: 0,
  cpuLimitMilli: 0,
  memoryLimitBytes: 2 ** 26,
  stdin: false,
  tty: false,
};
const image = { id: 'sha256:1', user: null, userName: '' };

function tree(files: Record<string, string>): string {
  const root = mkdtempSync(join(dir, 'root-'));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
  return root;
}

/** Makes one call to an engine that answers each path's ending with the given JSON. Returns the event and what was created. */
async function callDocker(answers: Record<string, object>, call: object): Promise<object> {
  const home = tree({}),
    socketPath = join(home, 'socket'),
    events = new EventEmitter();
  const all = {
    '/version': { ApiVersion: '1.41' },
    '/app:1/json': {},
    '/containers/s/json': { State: { Running: true }, Config: { Labels: {} }, HostConfig: {} },
    '/containers/json': [],
    '/create': { Id: id },
    ...answers,
  };
  let created;
  const server = createServer(async (request, response) => {
    const path = request.url.split('?')[0],
      body = await text(request);
    if (path.endsWith('/events')) return response.flushHeaders();
    if (path.endsWith('/create')) created = JSON.parse(body);
    response.end(JSON.stringify(Object.entries(all).find(([ending]) => path.endsWith(ending))?.[1] ?? {}));
  });
  await once(server.listen(socketPath), 'listening');
  const deliver = (event) => event.op && events.emit('answer', event);
  const runtime = createDockerRuntime({ socketPath, owner: 'me', hostIP: '127.0.0.1', dir: home, deliver });
  runtime.call('op', call);
  const [event] = await once(events, 'answer');
  await runtime.close();
  server.close().closeAllConnections();
  return { ...event, created };
}

test('only what Shoal made may be relabelled, also through a subPath', () => {
  const kinds = ['empty', 'files', 'local', 'image', 'host', 'nfs'];
  const prepared = new Map([
    ...kinds.map((kind) => [kind, { path: `/${kind}`, call: { call: 'set-up', source: { kind } } }]),
    ['/etc/hosts', { path: '/hosts', call: { call: 'write-file' } }],
  ]);
  const volumeMounts = kinds.flatMap((name) => [
    { name, mountPath: `/${name}` },
    { name, mountPath: `/${name}-part`, subPath: 'part' },
  ]);
  const pod = { metadata: { uid: 'u' }, spec: { containers: [{ name: 'main', volumeMounts }] } };
  const { mounts, subPaths } = planMounts(pod, spec, { prepared, errors: new Map() });
  const untouched = [...mounts, ...subPaths.map(({ mount }) => mount)]
    .filter(({ relabel }) => !relabel)
    .map(({ target }) => target);
  assert.equal(untouched, ['/host', '/nfs', '/host-part', '/nfs-part']);
});

test("Docker with SELinux labels Shoal's files, and never a host path", async () => {
  const own = { source: dir, target: '/data', readOnly: true, relabel: true, propagation: 'HostToContainer' };
  const create = (SecurityOptions, mount = own) =>
    callDocker(
      { '/info': { SecurityOptions } },
      {
        call: 'create-container',
        container: {
          ...spec,
          terminationMessagePath: '/dev/log',
          mounts: [mount, { source: '/home', target: '/home', readOnly: false }],
        },
      },
    );
  const { Binds: binds, Mounts: mounts } = (await create(['name=selinux'])).created.HostConfig;
  assert.equal(
    binds.map((bind) => bind.replace(/^.*\/messages\/[^:]*/, 'MESSAGE')),
    [`${dir}:/data:ro,z,rslave`, 'MESSAGE:/dev/log:rw,z'],
  );
  assert.equal(mounts, [{ Type: 'bind', Source: '/home', Target: '/home', ReadOnly: false }]);

  const plain = (await create(['name=seccomp'])).created.HostConfig;
  assert.equal([plain.Binds, plain.Mounts.length], [undefined, 3]);
  for (const [wrong, message] of [
    [{ source: join(dir, 'missing') }, 'does not exist'],
    [{ target: '/a:rw' }, 'contains a colon'],
  ]) {
    const { failure, created } = await create(['name=selinux'], { ...own, ...wrong });
    assert.equal([failure.reason, created], ['CreateContainerConfigError', undefined]);
    assert.match(failure.message, message);
  }
});

test('containerd is asked to relabel the same mounts', () => {
  const mounts = [
    { source: '/a', target: '/a', relabel: true },
    { source: '/b', target: '/b' },
  ];
  assert.equal(
    containerConfig({ ...spec, mounts }, image).mounts.map(({ relabel }) => relabel),
    [true, undefined],
  );
});

test('without the memory controller, both engines still report CPU', async () => {
  const stats = { cpu_stats: { cpu_usage: { total_usage: 5_000_000 } }, memory_stats: {} };
  const { usage } = await callDocker({ '/containers/json': [{ Id: id }], '/stats': stats }, { call: 'usage' });
  assert.equal(usage.containers, [{ id, cpuUs: 5_000, memoryBytes: 0 }]);
  const cri = {
    call: async () => ({ stats: [{ container: { id }, cpu: { usedNs: { value: 5_000_000 } }, memory: null }] }),
  };
  assert.equal((await containerdUsage(cri, 'me')).containers, usage.containers);
});

test("without the memory controller, a container's memory is that of its processes", async () => {
  const process = (pid, cgroup, kibibytes) => ({
    [`${pid}/cgroup`]: `0::${cgroup}\n`,
    [`${pid}/status`]: `VmRSS:\t  ${kibibytes} kB\n`,
  });
  const proc = tree({
    ...process(1, '/init.scope', 9),
    ...process(20, `/docker-${id}.scope`, 100),
    ...process(21, `/docker-${id}.scope/a`, 28),
  });
  assert.equal([...(await residentMemory([id, 'd'.repeat(64)], proc))], [[id, 128 * 1024]]);
});

test('a memory limit that the engine discards does not keep a resize in progress', async () => {
  const inspected = {
    Id: id,
    Config: { Labels: { 'dev.shoal.container': 'main' } },
    State: { Running: true },
    HostConfig: { Memory: 0 },
  };
  const pod = {
    metadata: { generation: 2 },
    spec: { containers: [{ name: 'main', resources: { limits: { memory: '64Mi' } } }] },
  };
  for (const [MemoryLimit, expected] of [
    [false, 0],
    [true, 1],
  ]) {
    const { container: fact } = await callDocker(
      { '/info': { MemoryLimit }, [`${id}/json`]: inspected },
      { call: 'update-container', id, resources: spec },
    );
    assert.is(differences({ pod, containers: [{ fact }] }).length, expected);
  }
});

test('containerd gets only the limits that the host has a controller for, and an OOM group on cgroup v2', () => {
  const resourcesOn = (files) => {
    const { memoryBytes, cgroupFiles } = containerConfig({ ...spec, pidsLimit: 9 }, image, hostCgroups(tree(files)))
      .linux.resources;
    return [memoryBytes, cgroupFiles];
  };
  assert.equal(resourcesOn({ 'cgroup.controllers': 'cpu io memory pids\n' }), [
    2 ** 26,
    { 'pids.max': '9', 'memory.oom.group': '1' },
  ]);
  assert.equal(resourcesOn({ 'cgroup.controllers': 'cpuset cpu io pids\n' }), [undefined, { 'pids.max': '9' }]);
  assert.equal(resourcesOn({ 'cpu/tasks': '', 'memory/tasks': '' }), [2 ** 26, {}]);
  assert.equal(resourcesOn({ 'cpu/tasks': '' }), [undefined, {}]);
});

test("Docker's OOM group is set on the container's own cgroup, and on no other", async () => {
  const own = `/system.slice/docker-${id}.scope`,
    groups = [own, `${own}/init.scope`, '/system.slice', '/user.slice'];
  const fileOf = (group) => `sys/fs/cgroup${group}/memory.oom.group`;
  const root = tree({
    'proc/7/cgroup': `0::${own}/init.scope\n`,
    'proc/8/cgroup': '0::/user.slice\n',
    ...Object.fromEntries(groups.map((group) => [fileOf(group), '0'])),
  });
  for (const Pid of [7, 8, 9]) await setOomGroup({ Id: id, State: { Pid, Running: true } }, root);
  assert.equal(
    groups.map((group) => readFileSync(join(root, fileOf(group)), 'utf8')),
    ['1', '0', '0', '0'],
  );
});

test("an image is named in full, by its digest in the pod's own registry", () => {
  const digests = ['mirror.test/nginx@sha256:aa', 'nginx@sha256:bb'];
  assert.is(imageRef('nginx:1', digests), 'docker.io/library/nginx@sha256:bb');
  assert.is(imageRef('nginx:1@sha256:cc', digests), 'docker.io/library/nginx@sha256:cc');
  assert.is(imageRef('retagged:1', digests), 'mirror.test/nginx@sha256:aa');
  assert.is(imageRef('built:1', ['<none>@<none>']), null);
});

test.run();
