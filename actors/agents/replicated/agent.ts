// The node's side of replicated volumes: runs a statechart for each volume that involves this node. In a cluster without
// replicated claims it asks the engine once for leftovers, and writes nothing.

import { splitKey } from '../../../cluster/ids.ts';
import { memoizeLong } from '../../../cluster/memoize.ts';
import { isUndecided } from '../../../cluster/state/volumes/default-replication.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { storageNodes, volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { deletedVolumes } from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import { storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { list } from '../../../cluster/state/query.ts';
import { isReplicatedClaim, recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent, RoomMaker } from '../agent.ts';
import { createCapacityReporter, findLeftovers } from './capacity.ts';
import type { CapacityReporter } from './capacity.ts';
import { callEngine } from '../pod/volumes/engine-calls.ts';
import { involves } from './view.ts';
import { superviseVolume } from './volume.ts';
import type { NodeVolume } from './volume.ts';

const followed: ReadonlySet<string> = new Set([
  storage.claims,
  storage.classes,
  storageNodes,
  volumeRecords,
  deletedVolumes,
]);
/** Simulated peers share the changes, and so this pass over them. */
const storageChanges = memoizeLong((changes: readonly Change[]) =>
  changes.filter(({ key }) => followed.has(splitKey(key).resource)),
);

export function createReplicatedVolumeAgent(services: PeerServices, room: RoomMaker): Agent {
  const { name: node } = services.self,
    hasEngine = services.host?.ports.replicatedStorage !== undefined;
  const volumes = new Map<string, NodeVolume>();
  let capacity: CapacityReporter | null = null;
  let started = false;
  const isWitness = (): boolean => services.isWitness?.(services.self.id) === true;
  let wasWitness = isWitness();

  /** A stale state may name an epoch that is over, so until it has caught up, whatever runs is left alone. */
  function start(): void {
    if (started || services.isStale?.() === true) return;
    started = true;
    for (const record of list<VolumeRecord>(services.state(), volumeRecords)) {
      if (involves(record, node)) wake(record.metadata.name, true);
    }
    reviewUse(list<PersistentVolumeClaim>(services.state(), storage.claims));
    if (!hasEngine) return;
    callEngine(services, { call: 'list' }, (reply) => {
      if (started && reply.ok) for (const volume of reply.volumes ?? []) wake(volume);
    });
    findLeftovers(services, (files) => {
      if (started && capacity === null && files?.length) startReports();
    });
  }

  function wake(name: string, isAdopted = false): void {
    if (!hasEngine) return;
    const known = volumes.get(name);
    if (known !== undefined) return known.call((actor) => actor.send({ type: 'changed' }));
    const volume = superviseVolume(services, name, isAdopted, {
      room,
      spaceChanged: () => capacity?.measure(),
      finished() {
        volumes.delete(name);
        volume.stop();
      },
    });
    volumes.set(name, volume);
  }

  function reviewUse(claims: readonly PersistentVolumeClaim[]): void {
    const state = services.state();
    if (capacity !== null) return;
    // A worker sees no other node's claims, but it sees that the others report their space.
    const isInUse = state.objects.count(volumeRecords) > 0 || state.objects.count(storageNodes) > 0;
    if (isInUse || claims.some((claim) => isReplicatedClaim(state, claim) || isUndecided(claim))) startReports();
  }

  function startReports(): void {
    capacity = createCapacityReporter(services);
    capacity.measure();
  }

  return {
    start,
    caughtUp: start,
    changes(_, changes) {
      if (!started) return;
      for (const { key, object } of storageChanges(changes)) {
        const { resource, name } = splitKey(key);
        if (resource === storage.claims) reviewUse([object as PersistentVolumeClaim]);
        else if (resource === storage.classes) reviewUse(list<PersistentVolumeClaim>(services.state(), storage.claims));
        else if (resource === storageNodes) reviewUse([]);
        else if (resource === deletedVolumes) capacity?.measure();
        else if (resource === volumeRecords) {
          reviewUse([]);
          if (volumes.has(name) || involves(recordOf(services.state(), name), node)) wake(name);
        }
      }
    },
    liveness(peer) {
      if (peer !== services.self.id || isWitness() === wasWitness) return;
      wasWitness = isWitness();
      capacity?.measure();
    },
    on: {
      replicatedStorage(event) {
        if ('changed' in event && volumes.has(event.changed)) wake(event.changed);
      },
    },
    stop() {
      started = false;
      capacity?.stop();
      for (const volume of volumes.values()) volume.stop();
    },
  };
}
