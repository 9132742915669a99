// The harness for Docker and containerd, and the tests of isolation that both must pass.

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type {
  ContainerFact,
  ContainersEvent,
  ContainerSecurity,
  ContainerSpec,
  RuntimeCall,
  RuntimeFailure,
} from '../../cluster/ports.ts';
import { helloImage } from '../../runtime/engines/images/archive.ts';
import type { EngineImages } from '../../runtime/engines/images/pod-images.ts';
import { readArchive } from '../../runtime/engines/images/store/read-archive.ts';
import { indexTar } from '../../runtime/engines/images/store/tar-file.ts';
import { isLinuxRoot } from '../../runtime/host/command.ts';
import { createContainerMemory } from '../../runtime/host/container-memory.ts';
import { unmountWithin } from '../../runtime/storage/volumes/mounts.ts';
import { busybox } from '../docker.ts';
import type { ContainersHarness } from './containers.ts';
import { shellOf, shellWords, sleepers } from './programs.ts';

const tmpfsType = 0x01021994;
let owners = 0;

export interface EngineHarness extends ContainersHarness {
  readonly owner: string;
  readonly dir: string;
  call(call: RuntimeCall): Promise<Extract<ContainersEvent, { type: 'runtime-done' }>>;
  fails(call: RuntimeCall): Promise<RuntimeFailure>;
}

/** An owner of its own for every test. What it leaves behind is an error. */
export function engineHarness(createRuntime, leftovers): EngineHarness {
  const events: ContainersEvent[] = [],
    dir = mkdtempSync(join(tmpdir(), 'shoal-engine-'));
  const owner = `contract-${process.pid}-${(owners += 1)}`;
  const hostIP = '127.0.0.1',
    deliver = (event: ContainersEvent): void => {
      events.push(event);
    };
  const start = () => createRuntime({ owner, hostIP, dir, deliver });
  let port = start(),
    calls = 0;
  const until = async (what: string, condition: () => boolean, ms = 60_000): Promise<void> => {
    const deadline = performance.now() + ms;
    while (!condition()) {
      if (performance.now() > deadline) throw new Error(`${what}: did not come to pass within ${ms} ms`);
      await sleep(5);
    }
  };
  async function answer(call: RuntimeCall): Promise<ContainersEvent> {
    const op = `harness-${(calls += 1)}`;
    port.call(op, call);
    const found = () => events.find((event) => 'op' in event && event.op === op);
    await until(`${op} ${call.call}`, () => found() !== undefined);
    return found() as ContainersEvent;
  }
  async function done(call: RuntimeCall): Promise<Extract<ContainersEvent, { type: 'runtime-done' }>> {
    const event = await answer(call);
    if (event.type !== 'runtime-done') throw new Error(`${call.call}: ${JSON.stringify(event)}`);
    return event;
  }
  return {
    call: done,
    port: () => port,
    events,
    until,
    owner,
    dir,
    missingImage: '127.0.0.1:1/no/such:1',
    pulledImage: helloImage.name,
    pass: (ms) => sleep(ms),
    killPeer: () => port.close(),
    async startPeer() {
      port = start();
    },
    program: (program) => ({
      image: busybox,
      args: [],
      command: [
        '/bin/sh',
        '-c',
        program.does === 'serve' ? `echo ready; exec nc -ll -p ${program.port} -e cat` : shellOf(program),
      ],
    }),
    words: shellWords,
    programs: sleepers,
    async fails(call) {
      const event = await answer(call);
      if (event.type !== 'runtime-failed') throw new Error(`${call.call} was expected to fail`);
      return event.failure;
    },
    async close() {
      const { list } = await done({ call: 'list' });
      for (const { id } of list?.sandboxes ?? []) await done({ call: 'remove-sandbox', id });
      await port.close();
      assert.equal(await leftovers({ owner, dir }), [], 'nothing is left behind');
      rmSync(dir, { recursive: true });
    },
  };
}

let pods = 0;

export const nothing: Omit<ContainerSpec, 'pod' | 'sandbox'> = {
  name: 'main',
  attempt: 0,
  image: busybox,
  command: [],
  args: [],
  workingDir: '',
  env: [],
  cpuRequestMilli: 0,
  cpuLimitMilli: 0,
  memoryLimitBytes: 0,
  stdin: false,
  tty: false,
};

type Place = Pick<ContainerSpec, 'pod' | 'sandbox'>;

export async function makePod(harness: EngineHarness, more = {}): Promise<Place & { readonly ip: string }> {
  const pod = { namespace: 'contract', name: `extra-${(pods += 1)}`, uid: `${process.pid}-${pods}` };
  const { value, sandbox } = await harness.call({
    call: 'create-sandbox',
    sandbox: { pod, attempt: 0, hostname: pod.name, hostNetwork: false, ports: [], ...more },
  });
  return { pod, sandbox: value, ip: sandbox?.ip ?? '' };
}

/** Makes a container and starts it, in a pod of its own unless one is given; its id. */
export async function launch(
  harness: EngineHarness,
  script: string,
  more: Partial<ContainerSpec> = {},
  place?: Place,
): Promise<string> {
  const { pod, sandbox } = place ?? (await makePod(harness));
  const { value: id } = await harness.call({
    call: 'create-container',
    container: { ...nothing, pod, sandbox, command: ['/bin/sh', '-c', script], ...more },
  });
  await harness.call({ call: 'start-container', id });
  return id;
}

const lastFact = (harness: EngineHarness, id: string): ContainerFact | undefined =>
  harness.events.filter((event) => event.type === 'container-changed').findLast((event) => event.container.id === id)
    ?.container;

export async function exited(harness: EngineHarness, id: string): Promise<ContainerFact> {
  await harness.until(`${id} exits`, () => lastFact(harness, id)?.state === 'exited');
  return lastFact(harness, id) as ContainerFact;
}

/** Registers tests whose harness is closed whatever happens. */
export function engineTests(register, name, makeHarness) {
  return (what, body) =>
    register(`${name}: ${what}`, async () => {
      const harness = await makeHarness();
      try {
        await body(harness);
      } finally {
        await harness.close();
      }
    });
}

const restricted: ContainerSecurity = {
  user: 1_000,
  group: 2_000,
  groups: [3_000],
  nonRoot: true,
  noNewPrivileges: true,
  readOnlyRoot: true,
  capabilities: { add: [], drop: ['ALL'] },
};

/** `images` gives the engine's store, from which a node lends images to others. */
export function exportContract(it, images: () => EngineImages) {
  it('an exported image reaches a slow reader whole', async ({ dir }) => {
    const store = images(),
      { id } = await store.find(busybox);
    await using file = await open(join(dir, 'export.tar'), 'w+');
    for await (const chunk of store.save(id, AbortSignal.timeout(120_000))) {
      await file.write(chunk);
      await sleep(chunk.length / 2_000);
    }
    const [{ builds }] = (await readArchive(await indexTar(file))).images;
    assert.ok(builds[0].digests.includes(id), `${id} is not among ${builds[0].digests}`);
  });
}

export function engineContract(it) {
  it('a read-only mount leaves the mounts below it writable', async (harness) => {
    if (!isLinuxRoot()) return console.log('SKIP mounts below a volume need root');
    const source = join(harness.dir, 'volume'),
      below = join(source, 'below');
    mkdirSync(below, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', below]);
    try {
      for (const more of [{}, { propagation: 'HostToContainer' }]) {
        if (more.propagation) execFileSync('mount', ['--rbind', '--make-rshared', source, source]);
        const mounts = [{ source, target: '/v', readOnly: true, ...more }];
        const id = await launch(harness, 'touch /v/file && exit 1; touch /v/below/file || exit 2', { mounts });
        assert.is((await exited(harness, id)).exitCode, 0, '1: the volume is writable; 2: the mount below it is not');
      }
    } finally {
      await unmountWithin(source);
    }
  });

  it("ulimits apply from a container's start, and `capsUlimits` caps them at the node's own limits", async (harness) => {
    const ulimits = [
      { name: 'nofile', soft: 100, hard: 200 },
      { name: 'cpu', soft: 500, hard: -1 },
      { name: 'rtprio', soft: 50, hard: 50 },
    ];
    const script =
      '[ "$(ulimit -Sn) $(ulimit -Hn) $(ulimit -St) $(ulimit -Ht) $(ulimit -Hr)" = "100 200 500 unlimited 0" ]';
    const id = await launch(harness, script, { ulimits, capsUlimits: true });
    assert.is((await exited(harness, id)).exitCode, 0);
  });

  it("a container's memory use, excluding page cache, is read from its cgroup, and its OOM score can be lowered", async (harness) => {
    if (!isLinuxRoot()) return console.log("SKIP containers' OOM scores need root");
    const source = mkdtempSync(join(harness.dir, 'signal-'));
    const script = `dd if=/dev/zero of=/cached bs=1M count=40; dd if=/dev/zero of=/dev/shm/held bs=1M count=20
      touch /signal/ready; while [ $(cat /proc/$$/oom_score_adj) = 1000 ]; do sleep 0.05; done`;
    const id = await launch(harness, script, {
      mounts: [{ source, target: '/signal', readOnly: false }],
      oomScoreAdj: 1_000,
    });
    await harness.until('its files', () => existsSync(join(source, 'ready')));
    const memory = createContainerMemory();
    const running = [{ id, rank: { oomScoreAdj: 1_000, creditBytes: 2 ** 20 } }];
    const mebibytes = (await memory.read(running))[id] / 2 ** 20;
    // If the engine stores its files on a tmpfs, /cached counts as memory in use rather than as page cache.
    const expected = statfsSync(tmpdir()).type === tmpfsType ? 60 : 20;
    assert.ok(mebibytes > 15 && mebibytes < expected + 15, `${mebibytes} MiB`);
    await memory.rank(running, 2 ** 20);
    assert.is((await exited(harness, id)).exitCode, 0);
  });

  it('a program that outgrows its memory is reported as killed for it', async (harness) => {
    // An engine watches a container's memory only once it has started it.
    const source = mkdtempSync(join(harness.dir, 'signal-')),
      mounts = [{ source, target: '/signal', readOnly: true }];
    const script = 'until [ -e /signal/go ]; do sleep 0.05; done; exec tail /dev/zero';
    const id = await launch(harness, script, { mounts, memoryLimitBytes: 16 * 1024 * 1024 });
    writeFileSync(join(source, 'go'), '');
    assert.is((await exited(harness, id)).exitCode, 137);
    // The kernel tells the engine of the two in any order.
    await harness.until('the engine knows why', () => lastFact(harness, id)?.oomKilled === true);
  });

  it('the containers of a pod share its network, not those of other pods', async (harness) => {
    const place = await makePod(harness);
    await launch(harness, 'echo page >/tmp/index.html; exec httpd -f -p 8080 -h /tmp', {}, place);
    const fetchPage = (ip: string): string => `until wget -q -O - http://${ip}:8080/; do sleep 0.1; done`;
    const beside = await launch(harness, fetchPage('127.0.0.1'), { name: 'beside', workingDir: '/tmp' }, place);
    assert.is((await exited(harness, beside)).exitCode, 0);
    const other = await launch(harness, fetchPage(place.ip));
    assert.is((await exited(harness, other)).exitCode, 0, 'another pod reaches it by its address');
    const alone = await launch(harness, 'wget -q -O - http://127.0.0.1:8080/');
    assert.is.not((await exited(harness, alone)).exitCode, 0, 'another pod has a loopback of its own');
  });

  it('a container can use a device of the node under another name', async (harness) => {
    const devices = [{ source: '/dev/zero', target: '/dev/sensor', permissions: 'r' }];
    const id = await launch(harness, '[ -c /dev/sensor ] && head -c 1 /dev/sensor', { devices });
    assert.is((await exited(harness, id)).exitCode, 0);
  });

  it('a program leaves its last words', async (harness) => {
    const path = '/dev/termination-log',
      file = { terminationMessagePath: path };
    const log = { ...file, terminationMessagePolicy: 'FallbackToLogsOnError' as const };
    const messageOf = async (script: string, spec: Partial<ContainerSpec>): Promise<string> =>
      (await exited(harness, await launch(harness, script, spec))).message;
    assert.is(await messageOf(`echo -n 'no such table' >${path}; exit 4`, file), 'no such table');
    const long = `i=0; while [ $i -lt 600 ]; do echo -n 0123456789 >>${path}; i=$((i+1)); done`;
    assert.is((await messageOf(long, file)).length, 4_096);
    assert.is(await messageOf('echo first; echo last; exit 5', log), 'first\nlast');
    assert.is(await messageOf('echo fine', log), '');
  });

  it('a program has the user, the groups and the rights that its security says', async (harness) => {
    const kept = "sed -n 's/^\\(NoNewPrivs\\|CapBnd\\|Seccomp\\):\\t*//p' /proc/self/status";
    const looks = `echo $(id -u) $(id -G) $(${kept}); touch /new && echo writable`;
    const says = async (security?: ContainerSecurity): Promise<string> => {
      const spec = { terminationMessagePath: '/dev/termination-log' };
      const id = await launch(
        harness,
        `(${looks}) 2>&1 >/dev/termination-log; exit 3`,
        security === undefined ? spec : { ...spec, security },
      );
      return (await exited(harness, id)).message.trim();
    };
    assert.is(await says(restricted), '1000 2000 3000 0000000000000000 1 2');
    assert.match(await says(), /^0 .* 00000000a80425fb 0 2\nwritable$/);
    assert.match(await says({ unconfined: true }), / 0 0\nwritable$/);
  });

  it("a container's user is reported, also after it has exited", async (harness) => {
    if (!isLinuxRoot()) return console.log("SKIP a container's user needs root");
    const id = await launch(harness, 'exec sleep 600', { security: restricted });
    const user = { linux: { uid: 1_000, gid: 2_000, supplementalGroups: [2_000, 3_000] } };
    assert.equal((await harness.call({ call: 'list' })).list.containers[0].user, user);
    await harness.call({ call: 'stop-container', id, graceMs: 0 });
    assert.equal((await exited(harness, id)).user, user);
  });

  it('an image is unpacked for a volume, and nothing is left beside it', async (harness) => {
    if (!isLinuxRoot()) return console.log("SKIP removing an image's files needs root");
    const volumes = join(harness.dir, 'volumes');
    const source = join(volumes, 'files');
    mkdirSync(source, { recursive: true });
    const { files } = harness.port();
    assert.match(await files.unpack('shoal.test/never-made:1', source).catch(String), 'No such image');
    await files.unpack(busybox, source);
    assert.equal(readdirSync(volumes), ['files']);
    assert.is(readlinkSync(join(source, 'bin/sh')), 'busybox');
    mkdirSync(join(volumes, 'folder'));
    await files.unpack(busybox, join(volumes, 'folder'), '/bin');
    assert.equal(readdirSync(join(volumes, 'folder')), readdirSync(join(source, 'bin')));
    const mounts = [{ source, target: '/v', readOnly: true }];
    const id = await launch(harness, '/v/bin/busybox cmp /v/bin/busybox /bin/busybox', {
      mounts,
      security: restricted,
    });
    assert.is((await exited(harness, id)).exitCode, 0);
  });

  it("a probe is told when its command runs, and the engine's failure to start it is no exit", async (harness) => {
    const container = await launch(harness, 'exec sleep 600');
    const started = new Map();
    const endOf = (flow) => harness.events.find((event) => event.type === 'flow-end' && event.flow === flow)?.end;
    function open(flow, ...command) {
      const target = { kind: 'exec', container, command, stdin: false, stdout: true, stderr: true, tty: false };
      harness.port().openFlow(flow, target, 1e6, (running) => started.set(flow, running));
    }
    open('hangs', 'sleep', '600');
    open('exits', 'sh', '-c', 'exit 126');
    open('missing', '/no/such/program');
    await harness.until('the commands', () => started.has('hangs') && endOf('exits') && endOf('missing'));
    const hangs = started.get('hangs');
    assert.is(await hangs.exitCode(), null);
    // Once the engine's helper has become the command, its time counts.
    for (let tries = 0; tries < 600 && (await hangs.isHeldUp()); tries++) await sleep(50);
    assert.is(await hangs.isHeldUp(), false);
    assert.equal(endOf('exits'), { type: 'exited', code: 126 });
    assert.equal([endOf('missing').type, started.has('missing')], ['failed', false]);
    // Its child keeps the output open, so the flow need not end.
    open('forks', 'sh', '-c', 'sleep 600 & exit 3');
    await harness.until('its start', () => started.has('forks'));
    let code = null;
    for (let tries = 0; code === null && tries < 600; tries++)
      code = await sleep(50).then(started.get('forks').exitCode);
    assert.is(code, 3);
  });

  it('what is not to run as root does not', async (harness) => {
    const place = await makePod(harness);
    const refusal = async (security: ContainerSecurity): Promise<string> => {
      const container = { ...nothing, ...place, security };
      const { reason, message } = await harness.fails({ call: 'create-container', container });
      assert.is(reason, 'CreateContainerConfigError');
      return message.replace(/ \(pod: .*/, '');
    };
    assert.is(await refusal({ nonRoot: true }), 'container has runAsNonRoot and image will run as root');
    assert.is(await refusal({ nonRoot: true, user: 0 }), "container's runAsUser breaks non-root policy");
  });

  it("what can not be started is told in the engine's words", async (harness) => {
    const { pod, sandbox } = await makePod(harness);
    const container: ContainerSpec = { ...nothing, pod, sandbox, command: ['/no/such/program'] };
    const { value: id } = await harness.call({ call: 'create-container', container });
    const failure = await harness.fails({ call: 'start-container', id });
    assert.is(failure.reason, 'RunContainerError');
    assert.match(failure.message, /no such file or directory/);
    const missing = { ...container, name: 'other', image: 'shoal.test/never-made:1' };
    const absent = await harness.fails({ call: 'create-container', container: missing });
    assert.is(absent.reason, 'CreateContainerError');
    assert.match(absent.message, /No such image/);
    assert.is((await harness.fails({ call: 'pull', image: 'Not An Image' })).reason, 'InvalidImageName');
  });
}
