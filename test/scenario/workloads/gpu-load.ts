// Puts load on a simulated GPU. With the equipment `devices`, nodes with odd numbers have two cards each.

import { gpusOn } from '../../../cluster/objects/records/nodes/gpus.ts';
import { get } from '../../../cluster/state/query.ts';

export const gibibyte = 2 ** 30;

/** Lets containers on the machine hold memory of its first card. `holdings` has GiB by container name. */
export function useCard(world, state, number, holdings) {
  const machine = world.machine(number);
  const [first, second] = gpusOn(get(state, `core/nodes//${machine.name}`)).cards;
  const processes = machine.host
    .inspect()
    .containers.filter(({ name, state: phase }) => name in holdings && phase === 'running')
    // Each has two processes.
    .flatMap(({ id, name }) => [1, 2].map(() => ({ containers: [id], bytes: (holdings[name] / 2) * gibibyte })))
    .concat({ containers: [], bytes: gibibyte })
    .map((each) => ({ ...each, card: first.id }));
  const usedBytes = processes.reduce((sum, { bytes }) => sum + bytes, 0);
  world.equipment.gpuUse.set(machine, {
    cards: [{ id: first.id, loadPercent: 87, usedBytes }, { id: second.id }],
    processes,
  });
}
