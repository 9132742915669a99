// Runs one job, and counts its tests.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { compileCacheDir } from '../../runtime/host/compile-cache.ts';
import { nodeArguments } from './batches.ts';
import { placeFor } from './isolation.ts';
import { releaseTests } from './shared-release.ts';

const minute = 60_000;
const ticksPerSecond = 100;

export async function runJob({ files, kind, user }, slot) {
  const startMs = performance.now(),
    place = await placeFor({ files, kind, user });
  const priority = kind === 'simulation' ? ['nice', '-n', '15'] : [];
  const timeoutMs = timeLimitMs(files, kind);
  const env = [
    ...(user ? [] : [`NODE_COMPILE_CACHE=${compileCacheDir()}`]),
    `SHOAL_TEST_SLOT=${slot}`,
    'SHOAL_SHARED_HOST=1',
    'SHOAL_STRICT=1',
    `GOGC=${process.env['GOGC']}`,
  ];
  const child = place.spawn([
    ...priority,
    'env',
    ...env,
    process.execPath,
    '--disable-warning=ExperimentalWarning',
    ...nodeArguments(files),
  ]);
  let output = '';
  let cpuSeconds;
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data) => {
      output += data;
      // Sample the CPU time on every output. The last sample is taken at uvu's summary, just before the process exits.
      cpuSeconds = cpuSecondsOf(child.pid) ?? cpuSeconds;
    });
  const timer = setTimeout(() => {
    output += `\n${files[0]}: no end after ${timeoutMs / 1000} s\n`;
    child.kill('SIGKILL');
    // Its own children may still hold the pipes.
    for (const stream of [child.stdout, child.stderr]) stream.destroy();
  }, timeoutMs);
  const [code] = await once(child, 'close');
  clearTimeout(timer);
  await place.close();
  const counts = count(output, code);
  if (process.env['SHOAL_PROGRAMS'] === 'required' && !user) {
    for (const why of avoidableSkips(output)) {
      counts.failed += 1;
      output += `\n   FAIL  nothing may be skipped here: ${why}\n`;
    }
  }
  return { ...counts, output, cpuSeconds, seconds: (performance.now() - startMs) / 1000 };
}

/** A job's time limit. It is generous, because it only has to catch jobs that hang. */
function timeLimitMs(files, kind) {
  // A simulation gets hardly any CPU time until the last cluster has stopped, so its limit covers the whole run.
  if (kind === 'simulation') return 80 * minute;
  // Release tests get longer: they install packages, and as the slowest jobs they all start at once.
  return releaseTests.includes(files[0]) ? 25 * minute : 15 * minute;
}

/** The CPU time of a process and of the children that it has waited for. Undefined without Linux's /proc. */
function cpuSecondsOf(pid) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fieldsAfterName = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const ticks = fieldsAfterName.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
    return ticks / ticksPerSecond;
  } catch {
    return undefined;
  }
}

/** Installing a program can't change the version of the machine's compilers and time zones, or its control groups. */
const avoidableSkips = (output) =>
  [...output.matchAll(/\bSKIP (.*)/g)]
    .map(([, why]) => why)
    .filter((why) => !/only their checksums|^limits: /.test(why));

/** Reads uvu's closing lines. A job that ends badly, or runs no test, counts as one failure. */
function count(output, code) {
  const sum = (name) =>
    [...output.matchAll(new RegExp(`^\\s+${name}:\\s+(\\d+)`, 'gm'))].reduce((total, [, n]) => total + Number(n), 0);
  const total = sum('Total'),
    passed = sum('Passed'),
    skipped = sum('Skipped');
  return { passed, skipped, failed: Math.max(total - passed, code === 0 ? 0 : 1, total + skipped === 0 ? 1 : 0) };
}
