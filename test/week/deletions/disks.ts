// Small disks, and the judge of what is erased from them. It looks at the disks, and not at the cluster's records of
// deleted volumes.

import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { runningBackups } from '../../../cluster/state/backups/snapshot-order.ts';
import { claimOfTask } from '../../../cluster/state/backups/volume-tasks.ts';
import { list } from '../../../cluster/state/query.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { roomOn } from '../../../sim/world/ports/room.ts';
import { demand, Violation } from '../violation.ts';

export const mebibyte = 2 ** 20;
/** What a program writes in one step. V8 doesn't store a repeated string. */
export const chunk = 'x'.repeat(64 * mebibyte);
/** How long a node may take to learn of a deletion, and to forget that its disk was filling fast. */
const lagMs = 10_000;

const total = (amounts) => amounts.reduce((sum, amount) => sum + amount, 0);

const isMeantToGo = ({ isPruned, kind }) => isPruned || kind === 'ephemeral' || kind === 'preview';

/** A deleted volume is `{ volume, claim, kind, atMs, isPruned, hasMadeRoom }`. */
export function createDisks(cluster, { diskGiB, hourMs = 3_600_000 }, log) {
  const lifetimeMs = 7 * 24 * hourMs;
  const mayExpire = ({ atMs }) => cluster.loop.now() - atMs >= lifetimeMs;
  const { machines } = cluster.world;
  const deleted = [];
  const lastWriteMs = new Map();
  let chunks = 0;

  const entries = (files, prefix) => [...files].filter(([path]) => `${path}/`.startsWith(`${prefix}/`));
  const bytesOf = ({ storage, engine }, volume) =>
    total(entries(storage.files, `/volumes/${volume}`).map(([, text]) => text?.length ?? 0)) +
    total(entries(engine.files, volume).map(([, file]) => file.sizeBytes));
  const isOn = (machine, { volume }) => machine.storage.files.has(`/volumes/${volume}`) || bytesOf(machine, volume) > 0;
  const remains = (data) => machines.some((machine) => isOn(machine, data));
  const deletedBytes = (machine) => total(deleted.map(({ volume }) => bytesOf(machine, volume)));
  const thresholdOf = ({ engine }) => roomOn(engine).threshold.bytes;

  /** What a disk without deleted data could take, and stay clear of disk pressure. */
  const spareBytes = (machine) => machine.engine.freeBytes() + deletedBytes(machine) - 1.25 * thresholdOf(machine);

  const promisedBytes = ({ name, engine }) =>
    total(
      list(cluster.state(), volumeRecords)
        .filter(({ metadata, copies }) =>
          copies.some(({ node, id }) => node === name && !engine.files.has(`${metadata.name}/${id}`)),
        )
        .map(({ sizeBytes }) => sizeBytes),
    );

  /** A point needs room for the image of a replicated volume, although a simulated one takes none. */
  const imageBytes = ({ name }) =>
    total(
      runningBackups(cluster.state())
        .filter(({ node }) => node === name)
        .map((task) => recordOf(cluster.state(), claimOfTask(cluster.state(), task)?.spec.volumeName)?.sizeBytes ?? 0),
    );

  function judgeErasure(machine, volume) {
    const data = deleted.find((each) => each.volume === volume);
    if (data === undefined || isMeantToGo(data)) return;
    if (mayExpire(data)) return log(`# ${data.claim} has expired on ${machine.name}`);
    const isFilling = cluster.loop.now() - (lastWriteMs.get(machine) ?? -Infinity) < lagMs;
    const left = machine.engine.freeBytes() - promisedBytes(machine) - imageBytes(machine);
    const what = `${machine.name} has erased ${data.claim}`;
    log(`# ${what}, with ${Math.round(left / mebibyte)} MiB to spare`);
    demand(left < (isFilling ? 4 : 2) * thresholdOf(machine), 'deleted/erased', `${what}, although it had room`);
    const isSettled = (other) => cluster.isCalm() && cluster.loop.now() - other.atMs > lagMs;
    const first = deleted.find((other) => other.kind === 'expendable' && isOn(machine, other) && isSettled(other));
    demand(data.kind === 'expendable' || !first, 'deleted/order', `${what} before ${first?.claim}`);
    data.hasMadeRoom = true;
  }

  /** `volumeOf` names the volume that a path stands for, if its removal erases good data. */
  function watchRemovals(machine, files, volumeOf) {
    files.delete = (path) => {
      try {
        if (files.has(path)) judgeErasure(machine, volumeOf(path));
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        cluster.loop.spawn(Promise.reject(error));
      }
      return Map.prototype.delete.call(files, path);
    };
  }

  function volumeOfCopy(path) {
    const [volume, id] = path.split('/');
    return recordOf(cluster.state(), volume)?.retained?.some((copy) => copy.id === id && copy.inSync) ? volume : null;
  }

  for (const machine of machines) {
    const { engine, storage } = machine;
    engine.diskBytes = diskGiB * 1024 * mebibyte;
    engine.otherBytes = () => total([...storage.files.values()].map((text) => text?.length ?? 0));
    watchRemovals(machine, storage.files, (path) => /^\/volumes\/([^/]+)$/.exec(path)?.[1]);
    watchRemovals(machine, engine.files, volumeOfCopy);
  }

  /** Writes about 250 MiB a second into the folder, as far as the disk would have room without deleted data. */
  async function write(machine, folder, mebibytes) {
    for (let left = mebibytes * mebibyte; left > 0; left -= chunk.length) {
      // A power cut stops the writer too. A peer that has restarted erases nothing before it has caught up.
      await cluster.within(120_000, cluster.isCalm);
      if (spareBytes(machine) < chunk.length) return;
      demand(machine.engine.freeBytes() >= chunk.length, 'deleted/full-disk', `a write has failed on ${machine.name}`);
      machine.storage.files.set(`${folder}/${chunks++}`, chunk);
      lastWriteMs.set(machine, cluster.loop.now());
      await cluster.sleep(250);
    }
  }

  /** Call it when the cluster has been calm for a while. */
  function judgeRest() {
    for (const machine of machines) {
      const { engine, name } = machine;
      const isShort = engine.freeBytes() + engine.erasableBytes < thresholdOf(machine);
      demand(!isShort || spareBytes(machine) < 0, 'deleted/pressure', `deleted data causes disk pressure on ${name}`);
      const uncounted = deletedBytes(machine) - engine.erasableBytes;
      const isChanging = deleted.some((data) => mayExpire(data) && isOn(machine, data));
      demand(
        isChanging || Math.abs(uncounted) < mebibyte,
        'deleted/uncounted',
        `${name} counts ${uncounted} bytes too few as free`,
      );
    }
    for (const data of deleted) {
      demand(!isMeantToGo(data) || !remains(data), 'deleted/remains', `the data of ${data.claim} is still on a disk`);
      const mayBeGone = isMeantToGo(data) || data.hasMadeRoom || mayExpire(data);
      demand(mayBeGone || remains(data), 'deleted/lost', `the data of ${data.claim} was not kept`);
    }
  }

  function hasGoodCopy({ volume }) {
    const copies = recordOf(cluster.state(), volume)?.retained ?? [];
    return machines.some(
      ({ name, storage, engine }) =>
        storage.files.has(`/volumes/${volume}`) ||
        copies.some(({ node, id, inSync }) => inSync && node === name && engine.files.has(`${volume}/${id}`)),
    );
  }

  return {
    deleted,
    write,
    judgeRest,
    spareBytes,
    remains,
    lifetimeMs,
    bytesOf: (volume) => Math.max(...machines.map((machine) => bytesOf(machine, volume))),
    /** Whether it must come back. */
    isOwed: (data) => !isMeantToGo(data) && !mayExpire(data) && (!data.hasMadeRoom || hasGoodCopy(data)),
  };
}
