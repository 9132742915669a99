// The owner's machines, around the simulated peers: their power, their packages, and the Shoal that they have installed.

import { previousRelease, thisRelease } from '../../cluster/release.ts';
import { encodeState } from '../../cluster/state/snapshot.ts';
import { injectNow } from '../../sim/world/injection/inject.ts';
import { authorities } from './kubeconfigs.ts';

export const nextRelease = { ...thisRelease, version: thisRelease.version.replace(/\d+$/, '99') };

const rebootMs = 20_000;

/** `setups` are those of the world's nodes. The first `peers` machines form the cluster, and the others are empty. */
export function createMachines(world, setups, { peers, witness, isOld }) {
  const firstRelease = isOld ? previousRelease : thisRelease;
  const later = (ms, work) => world.heap.at(world.heap.nowMs() + ms, work);
  const all = world.machines.map((node) => {
    const { number, name, hostIP } = node;
    const isFounder = number <= peers;
    Object.assign(node, { rejoins: !isFounder, leaves: true, release: firstRelease });
    return {
      number,
      name,
      hostIP,
      /** How many causes keep it switched off. */
      outages: 0,
      isLost: false,
      boots: 0,
      /** The program that crashes under its packages. */
      breaks: undefined,
      installed: isFounder ? node.release : undefined,
      hasService: isFounder,
      hasEngine: name !== witness,
      /** What `shoal restore` has written into its settings. */
      restore: undefined,
      /** Until then, a script holds the lock of `shoal add`. */
      busyUntilMs: 0,
    };
  });
  const nodeOf = ({ number }) => world.machine(number);
  const isOn = ({ outages }) => outages === 0;
  const hasPeer = (machine) => machine.hasService && !nodeOf(machine).left;

  function startPeer(machine) {
    if (!isOn(machine) || !hasPeer(machine)) return;
    nodeOf(machine).release = machine.installed;
    world.start(machine.number);
  }

  function switchOff(machine) {
    machine.outages += 1;
    nodeOf(machine).holds += 1;
    world.crash(machine.number, true);
  }

  function switchOn(machine) {
    machine.outages -= 1;
    machine.boots += 1;
    nodeOf(machine).holds -= 1;
    startPeer(machine);
  }

  function reboot(machine) {
    machine.outages += 1;
    nodeOf(machine).holds += 1;
    injectNow(world, { kind: 'shutdown', peer: machine.number, atMs: world.heap.nowMs(), forMs: rebootMs - 1 });
    later(rebootMs, () => switchOn(machine));
  }

  /** Gives the machine a peer with a new identity, at the same address. Returns the old one's simulated machine. */
  function renew(machine) {
    const old = nodeOf(machine);
    world.crash(machine.number, true);
    old.replaced = true;
    const { hostIP, address, wallJumpMs } = old;
    Object.assign(world.replace(machine.number, machine.name), {
      hostIP,
      address,
      wallJumpMs,
      leaves: true,
      holds: machine.outages,
    });
    return old;
  }

  /** Installs Linux on an empty disk. */
  function wipe(machine) {
    renew(machine);
    Object.assign(machine, {
      installed: undefined,
      hasService: false,
      hasEngine: true,
      breaks: undefined,
      restore: undefined,
    });
  }

  /** Starts a peer that joins. A machine that was a member before keeps the files of its volumes. */
  function join(machine, through) {
    if (nodeOf(machine).left) {
      const old = renew(machine);
      for (const part of ['engine', 'storage'])
        for (const [path, file] of old[part].files) nodeOf(machine)[part].files.set(path, file);
    }
    setups[machine.number - 1].config = { join: through };
    machine.hasEngine = through.witness !== true;
    restartPeer(machine);
  }

  /** Writes the disk of a new cluster's first peer. */
  function found(machine, state) {
    const node = nodeOf(machine);
    const members = [{ id: node.id, name: node.name, addresses: [], voter: true }];
    const snapshot = { meta: { index: state.revision, term: state.term, members }, data: encodeState(state) };
    const { port } = node.disk.open(() => node.disk.close());
    port.write({ token: 1, hard: { term: state.term, vote: null }, entries: [], snapshot });
    node.blank = false;
    setups[machine.number - 1].config = { join: null };
  }

  function restartPeer(machine) {
    const node = nodeOf(machine);
    machine.hasService = true;
    node.release = machine.installed;
    if (node.life?.member) return world.retire(machine.number);
    world.crash(machine.number);
    startPeer(machine);
  }

  return {
    all,
    authority: authorities.first,
    /** The program that the newest packages break. */
    newPackagesBreak: undefined,
    named: (name) => all.find((each) => each.name === name),
    nodeOf,
    isOn,
    hasPeer,
    startPeer,
    restartPeer,
    switchOff,
    switchOn,
    reboot,
    wipe,
    join,
    found,
  };
}
