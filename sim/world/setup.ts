// Turns a plan's setup into the configuration of its peers.

import type { FoundingObject, PeerConfig } from '../../actors/core/core.ts';
import { builtInPolicies } from '../../actors/leader/scheduler/policies.ts';
import { authorityName, peerSecrets } from '../../cluster/api/access/authority.ts';
import { foundingKeys, tokenKeysResource } from '../../cluster/api/access/keys.ts';
import { newAuthority } from '../../cluster/api/certificates/selfsigned.ts';
import { certificateLimits } from '../../cluster/limits/certificates.ts';
import type { SchedulingPolicy } from '../../cluster/objects/records/applications/scheduling-policy.ts';
import { createRandom, hexOf } from '../../cluster/random.ts';
import { memoryBudgetKey } from '../../cluster/state/capacity.ts';
import { deviceResource, spotLabel } from './check/audits/placement.ts';
import type { FaultPlan } from './faults/plan.ts';
import { worldEpochMs } from './ports/clock.ts';

/** A user's module: it avoids spot nodes, and prefers empty ones. */
const customPolicy: SchedulingPolicy = {
  filter: (_, node) => (node.labels.has(spotLabel) ? 'node(s) were spot instances' : null),
  score: (_, node) => -node.used.pods,
  percentageOfNodesToScore: 50,
};

/** Images that were pulled long ago and that no pod uses. */
export const oldImages: ReadonlyMap<string, number> = new Map(
  [1, 2, 3].map((hours) => [`shoal/old:${hours}`, worldEpochMs - hours * 3_600_000]),
);

export function withSetup(config: PeerConfig, { setup, seed }: FaultPlan, number: number): PeerConfig {
  if (setup === undefined) return config;
  const { scheduler = 'default', authority, budgetBytes: least, smallestPeer = number } = setup,
    budgetBytes = least && (number === smallestPeer ? least : least * (1 + number / 4)),
    { capacity, labels, founding } = config;
  return {
    ...config,
    ...(budgetBytes && {
      heapBytesMax: budgetBytes,
      nodeInfo: { ...config.nodeInfo, [memoryBudgetKey]: String(budgetBytes) },
    }),
    labels: { ...labels, 'topology.kubernetes.io/zone': `zone-${number % 3}`, 'example.com/number': String(number) },
    capacity: {
      ...capacity,
      ephemeralStorageBytes: 10 * 2 ** 30,
      reserved: { cpuMilli: 100, memoryBytes: 2 ** 29 },
      ...(number % 2 === 0 && { extended: { [deviceResource]: '2' } }),
    },
    schedulingPolicy: scheduler === 'custom' ? customPolicy : builtInPolicies.get(scheduler),
    founding:
      founding.length === 0 || authority === undefined
        ? founding
        : [...founding, ...keysOf(seed, authority === 'expiring')],
  };
}

/** The cluster's authority, and the keys that sign its tokens. */
export function keysOf(seed: number, isExpiring: boolean, epochMs: number = worldEpochMs): readonly FoundingObject[] {
  const random = createRandom(seed),
    draw = (): string => hexOf(random.u32()) + hexOf(random.u32());
  const { authorityLifetimeMs, authorityRenewalMs } = certificateLimits;
  // A new one is a day old, so that it is valid on slow clocks too.
  const ageMs = isExpiring ? authorityLifetimeMs - authorityRenewalMs / 2 : 86_400_000;
  const { cert, key } = newAuthority('shoal-ca', draw, epochMs - ageMs);
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: authorityName },
    type: 'kubernetes.io/tls',
    data: { 'tls.crt': btoa(cert), 'tls.key': btoa(key) },
  };
  return [
    { resource: peerSecrets, object: secret },
    { resource: tokenKeysResource, object: foundingKeys(draw, epochMs) },
  ];
}
