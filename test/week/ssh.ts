// A stand-in for ssh. It recognises the scripts of the chores, and does to a simulated machine what they would do.

import { mkdirSync, readFileSync, ReadStream, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { thisRelease } from '../../cluster/release.ts';
import { ConnectionLost } from '../../runtime/admin/ssh/connection.ts';
import { installPaths } from '../../runtime/admin/ssh/software.ts';
import { identityScript } from '../../runtime/admin/ssh/survey.ts';
import { readJoinToken } from '../../runtime/peer/join-token.ts';
import { repository } from './cluster.ts';
import { membersKubeconfig } from './kubeconfigs.ts';
import { nextRelease } from './machines.ts';
import { restoredStateFor } from './restored-peer.ts';

const programs =
  'apt-get nft ip iptables conntrack wg wireguard tar libatomic dockerd qemu-storage-daemon qemu-img mkfs.ext4 dmsetup restic arping';
const scriptMs = 2_000;
const joinMsMax = 120_000;

/** Writes the folders `this` and `next`, each with a release whose file holds only its version. */
export function writeReleases(dir) {
  for (const [folder, { version }] of Object.entries({ this: thisRelease, next: nextRelease })) {
    mkdirSync(join(dir, folder));
    writeFileSync(join(dir, folder, `shoal_${version}_amd64.deb`), version);
  }
}

/**
 * Returns the `connectSsh` of a command's computer. `faultsAt` strikes with the faults that are due, and returns them.
 * `runShoal` resolves with the output of another `shoal` command.
 */
export function createSsh(cluster, { dir, sleep, faultsAt, expectLate, runShoal }) {
  const { machines, loop } = cluster;
  const { nodeOf, isOn } = machines;
  const identityOf = ({ name, boots }) => `${name} boot-${boots}`;

  function kubeconfigOf(machine) {
    const members = cluster.members().map(({ name }) => machines.named(name));
    return membersKubeconfig(machine, members, machines.authority);
  }

  function membershipOf(machine) {
    const { left, blank, life } = nodeOf(machine);
    if (left) return 'left';
    return !blank || machine.restore || life?.member ? 'member' : 'none';
  }

  async function survey(machine) {
    while (loop.now() < machine.busyUntilMs) await sleep(scriptMs);
    const { name, hostIP, installed, hasService, hasEngine, restore } = machine;
    const membership = membershipOf(machine);
    const runtime = hasEngine ? 'docker' : 'none';
    const settings = { name, hostIP, membership, runtime, listen: '0.0.0.0:7400', join: null, ...restore };
    const facts = {
      kernel: 'Linux',
      machine: 'x86_64',
      libc: 'glibc 2.36',
      systemd: 'yes',
      identity: identityOf(machine),
      dir: '/var/lib/shoal',
      ...(installed && { shoal: installPaths.deb, version: installed.version }),
      ...(machines.hasPeer(machine) && { serving: 'yes' }),
      ...((hasService || restore) && { 'settings.json': btoa(JSON.stringify(settings)) }),
      ...(hasService && membership === 'member' && { kubeconfig: btoa(kubeconfigOf(machine)) }),
    };
    const pairs = [...Object.entries(facts), ...programs.split(' ').map((each) => ['has', each])];
    return pairs.map((pair) => pair.join('=')).join('\n');
  }

  /** Runs a script that changes the machine. It goes on without its command, and a `late` one is slow. */
  async function change(machine, what, effect) {
    const due = faultsAt({ method: 'SSH', path: `${machine.name} ${what}`, body: '' });
    const late = due.find(({ kind }) => kind === 'late' || kind === 'cut');
    const ms = what === 'reboot' ? 100 : (late?.ms ?? scriptMs);
    const { boots } = machine;
    const isSameBoot = () => isOn(machine) && machine.boots === boots;
    machine.busyUntilMs = loop.now() + ms;
    expectLate(ms);
    loop.after(ms, () => isSameBoot() && effect());
    const isCut = late?.isReset || due.some(({ kind }) => kind === 'lost-answer');
    await sleep(isCut ? 1 : ms + 1);
    if (isCut || !isSameBoot()) throw new ConnectionLost('the connection was lost');
    return '';
  }

  async function installService(machine, script, input) {
    const token = readJoinToken(input);
    const address = /[\d.]+:7400/.exec(script)?.[0];
    const through = token && {
      address,
      token: `${token.id}.${token.secret}`,
      ...(token.isWitness && { witness: true }),
    };
    const { runs } = nodeOf(machine);
    await change(machine, 'install', () => {
      if (script.includes('--runtime=docker')) machine.hasEngine = true;
      if (through === null) machines.restartPeer(machine);
      else machines.join(machine, through);
    });
    const untilMs = loop.now() + joinMsMax;
    while (nodeOf(machine).runs === runs || !nodeOf(machine).life?.member) {
      if (!isOn(machine)) throw new ConnectionLost('the connection was lost');
      if (loop.now() > untilMs) throw new Error('the peer did not become ready');
      await sleep(500);
    }
    return '';
  }

  function installRelease(machine, version) {
    machine.installed = { ...thisRelease, version };
    // Debian's package restarts the service.
    if (machines.hasPeer(machine)) machines.restartPeer(machine);
  }

  async function restorePeer(machine) {
    const state = await restoredStateFor(machine.name, dir);
    if (machine.restore && !machine.restore.isRestoring) throw new Error('/var/lib/shoal already holds a peer');
    machine.restore = { restoredFrom: repository.location, isRestoring: true };
    return change(machine, 'restore', () => {
      machines.found(machine, state);
      delete machine.restore.isRestoring;
    });
  }

  function shoalOn(machine, script) {
    const kubeconfig = join(dir, `kubeconfig-${machine.name}`);
    writeFileSync(kubeconfig, kubeconfigOf(machine));
    return runShoal([...script.split(' ').slice(1, -1), kubeconfig]);
  }

  async function run(machine, script, { input = [] } = {}) {
    // While one machine waits, simulated time passes, so the speed of a real read would decide when another goes on.
    const given = input instanceof ReadStream ? readFileSync(input.destroy().path, 'utf8') : await text(input);
    await sleep(10);
    if (!isOn(machine)) throw new ConnectionLost('the connection was lost');
    if (script.includes('say kernel')) return survey(machine);
    if (script === identityScript) return identityOf(machine);
    if (script === 'uname -r') return '6.1';
    if (script === 'systemctl reboot') return change(machine, 'reboot', () => machines.reboot(machine));
    if (script.includes('shoal-upgrade.log'))
      return change(machine, 'upgrade', () => (machine.breaks = machines.newPackagesBreak));
    if (/shoal_add|\/dev\/udp/.test(script)) return '';
    if (script.includes('/dev/tcp')) return /in (\S+?)[ ;]/.exec(script)[1];
    if (script.includes('certs renew')) return kubeconfigOf(machine);
    if (script.includes('install --brief')) return installService(machine, script, given);
    if (script.includes('shoal restore ')) return restorePeer(machine);
    if (script.includes('cat >')) return change(machine, 'release', () => installRelease(machine, given));
    if (script.startsWith(installPaths.deb)) return shoalOn(machine, script);
    throw new TypeError(`there is no stand-in for the script ${script}`);
  }

  return async (destination) => {
    const machine = machines.named(destination.split('@')[1]);
    await sleep(100);
    if (!isOn(machine)) throw new Error('ssh could not log in');
    return {
      destination,
      hostname: machine.hostIP,
      run: (script, options) => run(machine, script, options),
      reconnect: async () => isOn(machine),
      close() {},
    };
  };
}
