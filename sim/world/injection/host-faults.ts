// Carries out the faults that break one part of a host and leave its peer running.

import { unreachable } from '../../../cluster/assert.ts';
import type { HostFault, Timed } from '../faults/plan.ts';
import type { Machine } from '../machine.ts';
import type { World } from '../world.ts';

/** Returns a function that ends the fault. */
export function harmHost(world: World, fault: HostFault & Timed): () => void {
  const machine = world.machine(fault.peer);
  switch (fault.kind) {
    case 'pressure':
      return machine.pressure.begin(fault.short);
    case 'hung-engine':
      return machine.host.hang();
    case 'hung-volume':
      return machine.storage.hang();
    case 'missing-volumes': {
      const { files } = machine.storage,
        hidden = claimFiles(machine);
      for (const [path] of hidden) files.delete(path);
      return () => {
        for (const [path, contents] of hidden) files.set(path, contents);
      };
    }
    case 'frozen-disk':
      machine.disk.freezeUntil(world.heap.nowMs() + fault.forMs);
      return () => {};
    case 'pod-traffic': {
      const { other, drops } = fault;
      return world.paths.block({
        node: machine.name,
        drops,
        ...(other !== undefined && { other: world.machine(other).name }),
      });
    }
    default:
      return unreachable(fault);
  }
}

/** After the faults, the operator restores a destroyed machine's claims on each one that takes its place. */
export function restoreVolumes(world: World, old: Machine): void {
  const { heap, plan } = world;
  let restored = old;
  function look(): void {
    const machine = world.machine(old.number);
    if (machine !== restored) for (const [path, contents] of claimFiles(old)) machine.storage.files.set(path, contents);
    restored = machine;
    heap.at(heap.nowMs() + 5_000, look);
  }
  heap.at(Math.max(heap.nowMs(), plan.healMs + 1), look);
}

const claimFiles = ({ storage }: Machine): readonly (readonly [string, string | null])[] =>
  [...storage.files].filter(([path]) => path.startsWith('/volumes/'));
