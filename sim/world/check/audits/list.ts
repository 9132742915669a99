// All audits, in the order in which they are asked.

import type { Audit, AuditContext } from './audit.ts';
import { auditAutoscalers } from './autoscalers.ts';
import { auditCertificates } from './certificates.ts';
import { auditClaims } from './claims.ts';
import { auditContainerLives } from './container-lives.ts';
import { auditContainerSpecs } from './container-specs.ts';
import { auditCronJobs } from './cron-jobs.ts';
import { auditDaemonSets } from './daemon-sets.ts';
import { auditDevices } from './devices.ts';
import { auditGpus } from './gpus.ts';
import { auditEvictions } from './evictions.ts';
import { auditFailover } from './failover.ts';
import { auditFencedEnds } from './fenced-ends.ts';
import { auditFencing } from './fencing.ts';
import { auditFloatingIps } from './floating-ips.ts';
import { auditIdentities } from './identities.ts';
import { auditImages } from './images.ts';
import { auditJobPolicies } from './job-policies.ts';
import { auditLoneWorkers } from './lone-workers.ts';
import { auditMounts } from './mounts.ts';
import { auditMoves } from './moves.ts';
import { auditNetworkPolicies } from './network-policies.ts';
import { auditPaths } from './paths.ts';
import { auditPlacement } from './placement.ts';
import { auditReplicatedVolumes } from './replicated-volumes.ts';
import { auditScheduledBackups } from './scheduled-backups.ts';
import { auditScratchObjects } from './scratch.ts';
import { auditServices } from './services.ts';
import { auditStatefulSets } from './stateful-sets.ts';
import { auditVolumeTasks } from './volume-tasks.ts';
import { auditWitnesses } from './witnesses.ts';

export const auditFactories: readonly ((context: AuditContext) => Audit)[] = [
  auditStatefulSets,
  auditDaemonSets,
  auditJobPolicies,
  auditCronJobs,
  auditAutoscalers,
  auditFailover,
  auditMoves,
  auditFencing,
  auditFencedEnds,
  auditLoneWorkers,
  auditPlacement,
  auditServices,
  auditNetworkPolicies,
  auditPaths,
  auditFloatingIps,
  auditCertificates,
  auditClaims,
  auditMounts,
  auditReplicatedVolumes,
  auditVolumeTasks,
  auditScheduledBackups,
  auditImages,
  auditDevices,
  auditGpus,
  auditContainerSpecs,
  auditContainerLives,
  auditEvictions,
  auditIdentities,
  auditScratchObjects,
  auditWitnesses,
];
