// A team shares three machines that began on the previous release, with WordPress in production. CI jobs deploy it and
// five previews, a key is rotated, a scheduled command loses its node, and a backup is restored. Production's visitors
// must see no error, except in the failover and after its namespace has been deleted.
//
//     npm run trial upgrade-team -- [--from FOLDER] [--release FOLDER] [--images FOLDER]
//
// --from has the previous release's files, which are otherwise built in the checkout that SHOAL_PREVIOUS names. With
// SHOAL_SCREENSHOTS=DIR, pictures of the dashboard are saved there. Needs root on Debian, and what `.ci/run --install` installs.

import { loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { say } from './guestbook/stage.ts';
import { buildOnce, buildRelease } from './hosts/release.ts';
import { runTrial } from './runner/trial.ts';
import { dashboard, neighbours, repair, trouble } from './team/incidents.ts';
import { boundary, close, open, sizes, update } from './team/previews.ts';
import { backup, begin, disaster, failover, pipeline, rotation, slips, upgrade } from './team/production.ts';
import { openTeam } from './team/stage.ts';

const steps = [
  [upgrade, neighbours, pipeline, slips, rotation],
  [open, trouble, update, boundary, sizes, close, repair],
  [backup, dashboard, failover, disaster],
].flat();
const outages = [failover, disaster];

const text = { type: 'string' };
const { values } = parseArgs({ options: { from: text, release: text, images: text } });
assert.ok(values.from ?? process.env.SHOAL_PREVIOUS, 'pass --from, or set SHOAL_PREVIOUS');

const team = await openTeam();
const [from, release] = ['from', 'release'].map((name) => resolve(values[name] ?? join(team.router.dir, name)));
const rows = [];

/** Goes on after a failure, because setting the machines up again takes minutes. */
async function take(step) {
  say(`── ${step.name} ──`);
  let outcome = 'passed';
  function fail(error) {
    say(`FAIL ${step.name}: ${error.message} ${JSON.stringify(error.actual) ?? ''}`);
    outcome = 'failed';
    process.exitCode = 1;
  }
  const { sent, failed, longestMs } = await team.withVisitors(() => step({ ...team, release }).catch(fail));
  if (failed.length > 0 && !outages.includes(step))
    fail({ message: 'visitors saw errors', actual: failed.slice(0, 20) });
  rows.push([step.name, outcome, `${failed.length} of ${sent}`, String(longestMs ?? 0), loadavg()[0].toFixed(1)]);
}

const trial = {
  stage: team,
  report: () => printTable('Steps', ['step', 'outcome', 'failed requests', 'slowest (ms)', 'load'], rows),
};

await runTrial(trial, async () => {
  if (values.from === undefined) await buildOnce(from, false, process.env.SHOAL_PREVIOUS);
  if (values.release === undefined) await buildRelease(release);
  await team.prepare({ release: from, images: values.images && resolve(values.images) });
  await begin(team);
  for (const step of steps) await take(step);
});
