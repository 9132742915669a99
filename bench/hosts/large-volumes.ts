// Measures how a site's chores and outages grow with its data. The site has a busy PostgreSQL, and photos of 100 kB in
// a second volume. After each step, the photos must match their checksums, and no acknowledged row may be missing.
//
//     npm run bench large-volumes -- [--release FOLDER] [--skip PATTERN] [MEGABYTES…]
//
// With several sizes, such as `0 500 5000`, it also judges the growth from each to the next. Run it alone, because it
// measures the whole disk. Its power cuts end every process, but lose no cached write; see the trial `power-cut`.
// --skip leaves out the steps whose names match. Later steps need `import` and `grow`.
//
// Needs root, and what `.ci/run --install` installs.

import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { say } from '../../test/trials/guestbook/stage.ts';
import { diskObstacle, measure } from './large-volumes/measure.ts';
import { withPhotos } from './large-volumes/photos.ts';
import { excessiveGrowth, printRun } from './large-volumes/report.ts';
import type { Run } from './large-volumes/report.ts';
import { checkAndTidy, steps } from './large-volumes/steps.ts';
import { openSite } from '../../test/trials/life/site.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { unsyncedMsMax } from '../../test/trials/volumes/unsynced.ts';

const { values, positionals } = parseArgs({
  options: { release: { type: 'string' }, skip: { type: 'string', default: '^$' } },
  allowPositionals: true,
});
const sizes = positionals.length > 0 ? positionals.map(Number).sort((a, b) => a - b) : [500];
if (!sizes.every((size) => Number.isInteger(size) && size >= 0))
  throw new Error('a size is a whole number of megabytes');
const obstacle = diskObstacle(Math.max(...sizes));
if (obstacle !== null) {
  console.error(obstacle);
  process.exit(77);
}

/** A step that fails doesn't end the run, as long as the site still has its data. */
async function runAt(megabytes: number): Promise<Run> {
  const site = await openSite(['a', 'b', 'c'], unsyncedMsMax, values.release && resolve(values.release));
  const run: Run = { megabytes, figures: new Map() };
  await runTrial({ stage: site, report: () => printRun(run) }, async () => {
    await site.moveIn();
    const gallery = await withPhotos(site, megabytes);
    for (const [name, step] of Object.entries(steps)) {
      if (new RegExp(values.skip).test(name)) continue;
      say(`── ${name} ──`);
      await step.prepare?.(gallery);
      const figures = await measure(site, () => step.run(gallery));
      if (figures.hasFailed) process.exitCode = 1;
      run.figures.set(name, figures);
      await checkAndTidy(gallery);
    }
  });
  return run;
}

const runs: Run[] = [];
for (const megabytes of sizes) runs.push(await runAt(megabytes));
for (const finding of excessiveGrowth(runs)) {
  console.log(finding);
  process.exitCode = 1;
}
