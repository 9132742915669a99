// Joins the Node objects with what the log and gossip know about their peers.

import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { clausesOf, pathCondition } from '../../../../cluster/objects/network/path-report.ts';
import { cpuMilli, memoryBytes } from '../../../../cluster/objects/quantity.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import type { NodeView } from '../../../../cluster/protocol/dashboard.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { apiPortKey } from '../../../agents/kubelet/registration.ts';
import type { Failures } from '../../../core/failures.ts';
import { attempt } from '../../../core/supervisor.ts';
import { nodeOf } from '../../status/nodes/member-nodes.ts';
import type { MemberStatus, WorkerStatus } from '../../status/status.ts';
import { gpusOn } from '../../../../cluster/objects/records/nodes/gpus.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';

export function nodesOf(
  state: State,
  members: readonly MemberStatus[],
  workers: readonly WorkerStatus[] = [],
  failures?: Failures,
): NodeView[] {
  const byName = new Map([...workers, ...members].map((member) => [member.name, member]));
  const names = new Set([...byName.keys(), ...list(state, resources.nodes).map(({ metadata }) => metadata.name)]);
  function viewOf(name: string): NodeView {
    const node = nodeOf(state, name);
    const member = byName.get(name);
    return {
      name,
      role: member === undefined ? null : roleOf(member),
      ...(member !== undefined && 'servedBy' in member && { servedBy: member.servedBy }),
      ...witnessField(node),
      status: statusOf(node, member),
      zone: node?.metadata.labels?.['topology.kubernetes.io/zone'] ?? '',
      address: addressOf(node),
      version: member?.version ?? '',
      cpuMilli: cpuMilli(node?.status?.allocatable),
      memoryBytes: memoryBytes(node?.status?.allocatable),
      capacity: { cpuMilli: cpuMilli(node?.status?.capacity), memoryBytes: memoryBytes(node?.status?.capacity) },
      ...bootField(node),
      ...gpuField(node),
      // The conditions of a dead member are out of date.
      brokenPaths: member?.liveness === 'dead' ? [] : brokenPathsOf(node),
    };
  }
  return [...names].flatMap((name) => {
    const unit = { name: 'dashboard', key: `Node ${name}`, object: () => nodeOf(state, name) };
    return attempt({ failures }, unit, () => viewOf(name)) ?? [];
  });
}

const witnessField = (node: Node | null): Pick<NodeView, 'isWitness'> =>
  node !== null && isWitnessNode(node) ? { isWitness: true } : {};

const gpuField = (node: Node | null): Pick<NodeView, 'hasGpus'> =>
  node !== null && gpusOn(node).cards.length > 0 ? { hasGpus: true } : {};

function bootField(node: Node | null): Pick<NodeView, 'bootId'> {
  const bootId = node?.status?.nodeInfo?.['bootID'];
  return bootId ? { bootId } : {};
}

function brokenPathsOf(node: Node | null): string[] {
  const condition = conditionOf(node?.status?.conditions, pathCondition);
  return condition?.status === 'False' ? clausesOf(condition) : [];
}

/** The API servers of some members: live ones first, and among those the servers that vote. */
export function serversOf(state: State, members: readonly MemberStatus[]): string[] {
  const rank = ({ liveness, voter, witness }: MemberStatus): number =>
    (liveness === 'alive' ? 0 : 2) + (voter && !witness ? 0 : 1);
  return members
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, dashboardLimits.serversMax)
    .flatMap(({ name }) => {
      const node = nodeOf(state, name);
      const port = node?.metadata.annotations?.[apiPortKey];
      return port === undefined || addressOf(node) === '' ? [] : [`https://${addressOf(node)}:${port}`];
    });
}

const addressOf = (node: Node | null): string =>
  node?.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '';

function roleOf(peer: MemberStatus | WorkerStatus): NodeView['role'] {
  if ('servedBy' in peer) return 'worker';
  if (peer.leader) return 'leader';
  return peer.voter ? 'voter' : 'learner';
}

/** Gossip comes first: without a quorum, nobody updates the Node's conditions. */
function statusOf(node: Node | null, member: Pick<MemberStatus, 'liveness'> | undefined): NodeView['status'] {
  if (member?.liveness === 'dead') return 'Unreachable';
  if (member?.liveness === 'suspect') return 'Suspect';
  if (node === null || !isReadyNode(node)) return 'NotReady';
  return node.spec?.unschedulable === true ? 'Cordoned' : 'Ready';
}
