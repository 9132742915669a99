// The `restore` fault: a machine loses power and comes back with an older copy of its disk.

import type { StoredLog } from '../../../cluster/log/stored.ts';
import { holds } from '../check/log/log.ts';
import { canSpare, leaderOf, membersOn } from '../losing.ts';
import type { Machine } from '../machine.ts';
import type { World } from '../world.ts';

/** Copies the machine's disk. The returned function puts the copy back, unless that would break Raft's guarantees. */
export function backUp(world: World, number: number): () => void {
  const machine = world.machine(number);
  const isUsable = !machine.blank && machine.disk.damages().length === 0;
  const configuration = JSON.stringify(membersOn(machine));
  const putBack = machine.disk.backUp();
  return () => {
    if (world.machine(number) !== machine || !isUsable || machine.blank) return;
    const voters = leaderOf(world)?.life?.peer.log().voters ?? [];
    const isSpare = canSpare(world, machine);
    world.crash(number, true);
    const others = world.machines.filter((other) => other !== machine && voters.includes(other.id));
    const isSafe =
      isSpare &&
      JSON.stringify(membersOn(machine)) === configuration &&
      others.every((other) => remembers(other, machine.disk.synced));
    const restored = isSafe && putBack();
    if (restored) world.checker.restored(machine.id);
    world.trace.port(machine.name).event('machine', restored ? 'restored from a copy' : 'spared', {});
    world.start(number);
  };
}

/**
 * A restored voter can't know what it forgot, so it votes as if it had never seen those entries and terms.
 * That is harmless only if every other voter has them.
 */
function remembers({ id, name, disk }: Machine, lost: Readonly<StoredLog>): boolean {
  const last = lost.entries.at(-1) ?? lost.snapshot;
  return last.term === lost.hard.term && holds({ id, name, synced: disk.synced }, last.index, last.term);
}
