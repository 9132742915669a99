// Kills chores halfway on two servers and a witness that began on the previous release, while an author publishes on
// WordPress. The upgrade, a reboot and a replacement are each killed and repeated. Another reboot is abandoned, and the
// other server is then cut off. After each step the site must take posts again, and none may be lost.
//
//     npm run trial upgrade-chores -- [--from FOLDER] [--release FOLDER] [--images FOLDER] [reboot] [replace] [abandon]
//
// --from has the previous release's files, which are otherwise built in the checkout that SHOAL_PREVIOUS names. The
// upgrade always runs. Needs root on Debian, and what `.ci/run --install` installs.

import { loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { until } from '../until.ts';
import { createAuthor } from './applications/author.ts';
import { wordpress } from './applications/sites.ts';
import { openStage } from './applications/stage.ts';
import { say } from './guestbook/stage.ts';
import { buildOnce, buildRelease } from './hosts/release.ts';
import { runTrial } from './runner/trial.ts';

const patienceMs = 300_000;
const pollMs = 3_000;
const steps = { abandon, reboot, replace };

const text = { type: 'string' };
const { values, positionals } = parseArgs({
  options: { from: text, release: text, images: text },
  allowPositionals: true,
});
const previous = process.env.SHOAL_PREVIOUS;
assert.ok(values.from ?? previous, 'pass --from, or set SHOAL_PREVIOUS to a checkout of the previous release');
for (const name of positionals) assert.ok(name in steps, `there is no step "${name}"`);

const stage = await openStage({ deployed: ['wordpress', 'mariadb'], prepareWitness: async () => {} });
const [a, b] = stage.servers;
const from = resolve(values.from ?? join(stage.router.dir, 'previous'));
const release = resolve(values.release ?? join(stage.router.dir, 'release'));
const site = wordpress(stage.curl);
const author = createAuthor(site, stage.download);
const faultsMs = [];
const rows = [];

const nodes = async () => JSON.parse(await stage.ask('kubectl get nodes -o json')).items;
const cordoned = async () => (await nodes()).flatMap(({ metadata, spec }) => (spec.unschedulable ? metadata.name : []));
const otherThan = (server) => (server === a ? b : a);
const bootsOf = (server) => server.faultsMs.length;

async function unfinishedChore() {
  await sleep(pollMs);
  const { problems } = JSON.parse(await stage.ask('shoal status -o json'));
  return problems.find(({ reason }) => reason === 'ChoreUnfinished');
}

async function upgrade() {
  await stage.install(release);
  const command = `shoal add you@a you@b you@c --release ${release} --yes`;
  await stage.kill(command, { after: ['restarting the peer'], delayMs: 500 });
  await stage.type(command);
  await stage.type('shoal upgrade finish');
  const version = await stage.ask('shoal --version');
  for (const server of stage.servers) assert.is(await server.run('shoal --version'), version);
}

/** Kills the command while this server is rebooting, and waits until it is up, since a chore refuses a machine that is off. */
async function killDuringReboot(command, server) {
  const boots = bootsOf(server);
  const hasGoneDown = () => until(`the shutdown of ${server.name}`, () => bootsOf(server) > boots, patienceMs);
  await stage.kill(command, { after: ['rebooting'], when: hasGoneDown });
  await server.rebooted();
}

async function reboot(database) {
  const command = 'shoal reboot you@a you@b you@c --yes';
  const once = stage.servers.map((server) => bootsOf(server) + 1);
  // The database's server goes last, so its turn is left for the second run.
  await killDuringReboot(command, otherThan(database));
  await stage.type(command);
  assert.equal(stage.servers.map(bootsOf), once, 'each machine reboots once');
}

async function replace(database) {
  faultsMs.push(performance.now());
  await stage.renew(database);
  const command = `shoal add you@${database.name} --replace ${database.name} --release ${release} --yes`;
  await stage.kill(command, { after: ['joining through'], delayMs: 500 });
  await stage.type(command);
}

async function abandon(database) {
  const other = otherThan(database);
  await killDuringReboot(`shoal reboot you@${database.name} --yes`, database);
  const { message } = await until('a report of the abandoned reboot', unfinishedChore, patienceMs);
  await until('both copies of each volume', () => sleep(pollMs).then(stage.assertAllCopies), patienceMs);
  await stage.type('shoal status');
  assert.equal(await cordoned(), [database.name]);
  say(`cutting off ${other.name}`);
  faultsMs.push(performance.now());
  other.cut();
  say(`The site is back after ${(((await author.published(5)) - faultsMs.at(-1)) / 1000).toFixed(1)} s.`);
  other.heal();
  await stage.type(/`(shoal chore cancel [^`]+)`/.exec(message)[1]);
}

/** A step gets the database's server. */
async function take(step) {
  say(`── ${step.name} ──`);
  const hosts = await stage.settledHosts();
  const failuresBefore = author.failures();
  author.start();
  await author.published(5);
  await step(hosts.get('mariadb'));
  await author.published(5);
  await author.stop();
  const { posts, lostPosts, uploads, damagedUploads } = await author.audit(faultsMs);
  const losses = [`${lostPosts.length} of ${posts}`, `${damagedUploads.length} of ${uploads}`];
  rows.push([step.name, String(author.failures() - failuresBefore), ...losses, loadavg()[0].toFixed(1)]);
  say(rows.at(-1).join(' | '));
  assert.equal([...lostPosts, ...damagedUploads.map(({ url }) => url)], []);
  assert.equal(await cordoned(), []);
  assert.is(await unfinishedChore(), undefined);
}

const trial = {
  stage,
  report: () =>
    printTable('Steps', ['step', 'failed requests', 'posts lost so far', 'uploads damaged so far', 'load'], rows),
  beforeClose: () => author.stop(),
};

await runTrial(trial, async () => {
  if (values.from === undefined) await buildOnce(from, false, previous);
  if (values.release === undefined) await buildRelease(release);
  await stage.deploy({ release: from, images: values.images && resolve(values.images) });
  await site.install();
  await take(upgrade);
  for (const name of positionals.length > 0 ? positionals : Object.keys(steps)) await take(steps[name]);
  await stage.settledHosts();
  await stage.type('shoal status');
});
