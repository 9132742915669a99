// Keeps the data of deleted volumes on this node until the leader gives it up, or the disk needs its room. The rest of
// the node counts that room as free, so erasing must never wait for a quorum. After a restart, the stored state may call a
// volume deleted that has come back since. So until the state has caught up, only what is marked on the disk is erased.

import { splitKey } from '../../../cluster/ids.ts';
import { deletedVolumeLimits } from '../../../cluster/limits/deleted-volumes.ts';
import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import { shortOfRoomAnnotation } from '../../../cluster/objects/kinds/kept-volumes.ts';
import {
  dataText,
  deletedVolumes,
  firstToErase,
  holderOn,
} from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume } from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { Amounts, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import type { Room } from '../../../cluster/ports/room.ts';
import { supports } from '../../../cluster/state/level.ts';
import { list } from '../../../cluster/state/query.ts';
import { formerClaimOf } from '../../../cluster/state/volumes/deleted-volumes.ts';
import { sum } from '../../../cluster/sum.ts';
import { createRecorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent, RoomMaker } from '../agent.ts';
import { annotateOp, ownNode } from '../own-node.ts';
import { hasVolumesPort } from '../pod/volumes/calls.ts';
import { syncMachine } from '../pod/volumes/sync-machine.ts';
import { createHolding } from './holding.ts';
import type { Holding } from './holding.ts';
import { isRoomComing, nextReading, noAmounts, outrunUnit, readingPauseMs, shortUnit } from './shortage.ts';
import type { Erasure, Reading } from './shortage.ts';

export function createDeletedVolumeAgent(services: PeerServices): (Agent & RoomMaker) | null {
  if (!hasVolumesPort(services)) return null;
  const { host } = services;
  const port = host?.ports.room;
  const recorder = createRecorder(services, 'local-provisioner', services.self.name);
  /** By the record's uid and serial, since a volume may be deleted more than once. */
  let holdings = new Map<string, Holding>();
  /** Those who wait to allocate this much in one step. */
  let requests: { readonly bytes: number; done(): void }[] = [];
  let reading: Reading | null = null;
  let isStarted = false;
  let isMeasuring = false;
  let isAnnotating = false;
  /** Counts the erasures that have ended. A reading from before the last one says nothing of the next. */
  let erasures = 0;
  /** The last one, while its room has yet to show. */
  let awaited: Erasure | null = null;

  const machine = syncMachine.provide({ delays: { resync: pauseMs } });
  const actor = startRoot(machine, { id: 'deleted-volumes', clock: services.clock, input: { sync: read } });
  const wake = (): void => actor.send({ type: 'changed' });
  const all = (): Holding[] => [...holdings.values()];

  function pauseMs(): number {
    if (holdings.size === 0) return deletedVolumeLimits.idleIntervalMs;
    return reading === null ? deletedVolumeLimits.readIntervalMsMax : readingPauseMs(reading.room);
  }

  function follow(): void {
    const own = list<DeletedVolume>(services.state(), deletedVolumes).filter((record) =>
      holderOn(record, services.self.name),
    );
    holdings = new Map(
      own.map((record) => {
        const key = `${record.metadata.uid} ${record.serial}`;
        const holding = holdings.get(key) ?? createHolding(services, record);
        holding.record = record;
        return [key, holding];
      }),
    );
  }

  function offered(): Amounts {
    const amounts = all().map((holding) => holding.offered() ?? noAmounts);
    return { bytes: sum(amounts.map(({ bytes }) => bytes)), inodes: sum(amounts.map(({ inodes }) => inodes)) };
  }

  function read(): void {
    const erasuresBefore = erasures;
    function act(room: Room | undefined): void {
      reading = room === undefined ? null : nextReading(reading, room, services.nowMs());
      follow();
      if (erasures === erasuresBefore) eraseNext();
      measureNext();
      for (const holding of all()) {
        holding.confirm(wake);
        holding.report(wake);
      }
      port?.countAsFree(offered());
      publishShortage();
      actor.send({ type: 'synced' });
    }
    if (host === undefined || port === undefined) services.clock.setTimeout(() => act(undefined), 0);
    else port.read(host.expect('room', sharingLimits.callTimeoutMs, (reply) => act(reply?.room)));
  }

  /** One at a time, so that no more is erased than is needed. */
  function eraseNext(): void {
    if (all().some((holding) => holding.isErasing())) return;
    const asked = { bytes: -sum(requests.map(({ bytes }) => bytes)), inodes: 0 };
    const unit =
      reading === null
        ? undefined
        : (shortUnit(reading.room, asked, reading.fallPerMs) ?? outrunUnit(reading, nextAmounts));
    const due = all().find((holding) => holding.isDue());
    const victim = due ?? (unit && victimFor(unit));
    if (awaited !== null && (reading === null || !isRoomComing(awaited, reading))) awaited = null;
    if (victim === undefined) return grantRequests();
    if (awaited !== null && due === undefined) return;
    const before = reading?.room;
    const { bytes } = victim.offered() ?? noAmounts;
    victim.erase((failure) => {
      erasures += 1;
      if (failure === null && before !== undefined)
        awaited = { atMs: services.nowMs(), bytes, freeBefore: before.free.bytes };
      port?.countAsFree(offered());
      announce(victim.record, failure, due === undefined);
      wake();
    });
  }

  function victimFor(unit: SpaceUnit): Holding | undefined {
    const candidates = new Map(
      all().flatMap((each) => (each.offered() === null ? [] : [[each.record, each] as const])),
    );
    const first = firstToErase([...candidates.keys()], (record) => candidates.get(record)?.offered()?.[unit] ?? 0);
    return first && candidates.get(first);
  }

  /** What the next erasure for that unit would free, and what all of them would. */
  const nextAmounts = (unit: SpaceUnit): Amounts[] => [victimFor(unit)?.offered() ?? noAmounts, offered()];

  function grantRequests(): void {
    const granted = requests;
    requests = [];
    for (const { done } of granted) done();
  }

  function announce(record: DeletedVolume, failure: string | null, wasForRoom: boolean): void {
    const subject = formerClaimOf(services.state(), record) ?? ownNode(services);
    if (subject === null) return;
    const warn = (reason: string, message: string): void => recorder.event(subject, 'Warning', reason, message);
    const { name } = services.self;
    if (failure !== null) warn('VolumeFailedDelete', `Node ${name} can't erase ${dataText(record)}: ${failure}`);
    else if (wasForRoom) warn('DeletedDataErased', `Node ${name} needed room, so it erased ${dataText(record)}.`);
  }

  /** One at a time, because walking a directory is slow. */
  function measureNext(): void {
    if (isMeasuring) return;
    const next = all().find((holding) => holding.needsMeasuring());
    isMeasuring = next !== undefined;
    next?.measure(() => {
      isMeasuring = false;
      wake();
    });
  }

  /** Lets a command say beforehand that the data which it deletes would not be kept. */
  function publishShortage(): void {
    if (services.isStale?.() === true) return;
    if (isAnnotating || reading === null || !supports(services.state(), 'deleted-volumes')) return;
    const isShort = shortUnit(reading.room, offered()) !== undefined;
    const op = annotateOp(ownNode(services), shortOfRoomAnnotation, isShort ? 'true' : undefined);
    if (op === null) return;
    isAnnotating = true;
    services.submit([op], null, () =>
      services.clock.setTimeout(() => {
        isAnnotating = false;
      }, deletedVolumeLimits.retryMs),
    );
  }

  function start(): void {
    isStarted = true;
    wake();
  }

  return {
    start,
    caughtUp: start,
    changes(_, changes) {
      if (!isStarted || !changes.some(({ key }) => splitKey(key).resource === deletedVolumes)) return;
      follow();
      wake();
    },
    offeredBytes: () => offered().bytes,
    makeRoom(bytes, done) {
      // What can't fit anyway must not cost the deleted data.
      if (reading === null || bytes > reading.room.free.bytes + offered().bytes) return done();
      requests.push({ bytes, done });
      wake();
    },
    stop() {
      isStarted = false;
      port?.countAsFree(noAmounts);
      recorder.stop();
      actor.stop();
    },
  };
}
