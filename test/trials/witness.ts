// Runs WordPress on two servers and a small, distant witness without Docker or QEMU, and cuts off each machine in turn
// under a steady author. No request may fail without the witness, the site must be back within 20 s after a server, and
// no post may be lost. With `reboot`, both servers then reboot.
//
//     npm run trial witness -- [--release FOLDER] [--images FOLDER] [reboot]
//
// The 20 s limit assumes an idle machine. Needs root on Debian, and what `.ci/run --install` installs. It uses the images
// of the trial `applications`.

import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { createAuthor } from './applications/author.ts';
import { wordpress } from './applications/sites.ts';
import { openStage } from './applications/stage.ts';
import { say } from './guestbook/stage.ts';
import { runTrial } from './runner/trial.ts';
import { makeSmall } from './witness/small-machine.ts';

const backWithinMs = 20_000;
/** Longer than it takes to declare a node lost, and than a fencing lease. */
const witnessCutMs = 30_000;
const engines = 'dockerd containerd qemu-storage-daemon qemu-img restic';

const { values, positionals } = parseArgs({
  options: { release: { type: 'string' }, images: { type: 'string' } },
  allowPositionals: true,
});
let small;
const stage = await openStage({
  deployed: ['wordpress', 'mariadb'],
  async prepareWitness(machine, diskDir) {
    await machine.run(`systemctl halt; rm /run/stopping; for each in ${engines}; do rm -f $(which -a $each); done`);
    small = await makeSmall(stage.router, machine, diskDir);
    // Installing the package on the slow disk would take nine minutes.
    await small.setSlow(false);
    await machine.run(small.confine('$(cat /run/sshd.pid)'));
  },
});
const [a, b, witness] = stage.servers;
const site = wordpress(stage.curl);
const author = createAuthor(site, stage.download);
const faultsMs = [];
const rows = [];

/** The trial goes on, so that its table is complete. */
function fail(reason) {
  say(`FAIL ${reason}`);
  process.exitCode = 1;
}

/** Returns how long the site took to accept a post again, and how many attempts failed. */
async function survive(title, strike) {
  const hosts = await stage.settledHosts();
  author.start();
  await author.published(5);
  say(`${title}; ${[...hosts].map(([service, { name }]) => `${service} runs on ${name}`).join(', ')}`);
  const failuresBefore = author.failures();
  const faultMs = performance.now();
  faultsMs.push(faultMs);
  const [backMs] = await Promise.all([author.published(1), strike()]);
  await author.published(5);
  await author.stop();
  const outcome = { ms: backMs - faultMs, failures: author.failures() - failuresBefore };
  const { posts, lostPosts, uploads, damagedUploads } = await author.audit(faultsMs);
  if (lostPosts.length + damagedUploads.length > 0) fail(`${title}: posts were lost, or uploads damaged`);
  const losses = [`${lostPosts.length} of ${posts}`, `${damagedUploads.length} of ${uploads}`];
  rows.push([title, (outcome.ms / 1000).toFixed(1), String(outcome.failures), ...losses, loadavg()[0].toFixed(1)]);
  say(rows.at(-1).join(' | '));
  return outcome;
}

async function cutWitness() {
  witness.cut();
  await sleep(witnessCutMs);
  witness.heal();
}

const trial = {
  stage,
  report: () =>
    printTable(
      'Totals since the start',
      ['after', 'back in (s)', 'failed', 'posts lost', 'uploads damaged', 'load'],
      rows,
    ),
  beforeClose: () => author.stop(),
  afterClose: () => small?.remove(),
};

await runTrial(trial, async () => {
  await stage.deploy({
    release: values.release && resolve(values.release),
    images: values.images && resolve(values.images),
  });
  await small.setSlow(true);
  await site.install();
  assert.is(await witness.run(`which ${engines} || true`), '', 'the witness got an engine');
  if ((await survive('cut of the witness', cutWitness)).failures > 0) fail('requests failed without the witness');
  for (const server of [a, b]) {
    const { ms } = await survive(`cut of ${server.name}`, server.cut);
    if (ms > backWithinMs) fail(`without ${server.name}, the site took over ${backWithinMs / 1000} s to come back`);
    await stage.type('shoal status');
    server.heal();
  }
  if (positionals.includes('reboot'))
    await survive('reboot of a and b', () => stage.type('shoal reboot you@a you@b --yes'));
  await stage.settledHosts();
  await stage.type('shoal backup schedule --none');
  await stage.type('shoal status; shoal volume; kubectl get nodes,pods -A -o wide');
  assert.equal(JSON.parse(await stage.ask('shoal status -o json')).problems, []);
  say(`The witness's peer: ${await witness.run('grep VmHWM /proc/$(cat /run/shoal.pid)/status')}`);
});
