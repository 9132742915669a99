// Linux programs run in the simulator on an emulated arm64 machine, with Debian's kernels.
//
//     npm run trial arm64 -- [PART…] [--only REGEXP] [--release ARCHIVE] [--dir FOLDER]
//
// Needs root, cpio and `qemu-system-aarch64`, on Debian. --only chooses tests by their names. --release names an archive
// for arm64, which is otherwise built. --dir keeps the guest's disk for the next time. The part `package`
// takes half an hour of CPU time.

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

/**
 * The emulator would take too long to compile the supervisor with sanitizers, so the tests get the stored one. They skip
 * themselves where it can't run, so its check comes first.
 */
const testCommand = (file, only) =>
  `env -C /work/shoal/checkout SHOAL_SUPERVISOR=/work/supervisor ONLY='${only.replaceAll("'", '.')}' ` +
  'NODE_OPTIONS=--import=/work/shoal/checkout/test/trials/arm64/preload.mjs ' +
  `sh -c '/work/supervisor --check && node ${file}'`;

/** The image is nearly empty, and borrows the guest's programs. */
const inContainer = (command) => `
  dockerd --bridge=none --iptables=false --data-root=/tmp/docker >/tmp/dockerd.log 2>&1 &
  until docker version >/dev/null 2>&1; do kill -0 $! || { cat /tmp/dockerd.log; exit 1; }; sleep 1; done
  tar -C / -c --no-recursion bin lib tmp etc etc/passwd etc/group | docker import - empty
  docker run --rm --network none --user nobody --security-opt seccomp=unconfined --security-opt systempaths=unconfined \\
    -v /usr:/usr:ro -v /work:/work:ro -e PATH empty ${command}`;

/** Neoverse N1 is in many servers. `max` adds pointer authentication, scalable vectors and random numbers. */
const usual = { kernel: '4k', cpu: 'neoverse-n1', file: 'test/sim/supervisor.test.ts', names: [''], wrap: String };
const parts = {
  // The empty name chooses all tests. The other is one of those that skip themselves without gcc or Python.
  supervisor: { ...usual, names: ['', 'calls give'] },
  holds: { ...usual, file: 'test/sim/holds.test.ts' },
  package: { ...usual, file: 'test/trials/arm64/package.ts' },
  container: { ...usual, names: ['restarted call', 'seed alone', 'same processor'], wrap: inContainer },
  'large-pages': {
    ...usual,
    kernel: '16k',
    cpu: 'max,pauth-impdef=on,lpa2=off',
    names: [
      'calls give',
      'seed alone',
      'same processor',
      'warns',
      'threads are held',
      'stores to mapped files',
      'msync',
    ],
  },
  // Linux 6.1 can't trap the counter, and this processor has no atomic instructions but the exclusive ones.
  'old-kernel': { ...usual, kernel: 'old', cpu: 'cortex-a72', names: ['restarted call', 'same processor', 'warns'] },
};

/** Each of the names must match a test that has passed. */
async function passes({ kernel, cpu, file, names, wrap }) {
  const wanted = values.only === undefined ? names : [values.only];
  const lines = await runInGuest(dir, { kernel, cpu, script: wrap(testCommand(file, wanted.join('|'))) });
  const passed = lines.flatMap((line) => /PASS (.*) \d+ ms$/.exec(line)?.[1] ?? []);
  const missing = wanted.filter((name) => !passed.some((each) => new RegExp(name).test(each)));
  for (const name of missing) console.log(`no test that matches /${name}/ has passed`);
  return lines.includes('job ended with 0') && missing.length === 0;
}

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
  const hasPassed = await passes(parts[name]);
  console.log(`${hasPassed ? 'PASS' : 'FAIL'} ${name}`);
  if (!hasPassed) process.exitCode = 1;
}
