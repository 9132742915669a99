// Draws how a run's cluster is set up. A plan without a setup, as from an earlier release, has none of this.

import { budgetLimits } from '../../../cluster/limits/budget.ts';
import { createRandom, hash32 } from '../../../cluster/random.ts';

export const schedulerPolicies = ['random', 'best-fit', 'dot-product', 'packing', 'custom'] as const;

/** What hosts have installed only in the runs of these users. */
export const equipmentOfUsers = {
  attacher: 'csi',
  gadgeteer: 'devices',
  pusher: 'images',
  archivist: 'restic',
} as const;

/** With any setup, nodes have zones, devices, reserves and old images, and measure their pressure. */
export interface ClusterSetup {
  /** The cluster has a CA and token keys. `expiring`: the leader has to rotate them at once. */
  readonly authority?: 'fresh' | 'expiring';
  /** Containers get /etc/hosts and /etc/resolv.conf. */
  readonly etcFiles?: true;
  readonly scheduler?: (typeof schedulerPolicies)[number];
  /** Only in saved plans, and ignored: `upgrade` faults start from the previous release. */
  readonly previousLevel?: number;
  /** Of the pod network. Default: `auto`, which has no WireGuard. */
  readonly backend?: 'adaptive' | 'wireguard';
  /** Each peer's memory budget. Without one, the state has no limit. */
  readonly budgetBytes?: number;
  /** If set, all other peers have a larger budget. */
  readonly smallestPeer?: number;
  readonly equipment?: readonly (typeof equipmentOfUsers)[keyof typeof equipmentOfUsers][];
}

/** Signing tokens and writing files for every pod is slow, so most runs do without. */
export function drawSetup(seed: number, users: 'all' | readonly string[]): ClusterSetup {
  const random = createRandom(hash32(seed, 0x73657475));
  const has = (user: string): boolean => users === 'all' || users.includes(user);
  const authority = random.chance(1, 3) ? 'expiring' : 'fresh';
  const scheduler = schedulerPolicies[random.below(5 * schedulerPolicies.length)];
  // This draw is unused. It keeps each seed's plan as it was.
  if (random.chance(1, 3)) random.between(2, 11);
  const backend = (['adaptive', 'adaptive', 'wireguard'] as const)[random.below(4)];
  const equipment = Object.entries(equipmentOfUsers).flatMap(([user, needed]) => (has(user) ? needed : []));
  return {
    ...(backend && { backend }),
    ...(equipment.length > 0 && { equipment }),
    ...(has('signer') && { authority }),
    ...(has('mounter') && { etcFiles: true }),
    ...(users !== 'all' &&
      has('hoarder') && { budgetBytes: budgetLimits.unitBytes, smallestPeer: random.between(1, 3) }),
    ...(scheduler && { scheduler }),
  };
}
