// The containers contract on a real containerd, and what the adapter has to do that Docker does by itself.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseSubnet } from '../../cluster/objects/values/ipv4.ts';
import { createContainerdRuntime } from '../../runtime/engines/containerd.ts';
import { checkContainerd } from '../../runtime/engines/containerd/check.ts';
import { connectCri } from '../../runtime/engines/containerd/client.ts';
import { Containers } from '../../runtime/engines/containerd/containers.ts';
import { ExecProcesses } from '../../runtime/engines/containerd/exec-processes.ts';
import { containerdImages } from '../../runtime/engines/containerd/images.ts';
import { architecture } from '../../runtime/engines/images/archive.ts';
import { ensureBridge } from '../../runtime/network/podnetwork/bridge.ts';
import { run } from '../../runtime/host/command.ts';
import { openLeases } from '../../runtime/network/podnetwork/leases.ts';
import { createSandboxNetwork } from '../../runtime/network/podnetwork/sandboxes.ts';
import { needingContainerd, startContainerd } from '../containerd.ts';
import { containersContract } from './containers.ts';
import { engineContract, engineHarness, engineTests, exited, exportContract, launch, makePod } from './engine.ts';
import { podNetworkContract } from './pod-network.ts';
import { pullContract } from './pulls.ts';
import { podCgroupContract } from './pod-cgroups.ts';
import { busybox } from '../docker.ts';
import { until } from '../until.ts';

const register = needingContainerd(test);
const bridge = { name: 'shoalbcontract', subnet: parseSubnet('198.18.7.0/24'), mtu: 1500 };
const warnings = [],
  log = (line) => warnings.push(line);
let home, daemon, network;

async function setUp() {
  home = fs.mkdtempSync(join(tmpdir(), 'shoal-cri-'));
  await ensureBridge(bridge, []);
  network = createSandboxNetwork(openLeases(join(home, 'leases')), {
    subnet: () => bridge.subnet,
    bridgeFor: async () => bridge,
    loadRules: async () => {},
  });
  daemon = await startContainerd(home);
}

test.after(async () => {
  if (home === undefined) return;
  await daemon?.close();
  await run('ip', ['link', 'delete', bridge.name]);
  fs.rmSync(home, { recursive: true });
});

async function makeHarness() {
  if (home === undefined) await setUp();
  return engineHarness(
    (options) => createContainerdRuntime({ ...options, socket: daemon.socket, network, log }),
    async ({ dir }) => fs.globSync([`${dir}/logs/*`, `${home}/root/*.cri/{containers,sandboxes}/*`]),
  );
}

containersContract(register, 'containerd', makeHarness);
const it = engineTests(register, 'containerd', makeHarness);
engineContract(it);
exportContract(it, () => containerdImages(connectCri(daemon.socket)));
pullContract(it);
podNetworkContract(it);
podCgroupContract(it);

const textOf = ({ events }, name) =>
  Buffer.concat(
    events.filter((event) => (event.stream ?? event.flow) === name && event.data).map(({ data }) => data),
  ).toString();

async function runFlow(harness, target, ...inputs) {
  const flow = `flow-${harness.events.length}`;
  harness.port().openFlow(flow, target, 1e6);
  for (const input of inputs) harness.port().flowInput(flow, { type: 'data', data: Buffer.from(input) });
  await harness.until(flow, () => harness.events.some((event) => event.flow === flow && event.type === 'flow-end'));
  return textOf(harness, flow).trim();
}

const exec = (harness, container, script) =>
  runFlow(harness, {
    kind: 'exec',
    container,
    command: ['sh', '-c', script],
    stdin: false,
    stdout: true,
    stderr: false,
    tty: false,
  });

it('limits and a resize reach the kernel, whose files are protected', async (harness) => {
  const id = await launch(harness, 'sleep 600', { cpuLimitMilli: 500, memoryLimitBytes: 2 ** 26, pidsLimit: 40 });
  const limits = () =>
    exec(
      harness,
      id,
      `cd /sys/fs/cgroup; echo $(cat cpu.max cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us \
    memory.max memory/memory.limit_in_bytes pids.max pids/pids.max)`,
    );
  assert.is(await limits(), `50000 100000 ${2 ** 26} 40`);
  const resources = { cpuRequestMilli: 300, cpuLimitMilli: 750, memoryLimitBytes: 2 ** 27 };
  assert.equal((await harness.call({ call: 'update-container', id, resources })).container.resources, resources);
  assert.is(await limits(), `75000 100000 ${2 ** 27} 40`);
  assert.match(await exec(harness, id, 'cat /proc/mounts'), /\/proc\/sys proc ro.*tmpfs \/sys\/firmware/s);
  const { usage } = await harness.call({ call: 'usage', detailed: true });
  assert.ok(usage.containers[0].details.threads > 0 && usage.containers[0].details.cpuPeriods > 0);
  assert.ok(usage.sandboxes[0].interfaces.some(({ name }) => name === 'eth0'));
  assert.ok((await harness.port().storage.root()).startsWith(home));
});

it('a container shares the processes of the host, its pod or another container', async (harness) => {
  const namespaces = (id) => exec(harness, id, 'readlink /proc/self/ns/pid; readlink /proc/self/ns/ipc');
  const host = { hostPID: true, hostIPC: true };
  const onHost = await launch(harness, 'sleep 600', host, await makePod(harness, { ...host, hostNetwork: true }));
  assert.is(
    await namespaces(onHost),
    ['pid', 'ipc'].map((kind) => fs.readlinkSync(`/proc/self/ns/${kind}`)).join('\n'),
  );
  const place = await makePod(harness, { runtimeHandler: 'runc' });
  const main = await launch(harness, 'exec sleep 601', {}, place);
  for (const [processesOf, name] of [
    [main, '601'],
    [place.sandbox, 'pause'],
  ]) {
    const id = await launch(harness, `grep -q ${name} /proc/1/cmdline && [ $$ != 1 ]`, { name, processesOf }, place);
    assert.is((await exited(harness, id)).exitCode, 0, name);
  }
  assert.match(
    await makePod(harness, { runtimeHandler: 'kata' }).catch(String),
    /no runtime for .*kata.* is configured/,
  );
});

it('the sandbox reaps the orphans of a pod that shares its processes', async (harness) => {
  const place = await makePod(harness);
  const script = 'orphan=$(sleep 1 & echo $!); while [ -e /proc/$orphan ]; do sleep 1; done';
  const id = await launch(harness, script, { processesOf: place.sandbox }, place);
  assert.is((await exited(harness, id)).exitCode, 0);
});

it('a plugin appended to the CNI configuration is kept, and is called for new pods', async (harness) => {
  await makePod(harness);
  const path = join(home, 'cni/00-shoal.conflist');
  const original = fs.readFileSync(path, 'utf8');
  const plugin = `[ $CNI_COMMAND != ADD ] || { echo '{"code":100,"msg":"the mesh was called"}'; exit 1; }`;
  fs.writeFileSync(join(home, 'cni-bin/mesh'), `#!/bin/sh\n${plugin}`, { mode: 0o755 });
  const cri = connectCri(daemon.socket);
  async function install(text) {
    fs.writeFileSync(path, text);
    const loaded = async () => (await cri.call('Status', { verbose: true })).info;
    await until('containerd to load the network', async () => {
      const { cniconfig, lastCNILoadStatus } = await loaded();
      return lastCNILoadStatus === 'OK' && cniconfig.includes('"mesh"') === text.includes('"mesh"');
    });
  }
  try {
    const chained = original.replace(']', ', { "type": "mesh" }]');
    await install(chained);
    assert.match(await makePod(harness).catch(String), 'the mesh was called');
    assert.is(fs.readFileSync(path, 'utf8'), chained);
  } finally {
    await install(original).finally(cri.close);
  }
});

it("a sandbox has its pod's labels and annotations, except Shoal's own and very large ones", async (harness) => {
  const labels = { app: 'web', 'dev.shoal.pod.ip': '192.0.2.1' };
  const annotations = { large: 'x'.repeat(20_000), small: 'kept' };
  const { sandbox: id } = await makePod(harness, { labels, annotations, hostNetwork: true });
  const cri = connectCri(daemon.socket);
  const [found] = (await cri.call('ListPodSandbox', { filter: { id } }).finally(cri.close)).sandboxes;
  assert.equal([found.labels.app, found.labels['dev.shoal.pod.ip']], ['web', undefined]);
  assert.equal({ ...found.annotations }, { small: 'kept' });
});

it("a probe whose process is gone waits for containerd's late news of its exit", async (harness) => {
  const container = await launch(harness, 'exec sleep 600');
  const cri = connectCri(daemon.socket);
  const containers = new Containers(cri, harness.owner);
  async function exitCodeOf(isLocal) {
    const execs = new ExecProcesses(isLocal);
    const started = Promise.withResolvers();
    await execs.next(container, started.resolve);
    execs.announceStart({ container, process: 'exec', pid: spawnSync('true').pid });
    const exitCode = (await started.promise).exitCode();
    await containers.isLocal(container);
    execs.announceExit('exec', 3);
    return exitCode;
  }
  try {
    const isLocal = await containers.isLocal(container);
    assert.is(await exitCodeOf(async () => isLocal), 3);
    // The process of a virtual machine never shows on the host.
    assert.is(await exitCodeOf(async () => false), null);
  } finally {
    cri.close();
  }
});

it('an exec that leaves most of its input unread still ends', async (harness) => {
  const container = await launch(harness, 'sleep 600');
  const command = ['sh', '-c', 'head -c 5; sleep 0.3; exit 3'];
  const target = { kind: 'exec', container, command, stdin: true, stdout: true, stderr: true, tty: false };
  assert.is(await runFlow(harness, target, ...Array(64).fill('x'.repeat(32_768))), 'xxxxx');
  assert.equal(harness.events.find(({ type }) => type === 'flow-end').end, { type: 'exited', code: 3 });
});

it("port-forward reaches a server on the pod's loopback", async (harness) => {
  const place = await makePod(harness);
  await exec(
    harness,
    await launch(harness, 'sleep 600', {}, place),
    'echo page > /tmp/index.html; httpd -p 127.0.0.1:80 -h /tmp',
  );
  assert.match(
    await runFlow(harness, { kind: 'dial', sandbox: place.sandbox, port: 80 }, 'GET / HTTP/1.0\r\n\r\n'),
    /200 OK.*page$/s,
  );
});

it('a log is rotated, and a follower gets every line once', async (harness) => {
  const id = await launch(
    harness,
    `for n in 0 3000; do
    for i in $(seq $((n + 1)) $((n + 3000))); do printf '%03999d\\n' $i; done
    until [ -e /tmp/$n ]; do sleep 0.1; done
  done; echo bye`,
  );
  harness.port().openLog('log', id, { follow: true, timestamps: false, tailLines: null, sinceMs: null }, 1e9);
  const [file] = fs.globSync(`${harness.dir}/logs/*/*/log`);
  const received = () => harness.events.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
  for (const n of [0, 3000]) {
    await harness.until(
      'a rotation',
      () => received() >= (n + 3000) * 4000 && fs.statSync(file, { throwIfNoEntry: false })?.size < 2e6,
    );
    await exec(harness, id, `echo > /tmp/${n}`);
  }
  assert.ok(fs.existsSync(`${harness.dir}/exchange`), 'by the program that swaps files');
  await harness.until('the end', () => harness.events.some(({ type }) => type === 'log-end'));
  // containerd may split the line that it is writing when it reopens the file.
  const lines = textOf(harness, 'log')
    .replaceAll('\n', '')
    .match(/.{1,3999}/g);
  assert.equal(
    lines.filter((line, i) => Number(line) !== i + 1),
    ['bye'],
  );
  const usedBytes = await harness.port().storage.usedBytes(id);
  assert.ok(usedBytes > 10e6 && usedBytes < 15e6, `${usedBytes} bytes`);
});

it('a rotation in two steps is logged', async (harness) => {
  // The program that swaps files can't be written there now.
  fs.mkdirSync(`${harness.dir}/exchange`);
  warnings.length = 0;
  await launch(harness, `yes ${'x'.repeat(1000)} | head -n 13000; exec sleep 600`);
  await harness.until('a warning', () => warnings.some((line) => line.includes('rotated in two steps')));
});

/** Serves an image with one empty layer to the user `shoal`. */
async function privateRegistry() {
  const blobs = new Map();
  const add = (type, content) => {
    const data = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    const digest = `sha256:${createHash('sha256').update(data).digest('hex')}`;
    const blob = { mediaType: `application/vnd.oci.image.${type}`, digest, size: data.length };
    blobs.set(digest, { ...blob, data });
    return blob;
  };
  const layer = add('layer.v1.tar', Buffer.alloc(1024));
  const config = add('config.v1+json', {
    architecture: architecture(),
    os: 'linux',
    rootfs: { type: 'layers', diff_ids: [layer.digest] },
  });
  blobs.set('1', blobs.get(add('manifest.v1+json', { schemaVersion: 2, config, layers: [layer] }).digest));
  const server = createServer(({ url, headers }, response) => {
    if (headers.authorization !== `Basic ${btoa('shoal:secret')}`) {
      return response.writeHead(401, { 'WWW-Authenticate': 'Basic realm="test"' }).end();
    }
    const { mediaType, digest, size, data } = blobs.get(url.split('/').at(-1));
    response
      .writeHead(200, { 'Content-Type': mediaType, 'Content-Length': size, 'Docker-Content-Digest': digest })
      .end(data);
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { image: `127.0.0.1:${server.address().port}/private:1`, id: config.digest };
}

it('pulls with the credential that works, and removes only what it pulled', async ({ call, fails }) => {
  const { image, id } = await privateRegistry();
  const credentials = ['wrong', 'secret'].map((password) => ({ username: 'shoal', password }));
  const { reason, message } = await fails({ call: 'pull', image, credentials: credentials.slice(0, 1) });
  assert.match(`${reason}: ${message}`, /^ErrImagePull: .*401/);
  assert.is((await call({ call: 'pull', image, credentials })).value, id);
  assert.equal(
    (await call({ call: 'list-images' })).images.map((each) => [each.id, each.names]),
    [[id, [image]]],
  );
  await call({ call: 'remove-image', id });
  assert.is((await call({ call: 'image', image })).value, '');
});

it("lists an image's volumes, and the files that a container has written", async (harness) => {
  const id = await launch(
    harness,
    'echo x >/a.db; echo x >/b.txt; echo x >/old.db; busybox touch -t 200001010000 /old.db; : >/empty.db; echo x >/z.db; sleep 600',
  );
  const written = async () =>
    JSON.parse((await harness.call({ call: 'written-files', id, globs: ['*.db'], sinceMs: 1e12 })).value);
  await until('the last file', async () => (await written()).includes('/z.db'));
  assert.equal((await written()).sort(), ['/a.db', '/z.db']);
  assert.is((await harness.call({ call: 'image-volumes', image: busybox })).value, '[]');
});

it("after containerd restarts, a pod is still there and its sandbox's death is noticed", async (harness) => {
  const place = await makePod(harness);
  const id = await launch(harness, 'sleep 600', {}, place);
  const health = () => harness.events.findLast(({ type }) => type === 'runtime-health');
  await daemon.stop();
  await harness.until('it is down', () => !health().up);
  assert.match(health().message, `containerd does not answer at ${daemon.socket}`);
  assert.is((await harness.fails({ call: 'pull', image: harness.missingImage })).reason, 'RuntimeUnavailable');
  await daemon.start();
  await harness.until('it is up', () => health().up);
  assert.is(await exec(harness, id, 'hostname'), place.pod.name);
  daemon.ctr('tasks', 'kill', '--signal', 'KILL', place.sandbox);
  await harness.until('the report', () =>
    harness.events.some(({ type, sandbox }) => type === 'sandbox-changed' && !sandbox.running),
  );
  assert.match(await launch(harness, 'true', { name: 'late' }, place).catch(String), 'ContainerError');
});

register('containerd: a wrong configuration is explained', async () => {
  const problemsWith = async (edit) => {
    await daemon.stop();
    await daemon.start(edit);
    return (await checkContainerd(daemon.socket)).problems.join('\n');
  };
  assert.equal((await checkContainerd(daemon.socket)).problems, []);
  assert.match(
    await problemsWith((config) => `disabled_plugins = ["io.containerd.grpc.v1.cri"]\n${config}`),
    'from disabled_plugins',
  );
  fs.writeFileSync(join(home, 'cni/00-other.conf'), '{}');
  const problems = await problemsWith((config) =>
    config.replace('cni-bin', 'none').replace('Cgroup = false', 'Cgroup = true'),
  );
  assert.match(problems, /needs the CNI plugin "loopback" in .*none.*\n.*00-other.conf instead/);
  assert.is(problems.includes('SystemdCgroup = false'), !fs.existsSync('/run/systemd/system'));
});

test.run();
