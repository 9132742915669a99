// Carries out the faults of simulated nodes.

import type { Kernel } from '../../../programs/kernel/kernel.ts';
import type { Fault } from '../../../world/faults/plan.ts';
import type { Machine } from '../../../world/machine.ts';
import type { Cut, Hosts } from '../any-cluster.ts';
import type { Cluster } from './cluster.ts';
import { degradeNodes } from './degrade.ts';
import { adjust, together } from '../overlap.ts';
import type { Undo } from '../overlap.ts';

const partitionDirections = { out: 'a-to-b', in: 'b-to-a' } as const;

/** How long a clean stop may take before the power goes off anyway. */
const shutdownMsMax = 30_000;
const shutdownPollMs = 50;
/** How long Docker waits for its containers when the host shuts down. */
const containerStopMs = 10_000;

export function createNodeFaults(cluster: Cluster): Hosts['begin'] {
  const { world, loop, events } = cluster;
  const paused = new Map<string, number>();

  function isolate(machines: readonly Machine[], { others, direction }: Cut = {}): Undo {
    const inside = machines.map(({ number }) => number);
    const outside = (others?.map(cluster.machine) ?? world.machines)
      .map(({ number }) => number)
      .filter((number) => !inside.includes(number));
    const way = direction === undefined ? 'both' : partitionDirections[direction];
    const partition: Fault = { kind: 'partition', a: inside, b: outside, direction: way, atMs: 0, forMs: Infinity };
    const update = (change: 1 | -1): void => {
      if (others === undefined) for (const { name } of machines) adjust(cluster.offline, name, change);
      world.layLinks();
      events.emit('reachability');
    };
    world.inForce.set(partition, cluster.nowMs());
    update(1);
    return () => {
      world.inForce.delete(partition);
      update(-1);
    };
  }

  function holdDown(machine: Machine): Undo {
    machine.holds += 1;
    return () => {
      machine.holds -= 1;
      world.start(machine.number);
      if (paused.has(machine.name)) world.pause(machine.number);
    };
  }

  function crash(machine: Machine, power = false): Undo {
    world.crash(machine.number, power);
    return holdDown(machine);
  }

  // A node without power doesn't close its connections, so the others have to notice its silence.
  function kill(machines: readonly Machine[]): Undo {
    const start = together([isolate(machines), ...machines.map((machine) => crash(machine, true))]);
    const { bootMs = 0 } = cluster.spec;
    return bootMs === 0 ? start : () => void loop.after(bootMs, start);
  }

  function shutdown(machine: Machine): Undo {
    const undos = [holdDown(machine)];
    const deadlineMs = cluster.nowMs() + shutdownMsMax;
    world.retire(machine.number);
    let programs: ReturnType<Kernel['shutDown']> | undefined;
    let killAtMs = Infinity;
    function powerOff(): void {
      programs?.finish();
      programs = undefined;
      undos.push(kill([machine]));
    }
    function isStopping(): boolean {
      if (machine.life !== null && cluster.nowMs() < deadlineMs) return true;
      programs ??= cluster.kernel?.shutDown(machine);
      killAtMs = Math.min(killAtMs, cluster.nowMs() + containerStopMs);
      return programs?.hasPrograms() === true && cluster.nowMs() < killAtMs;
    }
    let cancel = loop.after(shutdownPollMs, function poll(): void {
      if (isStopping()) cancel = loop.after(shutdownPollMs, poll);
      else powerOff();
    });
    return () => {
      // Programs that were told to stop don't outlive a short shutdown.
      if (programs !== undefined) powerOff();
      together([cancel, ...undos])();
    };
  }

  function pause({ name, number }: Machine): Undo {
    adjust(paused, name, 1);
    world.pause(number);
    return () => {
      if (adjust(paused, name, -1) === 0) world.resume(number);
    };
  }

  const each =
    (begin: (machine: Machine) => Undo) =>
    (machines: readonly Machine[]): Undo =>
      together(machines.map((machine) => begin(machine)));
  const actions = { kill, isolate, crash: each(crash), shutdown: each(shutdown), pause: each(pause) };

  return (action, nodes, by, cut) =>
    action === 'degrade' ? degradeNodes(cluster, nodes, by) : actions[action](nodes.map(cluster.machine), cut);
}
