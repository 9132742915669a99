// Runs WordPress with MariaDB on two machines alone, and loses each in turn while an author publishes posts. The learner
// loses its power, then the voter, and then the new voter loses only its link and goes on taking posts. After a voter's
// loss, one `shoal recover` must bring back every post. A voter that returns must stop, and its own posts must be readable.
//
//     npm run trial two-machines -- [--release FOLDER] [--images FOLDER]
//
// --images keeps the images for the next run. Needs root on Debian, and what `.ci/run --install` installs.

import { randomUUID } from 'node:crypto';
import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { shellWord } from '../../cluster/shell-word.ts';
import { until } from '../until.ts';
import { createAuthor } from './applications/author.ts';
import { wordpress } from './applications/sites.ts';
import { openStage, virtualIP } from './applications/stage.ts';
import { say } from './guestbook/stage.ts';
import { runTrial } from './runner/trial.ts';

const patienceMs = 180_000;
const { values } = parseArgs({ options: { release: { type: 'string' }, images: { type: 'string' } } });

const stage = await openStage({ names: ['a', 'b'], deployed: ['wordpress', 'mariadb'] });
const [a, b] = stage.servers;
const site = wordpress(stage.curl);
const author = createAuthor(site, stage.download);
const faultsMs = [];
const rows = [];

const problems = async () => JSON.parse(await stage.ask('shoal status -o json')).problems;

/** Waits until both machines have a good copy of each volume, and checks that the voter has mounted them. */
async function settle(voter) {
  async function look() {
    await sleep(2_000);
    const { volumes } = JSON.parse(await stage.ask('shoal volume -o json'));
    const found = volumes.map(({ goodCopies, attachedTo }) => `${goodCopies} copies, on ${attachedTo}`);
    assert.equal(found, Array(2).fill(`2 copies, on ${voter.name}`), found.join('; '));
    return true;
  }
  await until('two copies of each volume', look, patienceMs);
}

/** `strike` causes the fault, and does what the owner would. */
async function survive(title, strike) {
  author.start();
  await author.published(8);
  say(title);
  const faultMs = performance.now();
  faultsMs.push(faultMs);
  await strike();
  const backMs = await author.published(1);
  await author.stop();
  await audit(title, ((backMs - faultMs) / 1000).toFixed(0));
}

async function audit(title, seconds = '-') {
  const { posts, lostPosts, uploads, damagedUploads } = await author.audit(faultsMs);
  const figures = [`${lostPosts.length} of ${posts}`, `${damagedUploads.length} of ${uploads}`];
  rows.push([title, seconds, ...figures, loadavg()[0].toFixed(1)]);
  say(`back in ${seconds} s; ${figures[0]} posts are lost, and ${figures[1]} uploads are damaged`);
  assert.equal([lostPosts, damagedUploads], [[], []]);
}

const recover = () => stage.type('shoal recover --yes --accept-copies');

/** Brings the old voter back within reach. It must give up its pods and the virtual IP, and then join again. */
async function rejoin(old, reconnect) {
  const seen = old.log().length;
  await reconnect();
  const startMs = performance.now();
  await until(`${old.name} to stop`, () => old.log().slice(seen).includes('its volumes stay'), patienceMs);
  say(`${old.name} has stopped its pods after ${Math.round((performance.now() - startMs) / 1000)} s`);
  assert.equal(await old.docker.listContainers(), []);
  await until('its address to expire', async () => !(await old.run('ip address')).includes(virtualIP), 10_000);
  await audit(`return of ${old.name}`);
  await stage.add(`you@${old.name}`);
  async function leftovers() {
    const found = (await problems()).filter(({ reason }) => reason === 'LeftoverCopy');
    return found.length === 2 && found.map(({ message }) => message);
  }
  return until('a problem for each old copy', leftovers, patienceMs);
}

const advice = (message, verb) => new RegExp(`\`(shoal volume ${verb} .*?)\``).exec(message)[1];

/** Publishes posts from the cut-off machine itself. */
async function postOn(server, count) {
  const curl = ['curl', '-sSk', '-m', '10', '--fail-with-body', '--resolve', `*:443:${virtualIP}`];
  const local = wordpress((args, input) =>
    server.run(`printf %s ${shellWord(input)} | ${[...curl, ...args].map(shellWord).join(' ')}`),
  );
  const titles = [];
  while (titles.length < count) {
    const title = randomUUID();
    await until(`a post on ${server.name}`, () => local.post(title).then(() => true), patienceMs);
    titles.push(title);
  }
  return titles;
}

/** Runs a second MariaDB on the salvaged claim. */
async function salvagedTitles() {
  const old = { extends: { file: 'compose.yaml', service: 'mariadb' }, volumes: ['database-old:/data'] };
  const override = { services: { old }, volumes: { 'database-old': { external: true } } };
  await stage.ask(`echo ${shellWord(JSON.stringify(override))} >project/compose.override.yaml`);
  await stage.type('shoal deploy old');
  const client = 'mariadb -N -h 127.0.0.1 -u wordpress -pexample wordpress';
  return stage.ask(`cd project; shoal compose exec -T old ${client} -e 'SELECT post_title FROM wp_posts'`);
}

const trial = {
  stage,
  report: () =>
    printTable('Totals since the start', ['after', 'back in (s)', 'posts lost', 'uploads damaged', 'load'], rows),
  beforeClose: () => author.stop(),
};

await runTrial(trial, async () => {
  await stage.deploy({
    release: values.release && resolve(values.release),
    images: values.images && resolve(values.images),
  });
  await site.install();
  await settle(a);

  await survive('power cut of the learner', () => stage.cutPower([b]));
  await b.powerOn();
  await settle(a);

  await survive('power cut of the voter', () => stage.cutPower([a]).then(recover));
  for (const message of await rejoin(a, a.powerOn)) await stage.type(`${advice(message, 'prune')} --yes`);
  await settle(b);

  await survive("cut of the voter's link", async () => {
    b.cut();
    await recover();
  });
  const cutOffPosts = await postOn(b, 5);
  const messages = await rejoin(b, b.heal);
  const database = messages.find((message) => message.includes('applications/database'));
  await stage.type(`${advice(database, 'salvage')} --yes`);
  const salvaged = await salvagedTitles();
  const served = await site.titles();
  assert.equal(
    cutOffPosts.filter((title) => !salvaged.includes(title) || served.includes(title)),
    [],
  );
  say(`the ${cutOffPosts.length} posts that only ${b.name} took are in the salvaged claim`);
  await audit('salvage');
});
