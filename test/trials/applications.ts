// Tests WordPress with MariaDB, and Gitea with SQLite, under faults: each service's host is disconnected, the quorum is
// lost, and all three machines lose power. Meanwhile a client publishes posts and uploads files on each site, and
// afterwards reads them back over HTTPS. No post may be lost, and no upload from two seconds or more before a fault may
// be damaged.
//
//     npm run trial applications -- [--release FOLDER] [--images FOLDER] [wordpress] [mariadb] [gitea] [quorum] [power]
//
// Naming a service disconnects its host. --images keeps the images for the next run. Needs root on Debian, what
// `.ci/run --install` installs, and `gitea` on the PATH: `micromamba create -p FOLDER -c conda-forge gitea` puts it in
// FOLDER/bin.

import { spawnSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { createAuthor } from './applications/author.ts';
import { gitea, wordpress } from './applications/sites.ts';
import { openStage, services } from './applications/stage.ts';
import { say } from './guestbook/stage.ts';
import { runTrial } from './runner/trial.ts';
import { unsyncedMsMax } from './volumes/unsynced.ts';

/** Before each fault, wait until every site has this many new uploads that are required to survive the fault. */
const uploadsAtStakeMin = 5;
/**
 * How long the quorum stays lost: longer than a fencing lease plus its margin, so that every pod with a volume is
 * fenced.
 */
const quorumLostMs = 20_000;

const known = [...services, 'quorum', 'power'];
const { values, positionals } = parseArgs({
  options: { release: { type: 'string' }, images: { type: 'string' } },
  allowPositionals: true,
});
for (const name of positionals)
  assert.ok(known.includes(name), `no fault is named ${name}; there are: ${known.join(', ')}`);
if (spawnSync('which', ['gitea']).status !== 0) {
  console.log('SKIP gitea is not on the PATH');
  process.exit(77);
}

const stage = await openStage();
const sites = [wordpress(stage.curl), gitea(stage.curl)];
const authors = sites.map((site) => createAuthor(site, stage.download));
const faultsMs: number[] = [];
const rows: string[][] = [];

/**
 * Injects one fault with `strike`, which must return once the sites can recover. The sites' data is verified before any
 * cut-off host is reconnected.
 */
async function survive(title: string, strike: () => unknown): Promise<void> {
  for (const author of authors) author.start();
  await Promise.all(authors.map((author) => author.published(uploadsAtStakeMin)));
  await sleep(unsyncedMsMax);
  say(title);
  const faultMs = performance.now();
  faultsMs.push(faultMs);
  await strike();
  const backMs = await Promise.all(authors.map((author) => author.published(1)));
  await Promise.all(authors.map((author) => author.stop()));
  await audit(
    title,
    backMs.map((ms) => ((ms - faultMs) / 1000).toFixed(0)),
  );
}

/**
 * Records lost posts and damaged uploads without throwing, so that later faults still run and the table is complete.
 */
async function audit(title: string, seconds: readonly string[] = []): Promise<void> {
  for (const [index, author] of authors.entries()) {
    const { posts, lostPosts, uploads, damagedUploads, excused } = await author.audit(faultsMs);
    const figures = [`${lostPosts.length} of ${posts}`, `${damagedUploads.length} of ${uploads}`, String(excused)];
    rows.push([title, author.name, seconds[index] ?? '-', ...figures, loadavg()[0].toFixed(1)]);
    say(`${author.name}: ${figures[0]} posts are lost, and ${figures[1]} uploads are damaged`);
    for (const { url, endMs } of damagedUploads) {
      const ageMs = (faultsMs.find((faultMs) => faultMs > endMs) ?? NaN) - endMs;
      say(`    ${url}, from ${Math.round(ageMs)} ms before a fault`);
    }
    if (lostPosts.length + damagedUploads.length > 0) process.exitCode = 1;
  }
}

async function loseQuorum(): Promise<void> {
  for (const server of stage.servers.slice(1)) server.cut();
  await sleep(quorumLostMs);
  for (const server of stage.servers.slice(1)) server.heal();
}

const trial = {
  stage,
  report() {
    const columns = ['after', 'site', 'back in (s)', 'posts lost', 'uploads damaged', 'of the last 2 s', 'load'];
    printTable('Totals since the start', columns, rows);
  },
  beforeClose: () => Promise.all(authors.map((author) => author.stop())),
};

await runTrial(trial, async () => {
  await stage.deploy({
    release: values.release && resolve(values.release),
    images: values.images && resolve(values.images),
  });
  await Promise.all(sites.map((site) => site.install()));
  const due = new Set(positionals.length > 0 ? positionals : known);
  for (const fault of due) {
    const hosts = await stage.settledHosts();
    if (fault === 'quorum') await survive('loss of the quorum', loseQuorum);
    else if (fault === 'power') await survive('power cut', stage.blackOut);
    else {
      const host = hosts.get(fault);
      // Cutting off a host tests all the services that run on it at once.
      const lost = services.filter((service) => hosts.get(service) === host);
      for (const service of lost) due.delete(service);
      await survive(`cut of ${host.name} (${lost.join(', ')})`, host.cut);
      host.heal();
    }
  }
  await stage.settledHosts();
  await audit('all hosts are back');
});
