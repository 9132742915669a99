// The agents that run next to the kubelet, in the order in which they hear events.

import type { AgentFactory } from './agent.ts';
import { createDnsAgent } from './dns/agent.ts';
import { createImageAgent } from './images/agent.ts';
import { createClaimMeter } from './pod/volumes/claim-meter.ts';
import { createCsiRegistration } from './pod/volumes/csi/registration.ts';
import { createReclaimer } from './pod/volumes/reclaimer.ts';
import { createPodNetworkAgent } from './podnetwork/agent.ts';
import { createReplicatedVolumeAgent } from './replicated/agent.ts';
import { createServiceAgent } from './service/agent.ts';
import { createVolumeTaskAgent } from './volume-tasks/agent.ts';

export const agentFactories: readonly AgentFactory[] = [
  createDnsAgent,
  createPodNetworkAgent,
  createServiceAgent,
  createReclaimer,
  createClaimMeter,
  createImageAgent,
  createVolumeTaskAgent,
  createReplicatedVolumeAgent,
  createCsiRegistration,
];
