// Runs one replicated volume's statechart on this node, under a supervisor of its own.

import { updateOp } from '../../../cluster/objects/objects.ts';
import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { volumeKey } from '../../../cluster/objects/kinds/storage.ts';
import type { StorageReply } from '../../../cluster/ports/replicated-storage.ts';
import { isBeingRestored } from '../../../cluster/state/backups/volume-tasks.ts';
import { get } from '../../../cluster/state/query.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { startRoot } from '../../core/root.ts';
import type { RootActor } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import { supervise } from '../../core/supervisor.ts';
import type { Supervised } from '../../core/supervisor.ts';
import type { RoomMaker } from '../agent.ts';
import { callEngine } from '../pod/volumes/engine-calls.ts';
import { nodeVolumeMachine } from './machine.ts';
import type { VolumeEffects } from './machine.ts';
import { makeRoomFor } from './room.ts';
import { vacate } from './vacate.ts';
import { emptyMemory, inheritedMemory } from './view.ts';

type VolumeActor = RootActor<typeof nodeVolumeMachine>;
export type NodeVolume = Supervised<VolumeActor>;

export interface VolumeListener {
  readonly room: RoomMaker;
  /** Nothing of the volume is left on this node. */
  finished(): void;
  /** A copy was created, grown or deleted. */
  spaceChanged(): void;
}

/** `isAdopted`: an earlier agent may have worked on the record as it is now. The same holds after a throw. */
export function superviseVolume(
  parent: PeerServices,
  volume: string,
  isAdopted: boolean,
  listener: VolumeListener,
): NodeVolume {
  const unit = { name: 'agents/replicated', key: volume, object: () => get(parent.state(), volumeKey(volume)) };
  return supervise(parent, unit, {
    create: (services, isRestart) => startVolume(services, volume, isAdopted || isRestart, listener),
  });
}

function startVolume(
  services: PeerServices,
  volume: string,
  isAdopted: boolean,
  listener: VolumeListener,
): VolumeActor {
  const effects: VolumeEffects = {
    node: services.self.name,
    record: () => recordOf(services.state(), volume),
    isRestoring: () => isBeingRestored(services.state(), volume),
    nowMs: services.nowMs,
    finished: listener.finished,
    askEngine: () =>
      callEngine(services, { call: 'status', volume }, (reply) =>
        actor.send(reply.ok && reply.status ? { type: 'answered', status: reply.status } : { type: 'unanswered' }),
      ),
    run(task) {
      const { command } = task;
      function ended(reply: StorageReply): void {
        if (!reply.ok)
          services.trace('replicated-volumes', 'failed', { volume, call: command.call, message: reply.message });
        if (['open-store', 'reserve', 'delete-copy'].includes(command.call)) listener.spaceChanged();
        actor.send({ type: 'ended', task, reply });
      }
      if (command.call === 'vacate') return vacate(services, command, ended);
      makeRoomFor(services, listener.room, effects.record(), command, () =>
        callEngine(services, { ...command, volume }, ended),
      );
    },
    report: (record, next) =>
      services.submit([updateOp(volumeRecords, record, next)], null, (outcome) => {
        actor.send({ type: 'reported' });
        // Without a quorum, the next poll tries again.
        if (outcome.ok || outcome.refusal.reason === 'Conflict') actor.send({ type: 'changed' });
      }),
  };
  const record = effects.record();
  const memory = isAdopted && record !== null ? inheritedMemory(record, effects.node) : emptyMemory;
  const actor = startRoot(nodeVolumeMachine, {
    id: `replicated-volumes/${volume}`,
    clock: services.clock,
    input: { effects, memory },
  });
  return actor;
}
