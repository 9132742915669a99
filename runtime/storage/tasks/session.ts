// What a session does for each call. A snapshot's paths are the same each time, because restic groups them by path.

import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, isAbsolute, join } from 'node:path';
import type { SnapshotRoom } from '../../../cluster/objects/records/backups/backup-margins.ts';
import { emptySnapshotId } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Repository, Saved, Snapshot } from '../../../cluster/objects/records/backups/volume-task.ts';
import type {
  CaptureCall,
  RepositoryCall,
  RestoreCall,
  TaskReply,
  UploadCall,
  PauseCall,
  PrecopyCall,
  StageCall,
} from '../../../cluster/ports/volume-tasks.ts';
import { mainSession } from '../../../cluster/ports/volume-tasks.ts';
import { damageOf } from '../replicated/filesystem-check.ts';
import { volumePaths } from '../replicated/paths.ts';
import { requireStore } from '../replicated/store.ts';
import type { Pids, SessionRequest } from '../tasks.ts';
import { preallocate } from './allocation.ts';
import { foreignPath } from './foreign-source.ts';
import { saveBlobs } from './image-blobs.ts';
import { dropLiveSnapshot, savedRangesSuffix, SnapshotInterrupted, takeLiveSnapshot } from './live-snapshot.ts';
import type { LiveSnapshot } from './live-snapshot.ts';
import { keepCopy, restoreCopy } from './point-copy.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { createPodPause } from './pod-pause.ts';
import { runChecked, script, diskBytesOf } from './programs.ts';
import {
  checkWritable,
  dropLostPacks,
  findRepository,
  openRepository,
  restoreSnapshot,
  saveSnapshot,
} from './restic.ts';
import type { Source } from './restic.ts';
import { floorBytes, freeBytes, NoRoom, withRoom } from '../room.ts';
import { reserveBytes, scratchOf } from '../task-scratch.ts';
import { layoutOf, startSnapshot } from './store-snapshot.ts';
import type { StoreSnapshot } from './store-snapshot.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { replaceScript } from './copy-scripts.ts';
import { createLocalMove } from './local-move.ts';
import { createLocalSnapshot } from './local-snapshot.ts';
import { createMeter } from './meter.ts';
import type { LocalSnapshot } from './local-snapshot.ts';

export interface Session {
  /** `findPids` gives the processes at the pause, which may come long after the request. */
  run(request: SessionRequest, findPids?: () => Promise<Pids>): Promise<TaskReply>;
  close(): Promise<void>;
}

interface Captured extends Omit<Saved, 'snapshot'> {
  readonly repository: Repository | null;
  readonly source: Source | { readonly sent: Snapshot | null };
}

/** Where a replicated volume's snapshot goes. */
interface Image {
  readonly handle: string;
  readonly root: string;
  readonly room: SnapshotRoom;
  /** The disk has room for a full copy, and `ROOT.img` has taken it. */
  readonly isAllocated: boolean;
}

/**
 * A write through a mapping, or in the same tick as the last one, leaves the change time as it is. So every file that
 * has changed since the stamp $2 gets a new one, which makes restic read it again.
 */
const markChangedScript = 'find "$1" -type f -newerct "@$(($(stat -c %Y "$2") - 1))" -exec touch -a -c {} +';

/** Marks a volume whose store may be filling an image, for the session that clears up after a killed one. */
const copyingSuffix = '.copying';

/** Its handle names a snapshot that stays on the node. */
const keptSnapshotId = 'ffffffff';

const unpausedAdvice = 'pass --max-pause 0s to read the files while the pods run';

const stored = (snapshot: Snapshot | null): Pick<Saved, 'snapshot' | 'empty'> =>
  snapshot?.id === emptySnapshotId ? { snapshot: null, empty: snapshot } : { snapshot };

const withDiskBytes = (snapshot: Snapshot, diskBytes: number): Snapshot =>
  snapshot.id === emptySnapshotId || Number.isNaN(diskBytes) ? snapshot : { ...snapshot, diskBytes };

const roomReply = (hasRoom: boolean): TaskReply => (hasRoom ? { ok: true } : { ok: true, lacksRoom: true });

function noRoomToKeep({ neededBytes, spareBytes, lacksInodes }: SnapshotRoom): NoRoom {
  if (lacksInodes === true) return new NoRoom('its copy needs more inodes than the disk can spare');
  return new NoRoom(`its copy needs ${mebibytes(neededBytes)}, and the disk can spare ${mebibytes(spareBytes)}`);
}

function requireVisible(pids: Pids): void {
  if (pids.some((each) => each.length === 0))
    throw new Error(`this peer can't see the processes of the claim's pods; try again, or ${unpausedAdvice}`);
}

export function createSession(dir: string, signal: AbortSignal, id = mainSession, meter = createMeter()): Session {
  const scratch = scratchOf(dir, id);
  const move = createLocalMove(meter, signal);
  const podPause = createPodPause(scratch, signal);
  let local: LocalSnapshot | null = null;
  /** What `stage` has found for the next capture. */
  let staged: { readonly local: SnapshotRoom } | { readonly image: Image } | null = null;
  /** The id of the repository that a precopy has opened for the next capture. */
  let checkedId: string | null = null;
  let captured: Captured | null = null;
  let live: LiveSnapshot | null = null;
  let copying: { readonly snapshot: StoreSnapshot; readonly marker: string } | null = null;
  let thresholds: SessionRequest['thresholds'];

  async function close(): Promise<void> {
    podPause.recover();
    await live?.close();
    live = null;
    local = null;
    staged = null;
    await endCopying();
    if (!existsSync(scratch)) return;
    for (const name of readdirSync(scratch).filter((each) => each.endsWith(copyingSuffix)))
      await dropLiveSnapshot(volumePaths(dir, basename(name, copyingSuffix)));
    for (const name of readdirSync(scratch).filter((each) => each.endsWith(savedRangesSuffix))) {
      const handle = basename(name, savedRangesSuffix);
      await dropLiveSnapshot(volumePaths(dir, handle));
      await runChecked(['umount', '--lazy', '--no-canonicalize', join(realpathSync(scratch), `${handle}.img`)]).catch(
        () => {},
      );
    }
    await runChecked(['find', scratch, '-xdev', '-delete']);
  }

  async function endCopying(): Promise<void> {
    if (copying === null) return;
    await copying.snapshot.close();
    rmSync(copying.marker, { force: true });
    copying = null;
  }

  async function finishSnapshot(): Promise<void> {
    if (local !== null) return sealLocal(local);
    if (copying === null) throw new Error('there is no snapshot to finish');
    await copyStore(copying.snapshot);
    await endCopying();
  }

  function sealLocal(snapshot: LocalSnapshot): Promise<void> {
    local = null;
    return snapshot.seal();
  }

  function copyStore(snapshot: StoreSnapshot): Promise<void> {
    let knownBytes = 0;
    return snapshot.copied((doneBytes, totalBytes) => {
      if (knownBytes === 0) meter.begin('copying', totalBytes);
      knownBytes = totalBytes;
      meter.reach(doneBytes);
    });
  }

  async function emptyScratch(name: string): Promise<string> {
    await close();
    mkdirSync(join(scratch, name), { recursive: true, mode: 0o700 });
    return join(scratch, name);
  }

  function localPath(handle: string): string {
    const path = join(dir, 'volumes', handle);
    if (!existsSync(path)) throw new Error(`the volume's data is missing: there is no directory ${path}`);
    return realpathSync(path);
  }

  const scratchReserve = (): number => reserveBytes(scratch, floorBytes(scratch, thresholds));
  const roomBytes = (): number => freeBytes(scratch) - scratchReserve();

  /** Watches the repository's disk, if that is also the disk of the node's pods or volumes. */
  function saving<T>(
    { location }: Repository,
    outer: AbortSignal,
    save: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const path = location.replace(/^local:/, '');
    const deviceOf = (each: string): number | undefined => statSync(each, { throwIfNoEntry: false })?.dev;
    const device = isAbsolute(path) ? deviceOf(path) : undefined;
    if (device === undefined || ![dir, join(dir, 'volumes')].map(deviceOf).includes(device)) return save(outer);
    const subject = `the repository ${path}, which shares the node's disk,`;
    return withRoom({ subject, path, neededBytes: 0, floorBytes: floorBytes(path, thresholds), signal: outer }, save);
  }

  const save = (repository: Repository, source: Source, tags: string, outer: AbortSignal): Promise<Snapshot> =>
    saving(repository, outer, (bounded) =>
      saveSnapshot(repository, source, tags, bounded, (bytes) => meter.begin('uploading', bytes)),
    );

  /** Goes on with the snapshot that a precopy has begun, if there is one. */
  async function localSnapshot(handle: string): Promise<LocalSnapshot> {
    const from = localPath(handle);
    if (local?.from === from) return local;
    const to = join(await emptyScratch(handle), 'data');
    local = createLocalSnapshot({ from, to, floorBytes: scratchReserve(), thresholds, meter, signal });
    return local;
  }

  /** Returns false if a snapshot has no room for its copy. */
  async function precopy({ handle, path, repository }: PrecopyCall): Promise<boolean> {
    if (repository) checkedId = await openRepository(repository, signal);
    if (path !== undefined) {
      await move.precopy(localPath(handle), path);
      return true;
    }
    const snapshot = await localSnapshot(handle);
    await snapshot.prepare();
    return snapshot.hasRoom();
  }

  /** Returns whether the full copy has room. */
  async function stage({ repository, source: { kind, handle } }: StageCall): Promise<boolean> {
    if (repository !== null) checkedId ??= await openRepository(repository, signal);
    if (kind === 'replicated') {
      const image = await imageFor(handle);
      staged = { image };
      return image.isAllocated;
    }
    const snapshot = await localSnapshot(handle);
    staged = { local: await snapshot.prepare() };
    return snapshot.hasRoom();
  }

  /** Goes on with the image that `stage` has allocated, unless the volume has grown since. */
  async function imageFor(handle: string): Promise<Image> {
    const neededBytes = statSync(requireStore(volumePaths(dir, handle)).file).size;
    const known = staged !== null && 'image' in staged ? staged.image : null;
    staged = null;
    if (known?.isAllocated === true && known.handle === handle && known.room.neededBytes === neededBytes) return known;
    const root = await emptyScratch(handle);
    const room = { neededBytes, spareBytes: Math.max(0, Math.floor(roomBytes())) };
    return { handle, root, room, isAllocated: await allocate(`${root}.img`, neededBytes) };
  }

  async function capture(call: CaptureCall, pids: Pids, findPids: () => Promise<Pids>): Promise<Captured> {
    const { repository, source } = call;
    const repositoryId = repository === null ? '' : (checkedId ?? (await openRepository(repository, signal)));
    // A staged capture may be followed by one in turn.
    checkedId = call.isStaged === true ? repositoryId : null;
    const known = { repository, repositoryId, pausedMs: 0, consistency: 'point-in-time' } as const;
    if (source.kind === 'replicated') {
      const image = await imageFor(source.handle);
      if (call.isStaged === true && !image.isAllocated) throw new SnapshotInterrupted('its copy has no room');
      if (repository === null && !image.isAllocated) throw noRoomToKeep(image.room);
      await snapshotCopy(image, source.isLasting === true);
      return {
        ...known,
        room: image.room,
        source: { directory: join(image.root, 'data'), image: `${image.root}.img` },
      };
    }
    if (source.pauseMsMax === 0) {
      const directory = source.foreign === undefined ? localPath(source.handle) : foreignPath(source.foreign);
      return { ...known, consistency: 'file-by-file', source: { directory, isLive: true } };
    }
    if (call.isStaged === true) return { ...known, ...(await fixStaged()) };
    return { ...known, ...(await captureLocal(call, source, pids, findPids)) };
  }

  /** Whatever fails here, a capture in turn may still succeed, or else gives the reason. */
  async function fixStaged(): Promise<Pick<Captured, 'room' | 'source'>> {
    if (local === null || staged === null || !('local' in staged)) throw new Error('no snapshot has been staged');
    await local.fix(signal).catch((error: unknown) => {
      throw new SnapshotInterrupted(messageOf(error));
    });
    return { room: staged.local, source: { directory: local.to } };
  }

  async function captureLocal(
    { repository, tags = [] }: CaptureCall,
    source: { readonly handle: string; readonly pauseMsMax: number },
    pids: Pids,
    findPids: () => Promise<Pids>,
  ): Promise<Pick<Captured, 'room' | 'pausedMs' | 'source'>> {
    requireVisible(pids);
    const { from, to, prepare, hasRoom, fix, seal } = await localSnapshot(source.handle);
    local = null;
    let room = await prepare();
    if (hasRoom()) {
      try {
        const pausedMs = await paused(findPids, source.pauseMsMax, fix);
        await seal();
        return { room, pausedMs, source: { directory: to } };
      } catch (error) {
        if (!(error instanceof NoRoom)) throw error;
        room = await prepare();
      }
    }

    if (repository === null) throw noRoomToKeep(room);
    // There is no room for a copy. Most data is sent while the pods run, and only what has changed while they pause.
    const stamp = `${to}.began`;
    await runChecked(script('touch "$1"; sync -f "$2"', stamp, from), { signal });
    const firstTags = ['shoal-first-pass', ...tags.slice(1)].join();
    const first =
      pids.length === 0 ? null : await save(repository, { directory: from, isLive: true }, firstTags, signal);
    let sent: Snapshot | null = null;
    const pausedMs = await paused(findPids, source.pauseMsMax, async (bounded) => {
      await runChecked(script(markChangedScript, from, stamp), { signal: bounded });
      const snapshot = await save(
        repository,
        { directory: from, parent: stored(first).snapshot?.id },
        tags.join(),
        bounded,
      );
      sent = withDiskBytes(snapshot, room.neededBytes);
    });
    return { room, pausedMs, source: { sent } };
  }

  /** A full copy is preferred, because its upload outlasts new epochs and slows no write. */
  async function snapshotCopy({ handle, root, room, isAllocated }: Image, isLasting: boolean): Promise<void> {
    const paths = volumePaths(dir, handle);
    const image = `${root}.img`;
    if (!isAllocated) {
      const reserve = scratchReserve();
      live = await takeLiveSnapshot(paths, root, room.neededBytes, () => freeBytes(scratch) > reserve, isLasting);
    } else if (isLasting) {
      const marker = root + copyingSuffix;
      writeFileSync(marker, '');
      copying = { snapshot: await startSnapshot(paths, image, signal), marker };
    } else {
      await copyStore(await startSnapshot(paths, image, signal, false));
    }
  }

  /**
   * Preallocates the file, or returns false if space is short. Checks again afterwards, since another session may be
   * allocating too.
   */
  async function allocate(file: string, bytes: number): Promise<boolean> {
    if (bytes > roomBytes()) return false;
    const reserve = scratchReserve();
    try {
      await preallocate(file, bytes, floorBytes(scratch, thresholds), signal);
      if (freeBytes(scratch) >= reserve) return true;
    } catch (error) {
      if (!/no space left/i.test(messageOf(error))) throw error;
    }
    rmSync(file, { force: true });
    return false;
  }

  /** Returns how long the pods were paused. */
  function paused(
    findPids: () => Promise<Pids>,
    pauseMsMax: number,
    work: (bounded: AbortSignal) => Promise<unknown>,
  ): Promise<number> {
    // Suggest --max-pause only in the main session. The others take restore points for `shoal deploy`, which has no
    // such flag.
    const advice = id === mainSession ? `; raise --max-pause, or ${unpausedAdvice}` : '';
    const overdue = `its files were not copied within ${pauseMsMax / 1000}s, so its pods were resumed${advice}`;
    return podPause.during({ findPids, pauseMsMax, overdue }, work);
  }

  function pause({ pauseMsMax }: PauseCall, pids: Pids): Promise<void> {
    requireVisible(pids);
    const overdue = `the pause reached its limit of ${pauseMsMax / 1000}s`;
    return podPause.begin({ findPids: () => Promise.resolve(pids), pauseMsMax, overdue });
  }

  async function upload({ claim, tags = [], keepAs }: UploadCall): Promise<Saved> {
    if (captured === null || copying !== null) throw new Error('there is no snapshot to upload');
    const { repository, source, ...saved } = captured;
    if ('sent' in source) return { ...saved, ...stored(source.sent) };
    if (repository === null) {
      if (keepAs === undefined) throw new Error('the snapshot has neither a repository nor a handle');
      const kept = await keepCopy(source, join(dir, 'volumes', keepAs), signal);
      return { ...saved, snapshot: { id: keptSnapshotId, ...kept } };
    }
    const bounded = AbortSignal.any([signal, ...(live ? [live.lost] : [])]);
    try {
      const snapshot = await save(repository, source, [claim, ...tags].join(), bounded);
      if (source.image === undefined)
        return { ...saved, ...stored(withDiskBytes(snapshot, await diskBytesOf(source.directory, signal))) };
      // Files that damage has cut off are missing from the snapshot without any error. A drill reports that.
      const damage = await damageOf(source.image).catch(() => null);
      return {
        ...saved,
        ...stored({ ...snapshot, layout: await layoutOf(source.image), ...(damage !== null && { damage }) }),
      };
    } finally {
      await live?.confirm();
    }
  }

  async function restore(call: RestoreCall): Promise<void> {
    const { repository, snapshot, target } = call;
    if (repository !== null) await findRepository(repository, signal);
    meter.begin(repository === null ? 'copying' : 'downloading', snapshot.bytes);
    if ('handle' in target) {
      // A snapshot of an earlier release doesn't say how sparse it is, so it gets one try.
      const { diskBytes = call.lackedRoom === true ? Infinity : 0 } = snapshot;
      return restoreOnNodeDisk(call, localPath(target.handle), Math.min(diskBytes, snapshot.bytes));
    }
    // A replicated volume's room is allocated when it is created.
    try {
      await fill(call, target.path, signal);
    } catch (error) {
      if (repository === null || !/no space left/i.test(messageOf(error))) throw error;
      // Restic fills the holes of sparse files: all before 0.15, and small ones since. cp makes them again.
      const staged = join(await emptyScratch('restored'), 'data');
      mkdirSync(staged);
      await restoreOnNodeDisk(call, staged, snapshot.bytes).catch((cause: unknown) => {
        if (!(cause instanceof NoRoom)) throw cause;
        throw new NoRoom(`${cause.message}; if it has sparse files, install restic 0.15 or newer`);
      });
      await runChecked(script(replaceScript, staged, target.path, 'always'), { signal });
    }
  }

  async function fill({ repository, snapshot }: RestoreCall, path: string, bounded: AbortSignal): Promise<void> {
    if (repository !== null) return restoreSnapshot(repository, snapshot, path, bounded);
    if (snapshot.copy === undefined) throw new Error('the snapshot is neither in a repository nor on this node');
    await restoreCopy(join(dir, 'volumes', snapshot.copy.handle), path, await emptyScratch('point'), bounded);
  }

  /** Leaves the directory empty if the disk has no room. */
  async function restoreOnNodeDisk(call: RestoreCall, path: string, neededBytes: number): Promise<void> {
    if (call.snapshot.id === emptySnapshotId) return fill(call, path, signal);
    const empty = (): Promise<string> => runChecked(['find', path, '-mindepth', '1', '-delete'], { signal });
    // An earlier attempt's files don't count against this one.
    await empty();
    try {
      const write = { subject: 'the restore', path, neededBytes, floorBytes: floorBytes(path, thresholds), signal };
      await withRoom(write, (bounded) => fill(call, path, bounded));
    } catch (error) {
      if (error instanceof NoRoom) await empty();
      throw error;
    }
  }

  async function useRepository(call: RepositoryCall): Promise<Saved> {
    const { repository } = call;
    const repositoryId = await openRepository(repository, signal);
    if (call.repairs === true) await dropLostPacks(repository, signal);
    if (call.call === 'check') await checkWritable(repository, signal);
    const snapshot =
      call.call === 'images'
        ? await saving(repository, signal, (bounded) => saveBlobs(repository, dir, call, bounded))
        : null;
    return { repositoryId, ...stored(snapshot), consistency: 'point-in-time', pausedMs: 0 };
  }

  async function run(request: SessionRequest, findPids = () => Promise.resolve(request.pids)): Promise<TaskReply> {
    const { call, pids } = request;
    thresholds = request.thresholds;
    if (call.call === 'capture') {
      captured = await capture(call, pids, findPids);
      const isLive = live !== null || captured.consistency === 'file-by-file';
      const isCopying = copying !== null || call.isStaged === true;
      return { ok: true, ...(isLive && { isLive }), ...(isCopying && { isCopying }) };
    }
    if (call.call === 'precopy') return roomReply(await precopy(call));
    if (call.call === 'stage') return roomReply(await stage(call));
    if (call.call === 'resume') return { ok: true, pausedMs: await podPause.end() };
    if (call.call === 'restore') await restore(call);
    else if (call.call === 'pause') await pause(call, pids);
    else if (call.call === 'finish-snapshot') await finishSnapshot();
    else if (call.call === 'copy') await move.complete(localPath(call.handle), call.path);
    else return { ok: true, saved: await (call.call === 'upload' ? upload(call) : useRepository(call)) };
    return { ok: true };
  }

  return { run, close };
}
