// Tells the cluster whether this node can hold replicated volumes, how much space it has for them, and which
// leftover files take some of it.

import { sameContent } from '../../../cluster/canonical.ts';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { createOp, newborn, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { storageNodeKey, storageNodes } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { CopyFile, StorageNode } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageReply } from '../../../cluster/ports/replicated-storage.ts';
import { isLeftover } from '../../../cluster/state/volumes/leftovers.ts';
import { get } from '../../../cluster/state/query.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import { syncMachine } from '../pod/volumes/sync-machine.ts';
import { callEngine } from '../pod/volumes/engine-calls.ts';

const capacityMachine = syncMachine.provide({ delays: { resync: replicatedLimits.capacityPollMs } });

export interface CapacityReporter {
  /** Measures now, and at intervals from then on. */
  measure(): void;
  stop(): void;
}

export function createCapacityReporter(services: PeerServices): CapacityReporter {
  const { name } = services.self;
  function measure(done: (reply: StorageReply) => void): void {
    if (services.isWitness?.(services.self.id) === true) done({ ok: false, message: 'it is a witness' });
    else callEngine(services, { call: 'capacity' }, done);
  }
  const sync = (): void =>
    measure((reply) =>
      findLeftovers(services, (leftovers) =>
        report(reply, leftovers, (ok) => actor.send({ type: ok ? 'synced' : 'failed' })),
      ),
    );
  const actor = startRoot(capacityMachine, { id: 'replicated-capacity', clock: services.clock, input: { sync } });

  function report(reply: StorageReply, leftovers: readonly CopyFile[] | null, done: (ok: boolean) => void): void {
    const flushUs = reply.ok ? reply.flushUs : undefined;
    const state = services.state(),
      known = get<StorageNode>(state, storageNodeKey(name));
    const runsOldQemu = reply.ok && reply.runsOldQemu === true;
    const hasQemuChanged = runsOldQemu !== (known?.runsOldQemu ?? false);
    const found = {
      ...(reply.ok ? { problem: null, freeBytes: reply.freeBytes ?? 0 } : { problem: reply.message, freeBytes: 0 }),
      ...(flushUs !== undefined && { flushUs }),
      ...(hasQemuChanged && { runsOldQemu }),
      ...(leftovers !== null && { leftovers }),
    };
    // The leader deletes the report of a node that it doesn't know.
    if (get(state, objectKey(resources.nodes, '', name)) === null) return done(false);
    if (known !== null && !hasQemuChanged && isCloseTo(known, found)) return done(true);
    const op =
      known !== null
        ? updateOp(storageNodes, known, { ...known, ...found })
        : createOp(
            storageNodes,
            newborn(
              { apiVersion: 'shoal.dev/v1', kind: 'StorageNode', metadata: { name }, ...found },
              { uid: services.newUid(), nowWallMs: services.wallMs() },
            ),
          );
    services.submit([op], null, ({ ok }) => done(ok));
  }

  return { measure: () => actor.send({ type: 'changed' }), stop: () => actor.stop() };
}

/** Finds the copies' files that no volume uses. Null if they can't be listed. */
export function findLeftovers(services: PeerServices, done: (files: readonly CopyFile[] | null) => void): void {
  callEngine(services, { call: 'list-copies' }, (reply) => {
    if (!reply.ok) return done(null);
    const unused = (reply.files ?? []).filter((file) => isLeftover(services.state(), services.self.name, file));
    done(unused.slice(0, replicatedLimits.leftoversMax));
  });
}

function isCloseTo(
  known: StorageNode,
  { problem, freeBytes, flushUs, leftovers }: Pick<StorageNode, 'problem' | 'freeBytes' | 'flushUs' | 'leftovers'>,
): boolean {
  const { sizeBytesMin, capacityChangePercent, flushChangeFactor } = replicatedLimits;
  const knownUs = known.flushUs ?? 0;
  return (
    known.problem === problem &&
    (flushUs === undefined || Math.max(flushUs, knownUs) <= flushChangeFactor * Math.min(flushUs, knownUs)) &&
    (leftovers === undefined || sameContent(known.leftovers ?? [], leftovers)) &&
    Math.abs(known.freeBytes - freeBytes) < Math.max(sizeBytesMin, (freeBytes * capacityChangePercent) / 100)
  );
}
