// A running cluster that is two releases old is refused unharmed, and each of the manual's ways forward works for it.
// The part `stop-all` has the refusals, stops every peer, and then restores the old backup. `in-turn` upgrades twice.
//
//     npm run trial upgrade-old -- [--old CHECKOUT] [stop-all] [in-turn]
//
// The machines run checkouts in place of packages. SHOAL_PREVIOUS names that of the previous release. Without --old, the
// old one is made from its commit. Needs root on Debian, and what `.ci/run --install` installs.

import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { assumedLevel, previousRelease, thisRelease } from '../../cluster/release.ts';
import { busybox, makeBusybox } from '../docker.ts';
import { until } from '../until.ts';
import { say } from './guestbook/stage.ts';
import { startMachines } from './hosts/machines.ts';
import { typeKillable } from './hosts/typing.ts';
import { runTrial } from './runner/trial.ts';

/** Release 0.10.0. */
const oldCommit = '5701831';
const patienceMs = 300_000;
const logins = 'you@a you@b you@c';
const upgrade = `shoal upgrade ${logins} --yes`;
const parts = { 'stop-all': stopAll, 'in-turn': inTurn };

const { values, positionals } = parseArgs({ options: { old: { type: 'string' } }, allowPositionals: true });
for (const name of positionals) assert.ok(name in parts, `there is no part "${name}"`);
assert.ok(process.env['SHOAL_PREVIOUS'], 'set SHOAL_PREVIOUS to a checkout of the previous release');
const work = mkdtempSync(join(tmpdir(), 'shoal-old-'));
const [old, previous, current] = [values.old ?? work, process.env['SHOAL_PREVIOUS'], '.'].map((path) => resolve(path));
try {
  chmodSync(work, 0o755);
  const checkOut = `git archive ${oldCommit} | tar -x -C "$0"; cd "$0"; npm ci --ignore-scripts`;
  if (values.old === undefined) execFileSync('sh', ['-ec', checkOut, work]);
  // The machines' users may not write the bundles.
  for (const checkout of [old, previous, current]) execFileSync('sh', ['-c', `${commandOf(checkout)} --version`]);
  for (const name of positionals.length > 0 ? positionals : Object.keys(parts)) await withOldSite(parts[name]);
} finally {
  rmSync(work, { recursive: true });
}

function commandOf(checkout) {
  return `${process.execPath} ${checkout}/runtime/cli/shoal.ts`;
}

async function stopAll(site) {
  const { servers, laptop, type, repository } = site;
  await type('shoal backup keygen ../key');
  await type(`shoal backup schedule --repository ${repository} --key-file ../key`);
  // A volume that is still getting its copies may refuse.
  await until('a complete backup', () => site.ask('shoal backup schedule --now'), patienceMs);
  await site.install(current, [laptop]);
  await site.expectRefusal(laptop, upgrade, 'you');
  await site.expectRefusal(servers[0], `${commandOf(current)} install`);

  say('── stopping every peer ──');
  await site.onEach('systemctl stop shoal');
  await site.install(current, servers);
  // A package would replace the files that the unit names. The stand-in for systemctl has no `start`.
  await site.onEach(`sed -i 's|${old}/|${current}/|' /etc/systemd/system/shoal.service; systemctl restart shoal`);
  await site.expectLevel(assumedLevel);
  for (const server of servers) await server.ok(server.shell('shoal install'));
  await until('the newest level', () => site.ask('shoal upgrade finish'), patienceMs);
  // The database is fenced, so it stops if the peers are away for longer than its lease.
  await site.expectUpgraded(2);

  say('── restoring the old backup on empty machines ──');
  await site.onEach('systemctl stop shoal');
  await site.onEach('shoal uninstall --yes --force --delete-volumes');
  await site.ask('rm ../.kube/config');
  await type(`shoal add ${logins} --restore ${repository} --key-file ../key --yes`);
  await site.expectLevel(thisRelease.maxLevel);
  await site.expectData();
}

async function inTurn(site) {
  const { servers, laptop, type } = site;
  await type('shoal upgrade hold');
  await site.install(previous, [laptop, ...servers]);
  await type(upgrade);
  say(`── every peer runs ${previousRelease.version}, but the level is held ──`);
  await site.expectRefusal(laptop, upgrade.replace('shoal', commandOf(current)), 'you');
  await type('shoal upgrade finish');
  await site.install(current, [laptop, ...servers]);
  await type(upgrade);
  await type('shoal upgrade finish');
  await site.expectUpgraded(3);
}

/** Three machines of the old release run a project whose replicated volume has a note. */
async function withOldSite(body) {
  const { servers, laptop, router, close } = await startMachines(['a', 'b', 'c'], []);
  const ask = (script) => laptop.ok(laptop.shell(`cd shop; ${script}`, 'you'));
  const type = (command) => typeKillable(laptop, 'shop', command);
  const onEach = (script) => Promise.all(servers.map((server) => server.ok(server.shell(script))));
  const peerFacts = () => onEach('cat /run/shoal.pid /etc/shoal/config.yaml /etc/systemd/system/shoal.service');
  const kubectlFields = (args, path) => ask(`kubectl get ${args} -o 'jsonpath={.items[*].${path}}'`);
  const containers = () => kubectlFields('pods -n shop', 'status.containerStatuses[*].containerID');
  let before;

  const site = {
    servers,
    laptop,
    repository: join(router.dir, 'repository'),
    ask,
    type,
    onEach,
    install(checkout, machines) {
      const script = 'cat >/usr/local/bin/shoal; chmod 755 /usr/local/bin/shoal';
      const wrapper = `#!/bin/sh\nexec ${commandOf(checkout)} "$@"\n`;
      return Promise.all(machines.map((machine) => machine.ok(machine.shell(script), wrapper)));
    },
    async expectRefusal(machine, script, user = 'root') {
      const peers = await peerFacts();
      const { code, stdout, stderr } = await machine.run(machine.shell(script, user));
      say(`${machine.name}$ ${script}\n${stdout}${stderr}`);
      assert.is(code, 1);
      assert.match(stderr, `nothing was changed: the cluster runs at feature level ${assumedLevel - 1}`);
      assert.equal([await peerFacts(), await containers()], [peers, before]);
    },
    async expectLevel(level) {
      const hasLevel = async () => {
        const { quorum, upgrade } = JSON.parse(await ask('shoal status -o json'));
        return quorum && upgrade.level >= level;
      };
      await until(`level ${level}`, hasLevel, patienceMs);
    },
    async expectData() {
      assert.is(await until('the note', () => ask('shoal compose exec -T db cat /data/note'), patienceMs), 'kept');
      say('the volume still has its note');
    },
    async expectUpgraded(keptMin) {
      await site.expectLevel(thisRelease.maxLevel);
      await site.expectData();
      const upgraded = await containers();
      const kept = before.split(' ').filter((id) => upgraded.includes(id));
      say(`the upgrade kept ${kept.length} of the 3 containers`);
      assert.ok(kept.length >= keptMin);
      await type('shoal deploy');
      assert.is(await containers(), upgraded, 'deploying the same file replaced a container');
    },
  };

  const printLogs = async () =>
    servers.forEach(({ name, log }) => console.log(`\n── ${name} ──\n${log().slice(-4_000)}`));
  await runTrial({ stage: { printLogs, close } }, async () => {
    const service = { image: busybox, command: ['sh', '-c', 'trap exit TERM; sleep 86400 & wait'] };
    const services = { db: { ...service, volumes: ['data:/data'] }, web: { ...service, deploy: { replicas: 2 } } };
    const file = JSON.stringify({ services, volumes: { data: {} } });
    await laptop.ok(laptop.shell('mkdir shop; cat >shop/compose.yaml', 'you'), file);
    await Promise.all([makeBusybox(laptop.docker), site.install(old, [laptop, ...servers])]);
    await type(`shoal add ${logins} --yes`);
    await type('shoal deploy');
    await ask("shoal compose exec -T db sh -c 'echo kept >/data/note; busybox sync'");
    before = await containers();
    await body(site);
  });
}
