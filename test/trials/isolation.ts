// A site with PostgreSQL shares a small machine with a project that has one accident after another. The cluster begins
// on the previous release, and neither project sets a limit. The site must have no restart, no failed request and no
// lost row.
//
//     npm run trial isolation -- [ACCIDENT…]
//
// SHOAL_PREVIOUS names the previous release's checkout. Without it, the cluster begins on this one. Needs root, gcc,
// cgroup v1, and what `.ci/run --install` installs.

import { loadavg } from 'node:os';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { printLogs } from '../e2e/host-cluster.ts';
import { say } from './guestbook/stage.ts';
import * as all from './isolation/accidents.ts';
import { hasSeparateHierarchies } from './isolation/machines.ts';
import { openStage, poll } from './isolation/stage.ts';
import { runTrial } from './runner/trial.ts';

const order = [
  'closedNamespace',
  'busyReplicas',
  'manySockets',
  'hungSite',
  'memoryLeak',
  'compaction',
  'growingClaim',
  'deletedLog',
  'smallFiles',
  'processLeak',
];
const chosen = process.argv.length > 2 ? process.argv.slice(2) : order;
for (const name of chosen)
  assert.ok(order.includes(name), `no accident is named ${name}; there are ${order.join(', ')}`);
if (!hasSeparateHierarchies()) {
  console.error('This trial needs cgroup v1, with a hierarchy for each controller.');
  process.exit(77);
}

const stage = await openStage(process.env.SHOAL_PREVIOUS ?? process.cwd());
const rows = [];
const siteContainers = async () =>
  (await Promise.all(['web', 'db'].map((each) => stage.containersOf('site', each)))).join();

async function finishUpgrade() {
  await poll('the new feature level', () => stage.shoal('upgrade', 'finish'));
  say('updating the ingress');
  await stage.shoal('ingress', 'update');
}

/** Goes on after a failure, because setting the machines up again takes minutes. */
async function play(name, step) {
  say(`── ${name} ──`);
  const faults = [];
  const before = await siteContainers();
  const seen = await stage.withVisitors(() => step(stage).catch(({ message }) => faults.push(message)));
  if (seen.errors.length > 0) faults.push(`${seen.errors.length} requests failed, the first with: ${seen.errors[0]}`);
  if ((await siteContainers()) !== before) faults.push('the site was restarted');
  const stored = await stage.storedRows().catch(() => new Set());
  if (seen.rows.some((row) => !stored.has(row))) faults.push('rows are missing');
  for (const fault of faults) say(`FAIL ${name}: ${fault}`);
  if (faults.length > 0) {
    process.exitCode = 1;
    console.log(await stage.kubectl('get', 'pods', '-A', '-o', 'wide').catch(String));
    console.log(await stage.problems().catch(String));
  }
  const requests = `${seen.errors.length} of ${seen.errors.length + seen.rows.length}`;
  rows.push([name, faults.length > 0 ? 'failed' : 'passed', requests, String(seen.longestMs), loadavg()[0].toFixed(1)]);
}

const trial = {
  stage,
  explain: () => printLogs(stage.machines),
  report: () => printTable('Accidents', ['accident', 'outcome', 'failed requests', 'slowest (ms)', 'load'], rows),
};

await runTrial(trial, async () => {
  await stage.begin();
  // No visitor comes yet: a node's own address may refuse them while its peer restarts, and there is no virtual IP.
  const before = await siteContainers();
  await stage.upgradePeers();
  assert.is(await siteContainers(), before, "the site's containers after the peers' upgrade");
  await play('finishUpgrade', finishUpgrade);
  for (const name of chosen) await play(name, all[name]);
});
