// The fault that makes supervised code throw, as a bug would.

import { agentList } from '../../../actors/agents/list.ts';
import type { AgentName } from '../../../actors/agents/list.ts';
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

/** Whether the fault makes this unit fail on some peer, or the unit may still wait for its restart. */
export function stallsUnit(
  { unit, atMs, forMs }: ThrowFault & { readonly atMs: number; readonly forMs: number },
  name: string,
  nowMs: number,
): boolean {
  if (!name.startsWith(unit) && !unit.startsWith(`${name} `)) return false;
  return nowMs >= atMs && nowMs <= atMs + forMs + supervisionLimits.restartMsMax;
}

/** The same for one of these agents on this peer. The other agents must go on meanwhile. */
export const stallsAgents = (
  fault: Parameters<typeof stallsUnit>[0],
  names: readonly AgentName[],
  peer: number,
  nowMs: number,
): boolean => (fault.onPeer ?? peer) === peer && names.some((name) => stallsUnit(fault, `agents/${name}`, nowMs));
