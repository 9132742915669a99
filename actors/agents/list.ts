// The agents that run next to the kubelet, in the order in which they hear events.

import type { AgentFactory } from './agent.ts';
import { createDnsAgent } from './dns/agent.ts';
import { createReclaimer } from './pod/volumes/reclaimer.ts';
import { createServiceActor } from './service/machine.ts';

export const agentFactories: readonly AgentFactory[] = [
  createDnsAgent,
  createServiceActor,
  createReclaimer,
];
