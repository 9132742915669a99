// What can happen to a site. `chore` types one of the owner's commands, which may be interrupted and typed again.

import * as assert from 'uvu/assert';
import { checkSurvival } from './checks.ts';
import { churn, rest } from './churn.ts';
import { undoBadMigration } from './migration.ts';
import { traefikImage } from '../../../runtime/admin/ingress/images.ts';

const logins = (servers) => servers.map(({ name }) => `you@${name}`).join(' ');
const add = (site, servers, flags = '') => `shoal add ${logins(servers)} ${flags} --release ${site.installed} --yes`;
const spare = (site) => site.servers.filter((server) => !site.members.includes(server));
const virtualIP = (site) => site.members[0].ip.replace(/\d+$/, '100');
const each = (servers, verb) => Promise.all(servers.map((server) => server[verb]()));

async function retire(site, chore, leaving, flags = '') {
  const uninstall = leaving.map(({ name }) => `--uninstall you@${name}`);
  await chore(`shoal leave ${leaving.map(({ name }) => name).join(' ')} ${uninstall.join(' ')} ${flags} --yes`);
  site.members = site.members.filter((server) => !leaving.includes(server));
  await each(leaving, 'powerOff');
}

/** The IDs of the running containers by pod. The ingress is left out, because an upgrade may change its settings. */
async function runningContainers(site) {
  const { items } = JSON.parse(await site.ask('kubectl -n guestbook get pods -o json'));
  const pods = items.filter(({ spec, status }) => status.phase === 'Running' && spec.restartPolicy === 'Always');
  const hasVolume = ({ spec }) => spec.volumes?.some((each) => each.persistentVolumeClaim);
  assert.ok(pods.some(hasVolume), 'no pod with a volume is running');
  return pods.map(({ metadata, status }) => [
    metadata.name,
    ...status.containerStatuses.map((each) => each.containerID),
  ]);
}

/**
 * `from` lists the numbers of members with which a step can begin, and `to` is the number that it leaves. `stages` are
 * the words of its command, in order, after which it can be interrupted. It always prints the last of them.
 */
export const steps = {
  grow: {
    from: [1],
    to: 3,
    stages: ['installing', 'joining through', 'Starting the peer', 'The cluster answers'],
    async run(site, chore) {
      const added = spare(site).slice(0, 2);
      await Promise.all(added.map(site.renew));
      site.members.push(...added);
      await chore(add(site, added, `--virtual-ip ${virtualIP(site)} --move-claims`));
      await site.point(virtualIP(site));
    },
  },
  reboot: {
    from: [1, 3],
    stages: ['moving its pods', 'Evicted', 'rebooting'],
    async run(site, chore) {
      const sinceMs = Date.now();
      await chore(`shoal reboot ${logins(site.members)} ${site.members.length < 3 ? '--allow-outage' : ''} --yes`);
      const alarms = site.alarms.filter(({ since }) => Date.parse(since) > sinceMs + 5_000);
      assert.equal(alarms, [], `a planned reboot raised alarms: ${JSON.stringify(alarms)}`);
    },
  },
  /** A new machine comes, and the oldest goes. */
  swap: {
    from: [3],
    stages: ['permanently', 'leaves the cluster'],
    async run(site, chore) {
      const [added] = spare(site);
      await site.renew(added);
      site.members.push(added);
      await site.type(add(site, [added]));
      await retire(site, chore, site.members.slice(0, 1));
    },
  },
  shrink: {
    from: [3],
    to: 1,
    stages: ['permanently', 'leaves the cluster'],
    run: (site, chore, random) => retire(site, chore, site.members.toSpliced(random.below(3), 1), '--lower-min-copies'),
  },
  /** The oldest machine dies, and an empty one takes its name. */
  replace: {
    from: [3],
    stages: ['remove the dead node', 'joining through', 'Starting the peer'],
    async run(site, chore) {
      const dead = site.members.shift();
      site.members.push(dead);
      await site.renew(dead);
      await chore(add(site, [dead], `--replace ${dead.name}`));
    },
  },
  readdress: {
    from: [3],
    stages: ['restarting the peer', 'is healthy'],
    async run(site, chore) {
      await each(site.servers, 'powerOff');
      await site.moveToNetwork(Number(site.address.split('.')[2]) + 1);
      await each(site.members, 'powerOn');
      await site.point(virtualIP(site));
      await chore(add(site, site.members, `--virtual-ip ${site.address} --change-address`));
    },
  },
  /** Everything burns just after a backup. */
  restore: {
    from: [3],
    stages: ['restoring the backup', 'creating the cluster', 'joining through'],
    async run(site, chore) {
      await site.stopVisits();
      await site.type('shoal backup schedule --now');
      await each(site.members, 'powerOff');
      await site.ask('rm ../.kube/config');
      await Promise.all(site.members.map(site.renew));
      await chore(add(site, site.members, `--restore ${site.repository} --key-file ../key --resume-backups`));
      site.isVisited = true;
    },
  },
  /** Upgrades the cluster to the release under test. Used only if --from started the run on another release. */
  upgrade: {
    from: [],
    stages: ['installing', 'restarting the peer', 'is healthy'],
    async run(site, chore) {
      const before = await runningContainers(site);
      await site.install(site.release);
      await chore(add(site, site.members));
      assert.equal(await runningContainers(site), before, 'the upgrade restarted a pod of the site');
      const images = "kubectl -n shoal-ingress get pods -o 'jsonpath={.items[*].spec.containers[0].image}'";
      assert.match(await site.ask(images), traefikImage);
    },
  },
  deploy: {
    from: [1, 3],
    stages: ['Built', 'pushed guestbook', 'Plan for'],
    async run(site, chore) {
      await site.ask("echo '# changed' >>rows.sh");
      await chore('shoal deploy');
    },
  },
  'bad-migration': {
    from: [1, 3],
    stages: ['Filling new volumes', 'Stopping the services', 'Took the restore point', 'The volumes have switched'],
    run: undoBadMigration,
  },
  /** The next three steps run only when named, and are never picked at random. */
  'cut-database': { from: [], run: (site, _, random) => checkSurvival(site, random, true) },
  churn: { from: [], run: churn },
  rest: { from: [], run: rest },
  blackout: {
    from: [1, 3],
    async run(site) {
      await each(site.members, 'powerOff');
      await each(site.members, 'powerOn');
    },
  },
  cut: { from: [3], run: (site, _, random) => checkSurvival(site, random) },
};

/** Prefers the steps that the life hasn't had. It ends on three machines, with a cut. `!` marks an interruption. */
export function drawLife(random, length) {
  const names = [];
  let size = 1;
  while (names.length < length - 1 || size < 3) {
    const possible = Object.keys(steps).filter((name) => steps[name].from.includes(size));
    const fresh = possible.filter((name) => !names.includes(name));
    const choices = fresh.length > 0 && random.chance(3, 4) ? fresh : possible;
    const name = size === 1 && random.chance(2, 3) ? 'grow' : choices[random.below(choices.length)];
    names.push(name);
    size = steps[name].to ?? size;
  }
  return [...names.map((name) => (steps[name].stages && random.chance(1, 2) ? `${name}!` : name)), 'cut'];
}
