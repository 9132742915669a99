// The machines of a simulated cluster, as scenarios act on them.

import { pressureLimits } from '../../../../cluster/limits/pressure.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Shortage } from '../../../world/ports/pressure.ts';
import { killedCode } from '../any-cluster.ts';
import type { Hosts } from '../any-cluster.ts';
import type { Cluster } from './cluster.ts';
import { createNodeFaults } from './node-faults.ts';

export function simulatedHosts(played: () => Cluster, runCode: boolean): Hosts {
  let begin: Hosts['begin'] | undefined;
  return {
    runCode,
    isBusy: () => played().kernel?.isStoppingInPlace() === true,
    begin: (...fault) => (begin ??= createNodeFaults(played()))(...fault),
    cutPower: (node) => played().kernel?.cutPower(played().machine(node)),
    containers(node) {
      const machines = node === undefined ? played().world.machines : [played().machine(node)];
      return machines.flatMap(({ host }) => host.inspect().containers);
    },
    killContainer: (node, id) => void played().machine(node).host.exit(id, killedCode),
    exec: (...call) => exec(played(), ...call),
    shortageAt: (pod) => shortageAt(played(), pod),
    add(node) {
      const machine = played().machine(node);
      machine.holds -= 1;
      played().world.start(machine.number);
    },
    expectLeave(node) {
      played().machine(node).leaves = true;
    },
    remove(node) {
      const machine = played().machine(node);
      machine.holds += 1;
      played().world.crash(machine.number, true);
    },
  };
}

function exec(
  { kernel, loop }: Cluster,
  pod: Pod,
  container: string,
  command: readonly string[],
  timeoutMs: number,
): Promise<number | string> {
  return new Promise((resolve) => {
    const kill = kernel?.exec(pod, container, command, (code) => {
      loop.wake();
      resolve(code);
    });
    if (typeof kill !== 'function') return resolve(kill ?? 'no program runs in that container');
    loop.after(timeoutMs, () => {
      kill();
      resolve(`it had not ended after ${timeoutMs / 1000} s`);
    });
  });
}

/** A memory shortage is still reported for one polling interval, so that the evicted container's exit is attributed to it. */
function shortageAt(cluster: Cluster, { spec }: Pod): Shortage | undefined {
  const pressure = cluster.world.machines.find(({ name }) => name === spec.nodeName)?.pressure;
  const seenAtMs = pressure?.lastSeen('memory')?.atMs ?? -Infinity;
  return pressure?.current() ?? (cluster.nowMs() - seenAtMs < pressureLimits.intervalMs ? 'memory' : undefined);
}
