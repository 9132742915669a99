// Proposes nodes to add or move, for a lost quorum and for pods that have nowhere to go.

import { quorum } from '../../cluster/log/voters.ts';
import { requestOf } from '../../cluster/objects/kinds/requests.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { plural } from '../scenario/output/table.ts';
import { hostnameLabel, membersOf, zoneLabel, zoneOf, zonesOf } from '../scenario/file/nodes.ts';
import type { ScenarioNode } from '../scenario/file/nodes.ts';
import { memoryText } from './model/obstacles.ts';
import { quorumId } from './fix.ts';
import type { Fix } from './fix.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { mayMove, unpin } from './workload-fixes.ts';
import type { Weakness } from './workload-fixes.ts';

export function quorumFixes(snapshot: Snapshot, trials: readonly Trial[]): Fix[] {
  const fatal = trials.filter(({ quorumLost }) => quorumLost).map(({ failure }) => failure);
  const [first] = fatal;
  // Shoal makes voters of new nodes by itself. Growing Kubernetes' control plane is no matter of one command.
  if (first === undefined || snapshot.platform === 'kubernetes') return [];
  const needed = fatal.some(({ kind }) => kind === 'pair') ? 5 : 3;
  const missing = needed - membersOf(snapshot.nodes).filter(({ name }) => !snapshot.down.includes(name)).length;
  if (missing > 0) return addNodes(snapshot, first, missing, [quorumId]);
  const zone = fatal.find(({ kind }) => kind === 'zone');
  return zone === undefined ? addNodes(snapshot, first, 1, [quorumId]) : moveVoters(snapshot, zone);
}

/** Until no zone holds so many voters that the rest fall short of a quorum. */
function moveVoters({ nodes, voters }: Snapshot, failure: Failure): Fix[] {
  const spare = voters.length - quorum(voters.length);
  const voting = nodes.filter(({ name }) => voters.includes(name));
  const zones = [...new Set([...zonesOf(nodes), 'new-1', 'new-2'])];
  const openings = zones.flatMap((zone) =>
    Array.from({ length: spare - voting.filter((node) => zoneOf(node) === zone).length }, () => zone),
  );
  return voting
    .filter(({ name }) => failure.nodes.includes(name))
    .slice(spare)
    .flatMap((node, i) => {
      const zone = openings[i];
      if (zone === undefined) return [];
      const where = zonesOf(nodes).includes(zone) ? `zone ${zone}` : `an additional zone (${zone})`;
      return {
        description: `Move ${node.name} to ${where}, so that no zone holds a majority of the voters`,
        helps: [quorumId],
        nodes: [{ ...node, labels: { ...node.labels, [zoneLabel]: zone } }],
      };
    });
}

/** Covers the trial that lacks the most. If others still lack room, the next round adds more. */
export function capacityFixes(snapshot: Snapshot, weaknesses: readonly Weakness[]): Fix[] {
  const shortages = weaknesses.flatMap((weakness) =>
    weakness.impacts
      .filter(
        ({ outcome: { obstacle } }) =>
          obstacle === 'room' || (obstacle === 'pinned' && mayMove(weakness) && unpin(weakness).length === 0),
      )
      .map(({ trial: { failure }, outcome }) => {
        const pods = weakness.ready - (outcome.timeline.at(-1)?.ready ?? 0);
        return { id: weakness.id, failure, nodes: pods / podsPerNode(weakness, largestOf(snapshot, failure)) };
      }),
  );
  const [worst] = [...Map.groupBy(shortages, ({ failure }) => failure)]
    .map(([failure, own]) => ({ failure, count: Math.ceil(own.reduce((sum, { nodes }) => sum + nodes, 0)) }))
    .sort((a, b) => b.count - a.count);
  if (worst === undefined || worst.count < 1) return [];
  const { failure, count } = worst;
  return addNodes(
    snapshot,
    failure,
    Math.min(count, failure.nodes.length),
    shortages.map(({ id }) => id),
  );
}

function podsPerNode({ workload }: Weakness, { capacity }: ScenarioNode): number {
  const { cpuMilli, memoryBytes } = requestOf(workload.spec.template as Pod);
  return Math.floor(Math.min(capacity.pods, capacity.cpuMilli / cpuMilli, capacity.memoryBytes / memoryBytes)) || 1;
}

const largestOf = ({ nodes }: Snapshot, failure: Failure): ScenarioNode =>
  nodes
    .filter(({ name }) => failure.nodes.includes(name))
    .reduce((a, b) => (b.capacity.memoryBytes > a.capacity.memoryBytes ? b : a));

/** Copies of a failed node, in the smallest other zone. */
function addNodes(snapshot: Snapshot, failure: Failure, count: number, helps: readonly string[]): Fix[] {
  // Only members help a quorum.
  const model = largestOf(
    helps.includes(quorumId) ? { ...snapshot, nodes: membersOf(snapshot.nodes) } : snapshot,
    failure,
  );
  const size = (zone: string): number => snapshot.nodes.filter((node) => zoneOf(node) === zone).length;
  const [zone] = zonesOf(snapshot.nodes)
    .filter((each) => each !== zoneOf(model))
    .sort((a, b) => size(a) - size(b));
  const names = Array.from({ length: snapshot.nodes.length + count }, (_, i) => `added-${i + 1}`)
    .filter((name) => snapshot.nodes.every((node) => node.name !== name))
    .slice(0, count);
  const zoneLabels = zone === undefined ? {} : { [zoneLabel]: zone };
  const { cpuMilli, memoryBytes } = model.capacity;
  return [
    {
      description:
        `Add ${plural(count, 'node')} like ${model.name} (${cpuMilli / 1000} CPU, ${memoryText(memoryBytes)})` +
        `${zone === undefined ? '' : ` in zone ${zone}`}, here called ${names.join(', ')}`,
      helps,
      nodes: names.map((name) => ({
        ...model,
        name,
        unschedulable: false,
        labels: { ...model.labels, ...zoneLabels, [hostnameLabel]: name },
      })),
    },
  ];
}
