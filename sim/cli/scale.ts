// `sim scale`: a large cluster, its pods, and the death of its leader and a share of its machines, with what
// each took in simulated and in real time.

import { Command } from 'commander';
import { limits } from '../../cluster/limits.ts';
import type { Traffic } from '../swarm/scale-traffic.ts';
import type { ScalePhase } from '../swarm/scale.ts';
import { integer, minutes, seed } from './options.ts';
import { countBuffersWithHeap } from './v8-flags.ts';

interface ScaleFlags {
  readonly seed: number; readonly peers: number; readonly pods: number; readonly oneInDies: number;
  readonly minutes: number; readonly members?: number;
}

/** As many as a cluster may have. */
const peersMax = 5_000, podsMax = 150_000;

export function scaleCommand(): Command {
  return new Command('scale')
    .description('measure how long a large cluster takes to start pods and to recover from failures')
    .option('--seed <n>', 'the random seed', seed, 1)
    .option('--peers <n>', 'number of nodes', integer(3, peersMax), 1_000)
    .option('--members <n>', 'let all but N nodes join as workers, and kill the leader and then its zone', integer(3, limits.membersMax))
    .option('--pods <n>', 'number of pods', integer(1, podsMax), 10_000)
    .option('--one-in-dies <n>', 'kill one node in N, as well as the leader', integer(2, peersMax), 50)
    .option('--minutes <n>', 'minimum simulated minutes, without --members', minutes, 10)
    .action(scale);
}

async function scale(flags: ScaleFlags, command: Command): Promise<void> {
  const { peers, members = peers } = flags;
  if (members > peers) command.error('error: --members must not exceed --peers');
  if (members > limits.membersMax) command.error(`error: a cluster has at most ${limits.membersMax} members; add --members 5`);
  const { runScale } = await import('../swarm/scale.ts');
  countBuffersWithHeap();
  const startedMs = performance.now();
  const world = runScale({
    ...flags, nowMs: () => performance.now(), onPhase: (phase) => console.log(phaseText(phase)),
  });
  const realMs = performance.now() - startedMs, violation = world.violation();
  if (violation !== null) {
    console.log(`FAIL  ${violation.oracle} at ${seconds(violation.atMs)}: ${violation.message}`);
    process.exitCode = 1;
  }
  const { rss } = process.memoryUsage();
  console.log(`${seconds(world.heap.nowMs())} simulated in ${seconds(realMs)} `
    + `(${(world.heap.nowMs() / realMs).toFixed(1)}× real time), ${world.events()} events, `
    + `${Math.round(world.events() / realMs * 1_000)} a second, ${Math.round(rss / 2 ** 20)} MB`);
}

function phaseText({ name, simulatedMs, realMs, events, entries, traffic }: ScalePhase): string {
  const amount = ({ messages, bytes }: Traffic): string => `${Math.round(messages)} messages, ${(bytes / 1_000).toFixed(1)} kB`;
  return `${name}: ${seconds(simulatedMs)} simulated in ${seconds(realMs)} `
    + `(${(simulatedMs / realMs).toFixed(1)}×), ${events} events, ${entries} entries`
    + (traffic === undefined ? '' : `\n  each worker: ${amount(traffic.worker)}; the leader: ${amount(traffic.leader)}`);
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(ms < 100_000 ? 1 : 0)} s`;
