// Names that have left this module.

import type { AgentFactory } from '../../../../../actors/agents/agent.ts';
import { agentList } from '../../../../../actors/agents/list.ts';

const names = [
  'dns',
  'pod-network',
  'services',
  'reclaimer',
  'claim-meter',
  'images',
  'volume-tasks',
  'replicated',
  'csi',
] as const;

export const agentFactories: readonly AgentFactory[] = names.map((name) => agentList[name].create);
