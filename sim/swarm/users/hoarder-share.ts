// Checks that the hoarder's share of the reserve comes back when its objects go, whoever deletes them.

import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { stateBytes, stateLimit } from '../../../cluster/state/capacity.ts';
import { timeCalm } from '../../world/calm.ts';
import type { World } from '../../world/world.ts';
import { messageOf } from './client.ts';
import type { Result } from './client.ts';

export interface Share {
  /** Takes the answer to the hoarder's write of a Lease with so many bytes. */
  judge(result: Result | null, bytes: number): void;
  /** The name of a Lease that counts towards the share, and without which the state is still beyond its limit. */
  spareLease(): string | undefined;
}

/** By the manual, an account's Leases are taken until it holds this much of the limit beyond it. */
const leaseShare = 0.0125;
/** More than a Lease's metadata and the hoarder's other writes under way. */
const slackBytes = 2 ** 13;
/** A refusal may be older than the deletion that made room, but not so many in a row. */
const needlessRefusalsMax = 10;

export function followShare(world: World, namespace: string): Share {
  const { history } = world.checker;
  const calmMs = timeCalm(world, []);
  const limit = (): number => stateLimit(history.state) ?? Infinity;
  const excess = (): number => stateBytes(history.state) - limit();
  /** By object, at least what the hoarder has added since the state went beyond its limit. */
  const added = new Map<ObjectKey, number>();
  let bytesBefore = stateBytes(history.state);
  let needlessRefusals = 0;

  world.checker.onCommit(({ changes, seen }) => {
    const growth = Math.min(stateBytes(history.state) - bytesBefore, excess());
    bytesBefore = stateBytes(history.state);
    if (excess() <= 0) return added.clear();
    for (const { type, key, object } of changes) {
      const isByClient = seen === null && object.metadata.namespace === namespace && object.kind !== 'Pod';
      if (type === 'DELETED') added.delete(key);
      else if (isByClient && growth > 0) added.set(key, (added.get(key) ?? 0) + growth);
    }
  });

  return {
    judge(result, bytes) {
      const held = added.values().reduce((sum, each) => sum + each, 0);
      const isRefused = result?.status === 503 && messageOf(result).includes('account hoarder has had its share');
      const fits = held + bytes + slackBytes < limit() * leaseShare;
      needlessRefusals = isRefused && fits && calmMs() > 1_000 ? needlessRefusals + 1 : 0;
      if (needlessRefusals > needlessRefusalsMax)
        world.report('heals-when-full', `an account is told that it has had its share, but holds only ${held} bytes`);
    },
    spareLease: () =>
      added
        .entries()
        .filter(([, bytes]) => bytes < excess())
        .map(([key]) => splitKey(key))
        .find(({ resource }) => resource === resources.leases)?.name,
  };
}
