// What a test run prints: its progress, then its slowest jobs, what was skipped and why, the failures again, and the totals.

import { basename } from 'node:path';
import { costSeconds } from './order.ts';

const reasonLength = 3_000;
const slowestShown = 10;

export function createReport(jobs) {
  const startMs = performance.now(),
    fileCount = jobs.flatMap(({ files }) => files).length;
  const total = { passed: 0, failed: 0, skipped: 0 },
    failures = [],
    skips = new Map();
  const finished = [];
  let filesDone = 0;
  console.log(`Running ${fileCount} test files`);

  function progress() {
    const elapsed = new Date(performance.now() - startMs).toISOString().slice(11, 19).replace(/^00:/, '');
    return `[${String(filesDone).padStart(String(fileCount).length)}/${fileCount} ${elapsed}]`;
  }

  return {
    add(job, result) {
      const { files, user } = job;
      const name = `${files[0]}${files.length > 1 ? ` and ${files.length - 1} more` : ''}${user ? `, as ${user}` : ''}`;
      const counts = Object.keys(total)
        .filter((key) => key === 'passed' || result[key] > 0)
        .map((key) => `${result[key]} ${key}`);
      filesDone += files.length;
      for (const key of Object.keys(total)) total[key] += result[key];
      finished.push({ line: `${name}  ${times(result)}`, cost: costSeconds(job, result) });
      const when = result.isEarlier ? 'in an earlier run' : times(result);
      console.log(`${progress()} ${result.failed ? 'FAIL' : '  ok'} ${name}  ${counts.join(', ')}  ${when}`);
      for (const [, why] of result.output.matchAll(/\bSKIP (.*)/g)) {
        const where = `${basename(files[0], '.test.ts')}${user ? ` as ${user}` : ''}`;
        skips.set(why, new Set([...(skips.get(why) ?? []), where]));
      }
      if (result.failed) failures.push(`FAIL ${name}\n  ${reasons(result.output)}`);
      const shown = result.failed ? [result.output] : (result.output.match(/^FIGURE .*/gm) ?? []);
      for (const line of shown) console.log(`     ${line}`);
    },
    /** Returns whether the run passed. */
    finish() {
      if (finished.length > slowestShown) {
        const slowest = finished.toSorted((a, b) => b.cost - a.cost).slice(0, slowestShown);
        console.log(['The slowest jobs:', ...slowest.map(({ line }) => `  ${line}`)].join('\n'));
      }
      for (const [why, files] of skips) console.log(`SKIP ${why} (${[...files].join(', ')})`);
      for (const failure of failures) console.log(failure);
      console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
      return total.failed === 0 && total.passed > 0;
    },
  };
}

function times({ seconds, cpuSeconds }) {
  const elapsed = `${seconds.toFixed(1)} s`;
  return cpuSeconds === undefined ? elapsed : `${elapsed}, ${cpuSeconds.toFixed(1)} s of CPU`;
}

/** The messages of the tests that failed, without what was printed around them. */
function reasons(output) {
  const parts = output
    .split(/^ {3}FAIL {2}/m)
    .slice(1)
    .map((part) =>
      part
        .split(/^ {4}at |^ {2}Total: /m, 1)[0]
        .trimEnd()
        .slice(0, reasonLength),
    );
  return parts.length > 0 ? parts.join('\n  ') : output.slice(-reasonLength);
}
