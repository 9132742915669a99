// Takes a site from its first day on one machine through a list of steps, and checks it after each.

import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { printTable } from '../../../bench/figures.ts';
import { say } from '../guestbook/stage.ts';
import { runTrial } from '../runner/trial.ts';
import { unsyncedMsMax } from '../volumes/unsynced.ts';
import { checkSite } from './checks.ts';
import { openSite } from './site.ts';
import { steps } from './steps.ts';

/** `release` and `from` are folders with release archives. Without the first, one is built. */
export async function live(life, random, { release, from, unsyncedMs = unsyncedMsMax } = {}) {
  const site = await openSite(
    ['a', 'b', 'c', ...(life.some((step) => step.startsWith('swap')) ? ['d'] : [])],
    unsyncedMs,
    release,
  );
  const rows = [];
  const trial = {
    stage: site,
    report: () => printTable('Steps that passed', ['step', 'seconds', 'failed requests', 'alarms', 'load'], rows),
  };
  await runTrial(trial, async () => {
    await site.moveIn(from);
    for (const step of life) rows.push(await takeStep(site, step, random));
  });
}

/** Returns its row of the table. */
export async function takeStep(site, step, random) {
  say(`── ${step} ──`);
  const { run, stages } = steps[step.replace('!', '')];
  const before = { ms: performance.now(), visits: site.visits.length, alarms: site.alarms.length };
  async function chore(command) {
    if (step.endsWith('!')) {
      await site.type(command, { after: stages.slice(random.below(stages.length)), delayMs: random.below(1_000) });
      if (step === 'reboot!') await awaitBoot(site);
    }
    await site.type(command);
  }
  await run(site, chore, random);
  const seconds = Math.round((performance.now() - before.ms) / 1000);
  await checkSite(site);
  const visits = site.visits.slice(before.visits);
  const failed = `${visits.filter((row) => row === null).length} of ${visits.length}`;
  const row = [step, seconds, failed, site.alarms.length - before.alarms, loadavg()[0].toFixed(1)].map(String);
  say(`passed: ${row.join(' | ')}`);
  return row;
}

/** A chore refuses a machine that is off, so the owner waits for it. */
async function awaitBoot(site) {
  await sleep(1_000); // The killed command's ssh may still be delivering its order.
  await Promise.all(site.members.map((server) => server.rebooted()));
}
