// Generates the statecharts page: a Mermaid diagram of every machine in `actors/`, and the parts that aren't actors.

import { chartOf } from '../../actors/node-api/statecharts.ts';
import type { ChartState } from '../../cluster/protocol/dashboard.ts';
import { operationMachine } from '../../runtime/admin/deploy/releases/operation.ts';
import { findMachines } from './machines.ts';
import type { FoundMachine } from './machines.ts';
import { mermaidOf } from './mermaid.ts';

/** Descriptions of the lifecycle and protocol machines, by id. All others are listed as timers and work loops. */
const mainCharts: Readonly<Record<string, string>> = {
  node: 'The leader runs one for each Node. It turns what gossip sees into a verdict, after a grace period.',
  pod: 'A pod on its node: volumes, sandbox, init containers and termination.',
  container: 'One container across its restarts, with its hooks and probes.',
  launch: 'One attempt to start a container, from its image to a process. `container` invokes it.',
  probe: 'One probe of a running container. `container` invokes it.',
  lease: 'The lease under which a [fenced pod](../guides/fencing.md) may run.',
  'replicated-volume':
    "The [epochs of a replicated volume](../internals/volumes.md#epochs). Its state is stored in the log, so that a new leader can go on. The leader computes each step without an actor, and `inspect` doesn't show it.",
  'volume-task': 'A backup, restore or move of one volume, on the node that does the work.',
  chore:
    'An [unfinished chore](../operating/chores.md#unfinished-chores). Its phase is stored in the log, and no actor runs it.',
  quiesce: "The hooks and the sync around a backup's snapshot.",
  address: 'A [floating address](../guides/floating-ips.md) on the node that is elected to hold it.',
  peer: "The phases of a peer's life.",
  link: "A [worker's](../internals/workers.md) connection to a member.",
  scheduler: 'The scheduler, on the leader.',
  controller: 'The work queue that every [controller](../internals/controllers.md) runs in.',
};

const operationSummary =
  'The [operation of a compose project](releases.md#one-operation-at-a-time). Its phase is stored in the cluster, and each command asks the chart whether it may run. No actor runs it.';

const introduction = `# Statecharts

Generated from the code by \`npm run reference\`. An actor is a running XState machine with an owner, an address and a lifetime.
The [dashboard](../operating/dashboard.md) shows the states of a real cluster's actors, and a simulation lets you [watch every step](#watching-actors).

An arrow reads \`event [guard]\`. One from "any state" applies throughout its box, and one from a box applies to every state within it.
The diagrams leave out events that an actor handles without changing its state. Each chart's source file is named under its heading.

## What is not an actor

Shoal uses a chart where something waits in named phases, with timers that must end when the phase does. Elsewhere a chart would add code and cost speed.

| Part | What it is | Why |
|---|---|---|
| Raft (\`cluster/log/\`) and gossip (\`cluster/gossip/\`) | Step functions: an event in, effects out | Their state is mostly counters and tables for each peer, and they run for every message. |
| Applying the log (\`cluster/state/\`) | A pure function of the state and an entry | Every member must reach the same state, so nothing may depend on a timer. |
| The API (\`cluster/api/\`, \`actors/member/\`) | Functions from a request to a command | A request has no life of its own beyond waiting for its commit. |
| Each controller's rules, and the scheduler's filters and scores | Pure functions inside the charts [controller](#controller) and [scheduler](#scheduler) | They decide from the state alone, so a new leader inherits nothing. |
| The adapters (\`runtime/\`) | Ordinary asynchronous code | They act on the machine and decide nothing. The simulator replaces them. The exception is the owner's commands in \`runtime/admin/\`, which plan their own steps. |

## Watching actors

    shoal sim run examples/actors/failover.yaml --actors actors.jsonl

This writes a line of JSON for each change of state, and works with \`--seed\` alone too. In the [library](../simulating/library.md), \`runScenario\` takes
\`inspect: (event, { node, timeMs, elapsedMs }) => {}\`, which gets XState's inspection events of every peer and of your own controllers' machines.
\`inspect: onStateChange((change) => {})\` reduces them to the file's lines. Neither changes a run's trace.

| Field | Meaning |
|---|---|
| \`node\` | Where the actor runs. Null for your own controllers. |
| \`timeMs\` | Simulated time since the first machine started. |
| \`elapsedMs\` | The time by which a scenario's faults are set. Null while its applications start, and in a random run. |
| \`actor\`, \`chart\` | The actor's id, and the chart that it runs. An invoked actor's id follows its parent's, after \` > \`. |
| \`event\` | The type of the event that caused the change. |
| \`from\`, \`to\` | The states, such as \`active.sandboxed.running\`. Null at the actor's start and end. The actors of a killed peer vanish without a line. |

The lines hold no data of pods or Secrets. Inspection events do, so real peers don't offer them.`;

export async function statechartsPage(): Promise<string> {
  const machines = await findMachines();
  const main = Object.entries(mainCharts).map(([id, summary]) => {
    const found = machines.find(({ machine }) => machine.id === id);
    if (found === undefined) throw new Error(`no machine in actors/ has the id "${id}"`);
    return section(found, summary);
  });
  const others = machines.filter(({ machine }) => !(machine.id in mainCharts)).map((found) => section(found));
  const operation = section(
    { file: 'runtime/admin/deploy/releases/operation.ts', machine: operationMachine },
    operationSummary,
  );
  const parts = [
    introduction,
    '## Lifecycles and protocols',
    ...main,
    operation,
    '## Timers and work loops',
    ...others,
  ];
  return `${parts.join('\n\n')}\n`;
}

function section({ file, machine }: FoundMachine, ...summary: readonly string[]): string {
  const chart = chartOf(machine.root);
  // Draw each region of a parallel machine separately if the machine has no top-level transitions. Mermaid fails to lay
  // out an outermost state that no arrow touches.
  const diagrams =
    chart.type === 'parallel' && chart.transitions.length === 0
      ? chart.states.map((region) => `The parallel region \`${region.path}\`:\n\n${diagramOf(region)}`)
      : [diagramOf(chart)];
  return [`### ${machine.id}`, `\`${file}\``, ...summary, ...diagrams].join('\n\n');
}

const diagramOf = (chart: ChartState): string => ['```mermaid', mermaidOf(chart), '```'].join('\n');
