// Linux programs run in the simulator on an emulated arm64 machine, with Debian's kernels.
//
//     npm run trial arm64 -- [PART…] [--only REGEXP] [--release ARCHIVE] [--dir FOLDER]
//
// Needs root, cpio and `qemu-system-aarch64`, on Debian. --only chooses tests by their names. --release names an archive
// for arm64, which is otherwise built. --dir keeps the guest's disk for the next time.

import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { buildSystem, runInGuest, stageWork } from './arm64/guest.ts';

const text = { type: 'string' } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: text, release: text, dir: text },
});

/** The emulator would take too long to compile the supervisor with sanitizers, so the tests get the stored one. */
const tests = (file, only = '') =>
  `env -C /work/shoal/checkout SHOAL_SUPERVISOR=/work/supervisor ONLY='${(values.only ?? only).replaceAll("'", '.')}' ` +
  `NODE_OPTIONS=--import=/work/shoal/checkout/test/trials/arm64/preload.mjs node ${file}`;
const supervisorTests = (only) => tests('test/sim/supervisor.test.ts', only);

/** The image is nearly empty, and borrows the guest's programs. */
const inContainer = (command) => `
  dockerd --bridge=none --iptables=false --data-root=/tmp/docker >/tmp/dockerd.log 2>&1 &
  until docker version >/dev/null 2>&1; do kill -0 $! || { cat /tmp/dockerd.log; exit 1; }; sleep 1; done
  tar -C / -c --no-recursion bin lib tmp etc etc/passwd etc/group | docker import - empty
  docker run --rm --network none --user nobody --security-opt seccomp=unconfined --security-opt systempaths=unconfined \\
    -v /usr:/usr:ro -v /work:/work:ro -e PATH empty ${command}`;

/** Neoverse N1 is in many servers. `max` adds pointer authentication, scalable vectors and random numbers. */
const usual = { kernel: '4k', cpu: 'neoverse-n1' };
const parts = {
  supervisor: { ...usual, script: supervisorTests() },
  holds: { ...usual, script: tests('test/sim/holds.test.ts') },
  package: { ...usual, script: tests('test/trials/arm64/package.test.ts') },
  container: { ...usual, script: inContainer(supervisorTests('restarted call|seed alone|same processor')) },
  'large-pages': {
    kernel: '16k',
    cpu: 'max,pauth-impdef=on,lpa2=off',
    script: supervisorTests("calls give|seed alone|same processor|warns|threads are held|each other's stores"),
  },
  // Linux 6.1 can't trap the counter, and this processor has no atomic instructions but the exclusive ones.
  'old-kernel': { kernel: 'old', cpu: 'cortex-a72', script: supervisorTests('restarted call|same processor|warns') },
};

const unknown = positionals.find((name) => !Object.hasOwn(parts, name));
if (unknown !== undefined) {
  console.error(`no part is named "${unknown}"; there are: ${Object.keys(parts).join(', ')}`);
  process.exit(2);
}

const dir = resolve(values.dir ?? mkdtempSync(join(tmpdir(), 'shoal-arm64-')));
mkdirSync(dir, { recursive: true });
if (values.dir === undefined) process.on('exit', () => rmSync(dir, { recursive: true }));

function buildRelease() {
  const builder = join(import.meta.dirname, '../../tools/release/main.ts');
  rmSync(join(dir, 'release'), { recursive: true, force: true });
  execFileSync(process.execPath, [builder, '--arch', 'arm64', '--out', join(dir, 'release')], { stdio: 'inherit' });
  return globSync(join(dir, 'release', '*.tar.gz'))[0];
}

buildSystem(dir);
stageWork(dir, values.release ?? buildRelease());
for (const name of positionals.length > 0 ? positionals : Object.keys(parts)) {
  const hasPassed = await runInGuest(dir, parts[name]);
  console.log(`${hasPassed ? 'PASS' : 'FAIL'} ${name}`);
  if (!hasPassed) process.exitCode = 1;
}
