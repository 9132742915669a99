// One machine or all three lose power, during or just after each of their owner's commands. A command that failed is
// typed once more. As soon as the status promises to survive a failure, the site's machine is lost too, and the site must serve
// all that was acknowledged. Needs root, Docker, QEMU and restic.
//   ROUND…            plays these rounds of power-cut/rounds.ts (default: twenty). The first cut of each command comes
//                     just after it, and later ones at a random moment of the time that it took then
//   ROUND@SECONDS     gives that time, so that the first cut is at a random moment too
//   --alone           one machine with a local volume, and each command once
//   --release FOLDER  the built release
//   --from FOLDER     an earlier one, without which there are no upgrades
//   --seed N          for the moments and the machines

import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { createRandom } from '../../cluster/random.ts';
import { say } from './guestbook/stage.ts';
import { cutPowerOfAll } from './hosts/power.ts';
import { buildRelease } from './hosts/release.ts';
import { foundingRounds, moveIn, quietRounds, rounds } from './power-cut/rounds.ts';
import { openSite } from './power-cut/site.ts';
import { runTrial } from './runner/trial.ts';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    alone: { type: 'boolean' },
    release: { type: 'string' },
    from: { type: 'string' },
    seed: { type: 'string', default: String(randomInt(1e6)) },
  },
});
const possible = Object.keys(rounds).filter(
  (name) => (name !== 'upgrade' || flags.from !== undefined) && (name !== 'replace' || !flags.alone),
);
const twenty = ['add', 'replace', 'add', 'replace'].flatMap((add) => [add, 'deploy', 'import', 'upgrade', 'restore']);
const usual = flags.alone ? possible : twenty.filter((name) => possible.includes(name));
const chosen = (positionals.length > 0 ? positionals : usual).map((word) => word.split('@'));
for (const [name, seconds = '1'] of chosen) {
  assert.ok(possible.includes(name), `with these flags, the rounds are ${possible.join(', ')}`);
  assert.ok(/^[1-9]\d*$/.test(seconds), `${name}@ needs a number of seconds`);
}
assert.ok(/^\d+$/.test(flags.seed), '--seed needs a number');

/** A command that takes longer hangs. */
const commandSecondsMax = 600;
const random = createRandom(Number(flags.seed));
/** By round. */
const durationsMs = new Map<string, number>();
const rows: string[][] = [];

/** `focus` is the machine that the command is about. */
async function drawVictims(focus) {
  if (random.chance(1, 2)) return site.servers;
  if (site.expected !== null && random.chance(2, 3)) return [focus ?? (await site.home())];
  return [site.servers[random.below(site.servers.length)]];
}

/** Returns the round's row of the table. */
async function typeWithCut(name: string, command: string, victims, focus): Promise<string[]> {
  const type = () => site.type(`timeout ${commandSecondsMax} ${command}`);
  const startMs = performance.now();
  const elapsedMs = (): number => Math.round(performance.now() - startMs);
  const outcome = type().then(
    () => 'succeeded',
    () => 'failed',
  );
  const moments = durationsMs.has(name) ? [sleep(random.below(durationsMs.get(name)), 'running', { ref: false })] : [];
  const state = await Promise.race([outcome, ...moments]);
  assert.is.not(state, 'failed', 'the command failed before the cut');
  if (state === 'succeeded') {
    durationsMs.set(name, elapsedMs());
    await sleep(random.below(1_000));
  }
  const names = victims.map((each) => each.name).join(', ');
  const moment = `${state === 'running' ? 'during' : 'after'} it, at ${(elapsedMs() / 1_000).toFixed(1)} s`;
  say(`POWER CUT of ${names}, ${moment}`);
  await cutPowerOfAll(victims);
  await Promise.all(victims.map((server) => server.powerOn()));
  const isRepeated = (await outcome) === 'failed';
  assert.ok(elapsedMs() < 1_000 * commandSecondsMax, 'the command hung');
  // A machine that was being added may have no peer yet.
  if (!isRepeated) await site.untilBooted(victims);
  else if (site.expected !== null) await site.untilBooted(victims.filter((server) => server !== focus));
  if (isRepeated) await type();
  return [name, names, moment, isRepeated ? 'yes' : 'no'];
}

async function whileVisited(action) {
  const done = new AbortController();
  async function visit(): Promise<void> {
    while (!done.signal.aborted) await Promise.allSettled([site.expected && site.addNote(), sleep(1_000)]);
  }
  const [result] = await Promise.all([action().finally(() => done.abort()), visit()]);
  return result;
}

async function loseHome(): Promise<void> {
  await site.untilItSurvives();
  const home = await site.home();
  say(`the status says "survives", so ${home.name} is lost`);
  await home.powerOff();
  await site.expectIntact(`without ${home.name}`);
  await home.powerOn();
  await site.untilBooted([home]);
}

async function play(name: string): Promise<void> {
  let row: string[];
  async function withCut(command: string, focus): Promise<void> {
    const victims = await drawVictims(focus);
    const action = () => typeWithCut(name, command, victims, focus);
    row = await (quietRounds.includes(name) ? action() : whileVisited(action));
  }
  if (site.expected === null && !foundingRounds.includes(name)) await moveIn(site, release);
  await rounds[name]({ site, release, earlier: flags.from, withCut });
  await site.expectIntact('after the cut');
  if (!flags.alone) await loseHome();
  say(`round ${rows.push(row)} holds: ${row.join('; ')}`);
}

const site = await openSite(flags.alone ? ['a'] : ['a', 'b', 'c']);
const release = flags.release ?? join(site.scratch, 'release');
const trial = {
  stage: site,
  report: () =>
    printTable(`Power cuts survived, seed ${flags.seed}`, ['command', 'machines', 'moment', 'typed again'], rows),
};

await runTrial(trial, async () => {
  await Promise.all([flags.release ?? buildRelease(release), site.writeProject()]);
  for (const [name, seconds] of chosen) {
    if (seconds !== undefined) durationsMs.set(name, 1_000 * Number(seconds));
    await play(name);
  }
});
