// The compose project and the worker of an earlier release keep their running containers and their data when this
// release opens their directories, and when it deploys the same file. Installing is refused while the old peers run.
//
//     npm run trial upgrade-projects -- CHECKOUT…
//
// Each argument is a checkout of a release from 0.4.0 on, with its dependencies installed. That release sets up what its
// sample in test/data/releases/ holds. Needs root, Docker and Compose.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { previousRelease, thisRelease } from '../../cluster/release.ts';
import { patienceMs, shoalCommand } from '../e2e/host-cluster.ts';
import { fillCluster, keepPortPublic, readNote, runningPods } from '../e2e/stored/project-sample.ts';
import { withPeers } from '../e2e/stored/sample.ts';
import { until } from '../until.ts';
import { say } from './guestbook/stage.ts';
import { runTrial } from './runner/trial.ts';

const installCheck = join(import.meta.dirname, '../../tools/preinst/main.ts');
const checkouts = process.argv.slice(2).map((path) => resolve(path));
assert.ok(checkouts.length > 0, 'name a checkout of an earlier release');

await runTrial({}, async () => {
  // The first command builds the bundle, which two starting peers would otherwise do at once.
  execFileSync(shoalCommand[0], [...shoalCommand.slice(1), '--version']);
  for (const checkout of checkouts) {
    const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
    const old = [process.execPath, join(checkout, 'runtime/cli/shoal.ts')];
    say(`── ${version} ──`);
    await withPeers({ docker: true, shoal: old }, async (peers) => {
      await fillCluster(peers, old);
      await upgrade(peers, version);
    });
  }
});

async function upgrade(peers, version) {
  const check = (name) => peers.host.run([process.execPath, installCheck, join(peers.dir, name), 'no-unit']);
  const before = await startedContainers(peers);
  async function expectKept(step) {
    assert.equal(await until('the pods', () => startedContainers(peers), patienceMs), before, step);
    assert.is(await readNote(peers, before), 'kept');
    say(`${version}: ${step} kept all ${before.length} containers running, and the volume's note`);
  }

  const member = await check('member');
  if (version === previousRelease.version) assert.is(member.code, 0, member.stderr);
  else assert.match(member.stderr, 'nothing was changed: the cluster runs at feature level');
  assert.match((await check('worker')).stderr, 'Upgrade the members first');
  await peers.stop('worker');
  await peers.stop('member');
  for (const name of ['member', 'worker']) assert.is((await check(name)).code, 0, `the stopped ${name} is refused`);

  keepPortPublic(peers);
  peers.useCommand(shoalCommand);
  await Promise.all([peers.start('member'), peers.start('worker')]);
  await until('both nodes to run this release', () => runsThisRelease(peers), patienceMs);
  await until('the newest level', () => peers.shoal('member', 'upgrade', 'finish'), patienceMs);
  assert.is((await check('worker')).code, 0, 'the worker of an upgraded cluster is refused');
  await expectKept('opening the data');

  say(await peers.shoal('member', 'deploy', '-f', join(peers.dir, 'shop/compose.yaml'), '--confirm', 'shop'));
  await expectKept('deploying the same file');
}

/** A container that is restarted in place keeps its id, but not its time. */
async function startedContainers(peers) {
  const startOf = async ({ container }) => (await peers.host.docker.getContainer(container).inspect()).State.StartedAt;
  return Promise.all((await runningPods(peers)).map(async (pod) => ({ ...pod, startedAt: await startOf(pod) })));
}

async function runsThisRelease(peers) {
  const { members, workers } = JSON.parse(await peers.shoal('member', 'status', '-o', 'json'));
  const isCurrent = [...members, ...workers].every(({ version }) => version === thisRelease.version);
  return isCurrent && workers[0].ready;
}
