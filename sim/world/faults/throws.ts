// The fault that makes supervised code throw, as a bug would.

import { agentList } from '../../../actors/agents/list.ts';
import { supervisionLimits } from '../../../cluster/limits/supervision.ts';
import type { Random } from '../../../cluster/random.ts';

/** One in `oneIn` pieces of work throws, at its start or before one of its effects. */
export interface ThrowFault {
  readonly kind: 'throws';
  /** Without it, every peer. */
  readonly onPeer?: number;
  /** A prefix of the unit's name and key, such as `controllers/` or `agents/kubelet pod`. */
  readonly unit: string;
  readonly oneIn: number;
}

const agents = Object.keys(agentList).map((name) => `agents/${name}`);
/** Those with the most memory to lose are drawn more often. */
const units = [
  ...agents,
  '',
  'agents/',
  'agents/kubelet',
  'agents/kubelet pod',
  'agents/kubelet pod',
  'agents/replicated',
  'agents/fencing',
  'controllers/',
  'controllers/',
  'scheduler',
  'nodes',
];

export function drawThrows(random: Random, peer: number): ThrowFault {
  return {
    kind: 'throws',
    unit: units[random.below(units.length)] ?? '',
    oneIn: 4 ** random.between(1, 4),
    ...(random.chance(1, 2) && { onPeer: peer }),
  };
}

/** Whether the fault makes agents of this peer fail, or one of them may still wait for its restart. */
export function stallsAgents(
  fault: ThrowFault & { readonly atMs: number; readonly forMs: number },
  peer: number,
  nowMs: number,
): boolean {
  const { onPeer = peer, unit, atMs, forMs } = fault;
  if (onPeer !== peer || !('agents/'.startsWith(unit) || unit.startsWith('agents/'))) return false;
  return nowMs >= atMs && nowMs <= atMs + forMs + supervisionLimits.restartMsMax;
}
