// Every agent, in the order in which they hear events. Its supervisor reports each as `agents/NAME`.

import { createRecorder } from '../core/recorder.ts';
import type { Recorder } from '../core/recorder.ts';
import type { PeerServices } from '../core/services.ts';
import type { AgentDefinition } from './agent.ts';
import { createConnectionAgent } from './connections/agent.ts';
import { createDeletedVolumeAgent } from './deleted-volumes/agent.ts';
import { createDnsAgent } from './dns/agent.ts';
import { createFailureReport } from './failure-report.ts';
import { createFencingAgent, fenceCause } from './fencing/agent.ts';
import { createFloatingIpAgent } from './floating-ip/agent.ts';
import { createImageAgent } from './images/agent.ts';
import { createSpareAgent } from './images/spares.ts';
import { createKubelet } from './kubelet/kubelet.ts';
import { createPathAgent } from './paths/agent.ts';
import { createClaimMeter } from './pod/volumes/claim-meter.ts';
import { createCsiRegistration } from './pod/volumes/csi/registration.ts';
import { createReclaimer } from './pod/volumes/reclaimer.ts';
import { createPodNetworkAgent } from './podnetwork/agent.ts';
import { createReplicatedVolumeAgent } from './replicated/agent.ts';
import { createRestartNotice } from './restart-notice.ts';
import { createServiceAgent } from './service/agent.ts';
import { createStrayDatabaseAgent } from './stray-databases.ts';
import { createVolumeTaskAgent } from './volume-tasks/agent.ts';

export const agentList = {
  kubelet: {
    create: (services, { startFenced, claimUses }) =>
      createKubelet(
        services,
        recorderOf(services),
        { startContainer: startFenced, fenceCause: (pod, id) => fenceCause(services, pod, id) },
        claimUses,
      ),
  },
  'restart-notice': { create: createRestartNotice },
  fencing: { create: (services) => createFencingAgent(services, recorderOf(services)), isUrgent: true },
  paths: { create: (services, { reachabilityChanged }) => createPathAgent(services, reachabilityChanged) },
  dns: { create: createDnsAgent },
  'pod-network': { create: createPodNetworkAgent },
  services: { create: createServiceAgent },
  connections: { create: createConnectionAgent },
  reclaimer: { create: createReclaimer },
  'deleted-volumes': { create: createDeletedVolumeAgent },
  'claim-meter': { create: createClaimMeter },
  'stray-databases': { create: createStrayDatabaseAgent },
  images: { create: createImageAgent },
  'spare-images': { create: createSpareAgent },
  'volume-tasks': { create: createVolumeTaskAgent },
  replicated: { create: createReplicatedVolumeAgent },
  csi: { create: createCsiRegistration },
  'floating-ip': {
    create: (services, { beatNow }) => createFloatingIpAgent(services, recorderOf(services), beatNow),
    isUrgent: true,
  },
  'failure-report': { create: createFailureReport },
} satisfies Record<string, AgentDefinition>;

export type AgentName = keyof typeof agentList;
export type AgentNamed<Name extends AgentName> = NonNullable<ReturnType<(typeof agentList)[Name]['create']>>;

function recorderOf(services: PeerServices): Recorder {
  return createRecorder(services, 'kubelet', services.self.name);
}
