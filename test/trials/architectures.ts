// A project is built on amd64 for arm64 nodes, under emulation, and runs there. Needs root, Docker with Buildx, Compose,
// gcc for both architectures, and `qemu-aarch64-static`. With SHOAL_TEST_IMAGE_STORE=containerd, one image has both.
//
// Two of the three peers report arm64, and the kernel runs their containers through the emulator, which is registered
// only for the trial.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import * as assert from 'uvu/assert';
import { shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { endWithUs, forget } from '../ending.ts';
import { runTrial } from './runner/trial.ts';

const emulator = spawnSync('sh', ['-c', 'command -v qemu-aarch64-static'], { encoding: 'utf8' }).stdout.trim();
if (process.arch !== 'x64' || emulator === '') {
  console.log('SKIP this trial needs an amd64 machine with qemu-aarch64-static, from the package qemu-user-static');
  process.exit(77);
}
const keepsSeveral = process.env.SHOAL_TEST_IMAGE_STORE === 'containerd';

/** Prints what the kernel calls its machine. With an argument, it then waits. It needs no C library. */
const program = `
#ifdef __aarch64__
static const long WRITE = 64, EXIT = 93, UNAME = 160, PPOLL = 73;
__asm__(".text; .global _start; _start: ldr x0, [sp]; b start");
static void call(long n, long a, long b, long c) {
  register long x8 __asm__("x8") = n, x0 __asm__("x0") = a, x1 __asm__("x1") = b, x2 __asm__("x2") = c, x3 __asm__("x3") = 0;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
}
#else
static const long WRITE = 1, EXIT = 60, UNAME = 63, PPOLL = 271;
__asm__(".text; .global _start; _start: mov (%rsp), %rdi; call start");
static void call(long n, long a, long b, long c) {
  register long r10 __asm__("r10") = 0;
  __asm__ volatile("syscall" : "+a"(n) : "D"(a), "S"(b), "d"(c), "r"(r10) : "rcx", "r11", "memory");
}
#endif
void start(long argc) {
  static char names[6][65];
  call(UNAME, (long)names, 0, 0);
  long length = 0;
  while (names[4][length]) length++;
  names[4][length] = 10;
  call(WRITE, 1, (long)names[4], length + 1);
  while (argc > 1) call(PPOLL, 0, 0, 0);
  call(EXIT, 0, 0, 0);
}`;

/** Has the kernel run arm64 programs, in containers too. Returns a function that ends that. */
function registerEmulator() {
  const mount = mkdtempSync(join(tmpdir(), 'shoal-binfmt-'));
  const entry = join(mount, basename(mount));
  const ending = {
    kill() {
      forget(ending);
      if (existsSync(entry)) writeFileSync(entry, '-1');
      spawnSync('umount', [mount]);
      rmdirSync(mount);
    },
    close: async () => ending.kill(),
  };
  endWithUs(ending);
  execFileSync('mount', ['-t', 'binfmt_misc', 'binfmt_misc', mount]);
  const magic = String.raw`\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00`;
  const mask = String.raw`\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff`;
  writeFileSync(join(mount, 'register'), `:${basename(entry)}:M::${magic}:${mask}:${emulator}:F`);
  return ending.kill;
}

const reportArm = `if (process.argv.includes('join')) Object.defineProperty(process, 'arch', { value: 'arm64' })`;
const [node, script] = shoalCommand;
const shoal = [node, '--import', `data:text/javascript,${reportArm}`, script];
const cluster = await startHostCluster({ lans: [0, 0, 0], shoal });
const laptop = cluster.peer(1);
const dir = join(laptop.dir, 'machine');

function writeProject(version, more = {}) {
  const build = { context: '.', args: { VERSION: `${version} costs $$5` } };
  const app = { build, restart: 'always', stop_grace_period: '1s', deploy: { replicas: 3 }, ...more };
  writeFileSync(join(dir, 'compose.yaml'), JSON.stringify({ services: { app } }));
}

async function run(...words) {
  const where = ['-f', join(dir, 'compose.yaml'), '--kubeconfig', laptop.kubeconfig];
  const args = words[0] === 'compose' ? ['compose', ...where, ...words.slice(1)] : [...words, ...where];
  const { code, stdout, stderr } = await laptop.run([...shoalCommand, ...args]);
  console.log(`$ shoal ${words.join(' ')}\n${stderr.replaceAll(/^(#\d.*)?\n/gm, '')}${stdout}`);
  assert.is(code, 0, stderr);
  return stdout + stderr;
}

const kubectl = (...args) => laptop.kubectl('-n', 'machine', ...args);
const pods = async () => JSON.parse(await kubectl('get', 'pods', '-o', 'json')).items;
const podNames = async () => (await pods()).map(({ metadata }) => metadata.name);

/** What the pods say that they run on, by node. */
async function machines() {
  const found = {};
  for (const { metadata, spec } of await pods()) found[spec.nodeName] = await kubectl('logs', metadata.name);
  return found;
}

let removeEmulator = () => {};
await runTrial({ cluster, afterClose: () => removeEmulator() }, async () => {
  mkdirSync(dir);
  for (const [architecture, compiler] of Object.entries({ amd64: 'gcc', arm64: 'aarch64-linux-gnu-gcc' })) {
    const flags = ['-static', '-nostdlib', '-fno-stack-protector', '-x', 'c', '-'];
    execFileSync(compiler, [...flags, '-o', join(dir, architecture)], { input: program });
  }
  writeFileSync(
    join(dir, 'Dockerfile'),
    'FROM scratch\nARG TARGETARCH VERSION\nCOPY $TARGETARCH /machine\nRUN ["/machine"]\n' +
      'ENV VERSION=$VERSION\nCMD ["/machine", "wait"]\n',
  );

  writeProject('one');
  if (spawnSync(join(dir, 'arm64')).status === 0) {
    console.log('This machine has an emulator already, so the build without one is not tried.');
  } else {
    assert.match(await run('deploy'), /only for amd64, so it can't run on host-2 \(arm64\), host-3 \(arm64\).*failed/);
    assert.equal(await machines(), { 'host-1': 'x86_64' });
    const before = await podNames();
    removeEmulator = registerEmulator();
    assert.match(await run('deploy'), 'It has not changed, so it is kept');
    assert.equal(await podNames(), before);
  }

  writeProject('two');
  const said = await run('deploy');
  const onArm = { 'host-2': 'aarch64', 'host-3': 'aarch64' };
  assert.equal(await machines(), keepsSeveral ? { 'host-1': 'x86_64', ...onArm } : onArm);
  assert.is(said.includes("only for arm64, so it can't run on host-1 (amd64)"), !keepsSeveral);
  assert.match(await laptop.ok(['docker', 'image', 'inspect', 'machine-app']), 'VERSION=two costs $5');

  const before = await podNames();
  await run('deploy');
  await run('compose', 'build', '--progress', 'plain', 'app');
  await run('compose', 'up', '--detach');
  assert.equal(await podNames(), before);

  writeProject('two', { platform: 'linux/amd64' });
  assert.not.match(await run('deploy'), 'its image is only for');
  assert.equal(await machines(), { 'host-1': 'x86_64' });
  console.log('Every build ran on the nodes that it was meant for.');
});
