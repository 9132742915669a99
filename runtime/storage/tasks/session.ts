// What a session does for each call. Snapshots are kept beside the volumes, where there is most room and a copy may
// be a reflink. Their paths are the same each time, because restic groups snapshots by path.

import { existsSync, mkdirSync, realpathSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mebibytes } from '../../../cluster/objects/volume-files.ts';
import type { Repository, Saved } from '../../../cluster/objects/volume-task.ts';
import type {
  CaptureCall,
  RepositoryCall,
  RestoreCall,
  TaskReply,
  UploadCall,
} from '../../../cluster/ports/volume-tasks.ts';
import { volumePaths } from '../replicated/paths.ts';
import { requireStore } from '../replicated/store.ts';
import type { SessionRequest } from '../tasks.ts';
import { saveBlobs } from './image-blobs.ts';
import { whilePaused } from './pause.ts';
import { runChecked, script } from './programs.ts';
import { checkWritable, findRepository, openRepository, restoreSnapshot, saveSnapshot } from './restic.ts';
import type { Source } from './restic.ts';
import { snapshotStore } from './store-snapshot.ts';

export interface Session {
  run(request: SessionRequest): Promise<TaskReply>;
  close(): Promise<void>;
}

interface Captured extends Omit<Saved, 'snapshot'> {
  readonly repository: Repository;
  readonly source: Source;
}

/**
 * Copies the directory $1 into $2; $3 says when to leave holes. Only GNU's cp can be trusted with holes and extended
 * attributes. It comes first because it can also clone files.
 */
const copyScript = `if cp --version 2>&1 | grep -q 'GNU coreutils'; then cp -a --reflink=auto --sparse="$3" "$1/." "$2"
else
  { tar -C "$1" --format=posix --sparse --xattrs --numeric-owner --warning=no-file-ignored -cf - . || kill $$; } |
    tar -C "$2" --xattrs --xattrs-include='*' --numeric-owner --warning=no-timestamp -xpf -
fi`;

/** tar compares contents, sizes, owners, modes, times and links. It skips sockets. */
const replaceScript = `cd "$2"; find . -mindepth 1 -delete; set -- "$1" . "$3"; ${copyScript}; sync -f .
tar -C "$1" --numeric-owner --warning=no-file-ignored -cf - . | tar --numeric-owner -df -`;

/** A snapshot leaves this share of the disk free, which keeps the node above its eviction threshold. */
const freeShareMin = 0.1;

export function createSession(dir: string, signal: AbortSignal): Session {
  const scratch = join(dir, 'volumes', 'shoal-snapshot');
  let captured: Captured | null = null;

  async function close(): Promise<void> {
    if (existsSync(scratch)) await runChecked(['find', scratch, '-xdev', '-delete']);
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

  function requireRoom(bytes: number, advice = ''): void {
    const { bavail, bsize, blocks } = statfsSync(scratch);
    const roomBytes = Math.max(0, (bavail - Math.min(blocks * freeShareMin, bavail / 2)) * bsize);
    if (bytes > roomBytes)
      throw new Error(
        `the snapshot needs ${mebibytes(bytes)} in ${scratch}, which can spare ${mebibytes(roomBytes)}${advice}`,
      );
  }

  async function capture({ repository, source }: CaptureCall, pids: SessionRequest['pids']): Promise<Captured> {
    const known = { repository, repositoryId: await openRepository(repository, signal), pausedMs: 0 };
    if (source.kind === 'local' && source.pauseMsMax === 0) {
      return { ...known, consistency: 'file-by-file', source: { directory: localPath(source.handle), isLive: true } };
    }
    const root = await emptyScratch(source.handle),
      directory = join(root, 'data');
    if (source.kind === 'local') {
      const pausedMs = await copyPaused(localPath(source.handle), directory, pids, source.pauseMsMax);
      return { ...known, pausedMs, consistency: 'point-in-time', source: { directory } };
    }
    const paths = volumePaths(dir, source.handle),
      { size } = statSync(requireStore(paths).file),
      image = `${root}.img`;
    requireRoom(size);
    await runChecked(['fallocate', '--length', String(size), image], { signal });
    await snapshotStore(paths, image, signal);
    return { ...known, consistency: 'point-in-time', source: { directory, image } };
  }

  /** Returns how long the pods were paused. */
  async function copyPaused(
    from: string,
    to: string,
    pids: SessionRequest['pids'],
    pauseMsMax: number,
  ): Promise<number> {
    const advice = 'pass --max-pause 0s to read the files while the pods run';
    if (pids.some((each) => each.length === 0))
      throw new Error(`this peer can't see the processes of the claim's pods; try again, or ${advice}`);
    requireRoom(
      Number.parseInt(await runChecked(['du', '-sk', from], { signal, tolerated: [1] }), 10) * 1024,
      `; ${advice}`,
    );
    mkdirSync(to);
    const limit = pids.length === 0 ? null : AbortSignal.timeout(pauseMsMax),
      bounded = AbortSignal.any([signal, ...(limit ? [limit] : [])]);
    const startMs = performance.now();
    await whilePaused(pids.flat(), bounded, () =>
      runChecked(script(copyScript, from, to, 'auto'), { signal: bounded }),
    ).catch((error: Error) => {
      if (limit?.aborted !== true) throw error;
      throw new Error(
        `its files were not copied within ${pauseMsMax / 1000}s, so its pods were resumed; raise --max-pause, or ${advice}`,
      );
    });
    return pids.length === 0 ? 0 : Math.round(performance.now() - startMs);
  }

  async function upload({ claim, tags = [] }: UploadCall): Promise<Saved> {
    if (captured === null) throw new Error('there is no snapshot to upload');
    const { repository, source, ...saved } = captured;
    return { ...saved, snapshot: await saveSnapshot(repository, source, [claim, ...tags].join(), signal) };
  }

  async function restore({ repository, snapshot, target }: RestoreCall): Promise<void> {
    await findRepository(repository, signal);
    const directory = 'path' in target ? target.path : localPath(target.handle);
    try {
      await restoreSnapshot(repository, snapshot, directory, signal);
    } catch (error) {
      if (!('path' in target) || !/no space left/i.test((error as Error).message)) throw error;
      // Restic fills the holes of sparse files: all before 0.15, and small ones since. cp makes them again.
      const staged = join(await emptyScratch('restored'), 'data');
      mkdirSync(staged);
      requireRoom(snapshot.bytes, '; if it has sparse files, install restic 0.15 or newer');
      await restoreSnapshot(repository, snapshot, staged, signal);
      await runChecked(script(replaceScript, staged, directory, 'always'), { signal });
    }
  }

  async function useRepository(call: RepositoryCall): Promise<Saved> {
    const { repository } = call;
    const repositoryId = await openRepository(repository, signal);
    if (call.call === 'check') await checkWritable(repository, signal);
    const snapshot = call.call === 'images' ? await saveBlobs(repository, dir, call, signal) : null;
    return { repositoryId, snapshot, consistency: 'point-in-time', pausedMs: 0 };
  }

  async function run({ call, pids }: SessionRequest): Promise<TaskReply> {
    if (call.call === 'capture') captured = await capture(call, pids);
    else if (call.call === 'restore') await restore(call);
    else if (call.call === 'copy')
      await runChecked(script(replaceScript, localPath(call.handle), call.path, 'auto'), { signal });
    else return { ok: true, saved: await (call.call === 'upload' ? upload(call) : useRepository(call)) };
    return { ok: true };
  }

  return { run, close };
}
