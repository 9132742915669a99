// Calls to restic. The repository and its secrets go through the environment, never on a command line.

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import {
  emptySnapshotId,
  isPathRepository,
  withoutCredentials,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Repository, Snapshot } from '../../../cluster/objects/records/backups/volume-task.ts';
import { MissingProgram } from '../../host/run-program.ts';
import { mountImageScript } from '../loop-mount.ts';
import { runChecked, script } from './programs.ts';
import type { ProgramOptions } from './programs.ts';

export class NoRestic extends MissingProgram {}

/** Returns the repository's id. It is created if there is none and no id is expected. */
export async function openRepository(repository: Repository, signal?: AbortSignal): Promise<string> {
  if (repository.id !== null) return findRepository(repository, signal);
  // `init` goes first, because other commands wait for a bucket that doesn't exist. It never replaces a repository.
  const options = { signal, timeoutMs: volumeTaskLimits.openTimeoutMs };
  const refusal = await run(repository, restic('init'), options).then(
    () => null,
    (error: Error) => (error instanceof MissingProgram || error.message.includes('already') ? null : error.message),
  );
  return findRepository(repository, signal).catch((error: Error) => {
    if (refusal === null || error.message.includes('wrong password')) throw error;
    throw new Error(`can't open or create the repository ${withoutCredentials(repository.location)}: ${refusal}`);
  });
}

/** Returns the id of a repository that must exist. */
export async function findRepository(repository: Repository, signal?: AbortSignal): Promise<string> {
  const where = withoutCredentials(repository.location);
  const isShared = isPathRepository(repository) && repository.id !== null;
  const advice = isShared ? '; a path must lead to the same shared directory on every node' : '';
  if (isShared) {
    await readFile(join(repository.location, 'config')).catch(({ code }: NodeJS.ErrnoException) => {
      if (code === 'EACCES') throw new Error(`no permission to read the repository ${where}`);
      throw new Error(`can't find the repository ${where}${advice}`);
    });
  }
  const options = { signal, timeoutMs: volumeTaskLimits.openTimeoutMs };
  const config = await run(repository, restic('--no-lock', 'cat', 'config'), options).catch((error: Error) => {
    throw error instanceof MissingProgram ? error : new Error(`can't open the repository ${where}: ${error.message}`);
  });
  const { id } = JSON.parse(config) as { id: string };
  if (repository.id !== null && id !== repository.id)
    throw new Error(`${where} is another repository than the backup's${advice}`);
  return id;
}

/** Taking a lock is a write. */
export async function checkWritable(repository: Repository, signal: AbortSignal): Promise<void> {
  const options = { signal, timeoutMs: volumeTaskLimits.openTimeoutMs };
  await run(repository, restic('list', 'keys'), options).catch((error: Error) => {
    throw new Error(`can't write to the repository ${withoutCredentials(repository.location)}: ${error.message}`);
  });
}

export interface ListedSnapshot {
  readonly id: string;
  /** When its upload began. */
  readonly time?: string;
  readonly tags?: readonly string[];
}

/** Enough for 100,000 snapshots. */
const listingCharsMax = 64 << 20;
/** As many ids as fit on a command line. The next backup forgets the rest. */
const forgottenMax = 10_000;

export async function listSnapshots(repository: Repository, signal?: AbortSignal): Promise<readonly ListedSnapshot[]> {
  const options = { signal, outputCharsMax: listingCharsMax };
  const listing = await run(repository, restic('--no-lock', 'snapshots', '--json'), options);
  return (JSON.parse(listing) as ListedSnapshot[] | null) ?? [];
}

/** Removes the locks that restic finds stale. That of a prune whose node died would block every later backup. */
export async function unlockRepository(repository: Repository, signal: AbortSignal): Promise<void> {
  await findRepository(repository, signal);
  await run(repository, restic('unlock'), { signal });
}

/**
 * A backup sends only what the index doesn't list, so it would rest on packs that are gone or cut short. This has
 * restic forget those.
 */
export async function dropLostPacks(repository: Repository, signal?: AbortSignal): Promise<void> {
  const text = 'restic --no-lock check 2>&1 | grep -m1 -E "$1" || true';
  const found = await runWithCache(repository, script(text, 'pack .*(does not exist|unexpected file size)'), {
    signal,
  });
  if (found === '') return;
  await run(repository, restic('rebuild-index', '--quiet'), { signal }).catch((error: Error) => {
    throw new Error(`it has lost data (${found.trim()}), and its index can't be repaired: ${error.message}`);
  });
}

export const tellsOfDamagedPack = (failure: string): boolean => /ciphertext verification|decrypting blob/.test(failure);

/** Reads the whole repository. A backup would reuse the data of a damaged pack without reading it. */
export async function requireSoundPacks(repository: Repository, signal?: AbortSignal): Promise<void> {
  const check = script('restic --no-lock check --quiet --read-data 2>&1 || true');
  const output = await runWithCache(repository, check, { signal, outputCharsMax: listingCharsMax });
  const packs = new Set(output.match(/(?<=does not match, want )\w{8}|(?<=^pack )\w{8}(?=\w* contains \d+ errors)/gm));
  if (packs.size === 0) return;
  const files = [...packs].slice(0, 10).map((id) => `data/${id.slice(0, 2)}/${id}*`);
  throw new Error(`it may rest on damaged data. Move ${files.join(', ')} out of the repository, and back up again`);
}

/** Files, directories and links. */
export async function countFiles(repository: Repository, snapshot: string): Promise<number> {
  const stats = await run(repository, restic('--no-lock', 'stats', '--json', snapshot), {});
  return (JSON.parse(stats.trim().split('\n').at(-1) ?? '') as { total_file_count: number }).total_file_count;
}

/** Removes the snapshots and the data that only they have. It doesn't wait for a lock: the next backup prunes too. */
export async function forgetSnapshots(
  repository: Repository,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (ids.length === 0) return;
  await runWithCache(
    repository,
    ['restic', 'forget', '--quiet', '--prune', ...ids.slice(-forgottenMax)],
    { signal },
    0,
  );
}

export async function saveFile(
  repository: Repository,
  path: string,
  name: string,
  tags: string,
  signal: AbortSignal,
): Promise<void> {
  const text = 'exec restic --no-cache backup --quiet --host shoal --stdin --stdin-filename "$2" --tag "$3" <"$1"';
  await run(repository, script(text, path, name, tags), { signal });
}

export async function fetchFile(repository: Repository, snapshot: string, name: string, path: string): Promise<void> {
  await run(repository, script('exec restic --no-cache --no-lock dump "$1" "/$2" >"$3"', snapshot, name, path), {});
}

/**
 * The files of a snapshot are copies, whose inodes and change times say nothing, and a modification time can stay
 * the same through a write. So every file is read. Only new contents are sent.
 */
const saveScript = `cd "$1"; stat -c "%u %g %a $([ "$3" != --force ] || du -sb . 2>/dev/null | cut -f1)" .
[ -z "$(find . -mindepth 1 -print -quit)" ] || exec restic --no-cache backup --json --quiet "$3" --host shoal --tag "$2" .`;

/**
 * Runs in a mount namespace of its own, so the mount ends with restic. The host's unmounts must reach that namespace,
 * or a long backup would keep other volumes' devices busy. Mounting replays the journal, as after a power cut.
 * Once it is read-only, the image is clean for e2fsck.
 */
const mountScript =
  mountImageScript('"$4"', '"${1%/data}"', 'nodev,nosuid,noexec') + 'mount -o remount,ro "${1%/data}"; ';

export interface Source {
  readonly directory: string;
  /** A file system to mount first, whose `data` is the directory. */
  readonly image?: string;
  /** Files may vanish while they are read. */
  readonly isLive?: boolean;
  /** A snapshot of this very directory. Files whose inodes and change times are the same are not read again. */
  readonly parent?: string | undefined;
}

/** An empty directory gives `emptySnapshotId`. `tags` are separated by commas. `onSize` learns how much will be read. */
export async function saveSnapshot(
  repository: Repository,
  source: Source,
  tags: string,
  signal: AbortSignal,
  onSize?: (bytes: number) => void,
): Promise<Snapshot> {
  function onLine(line: string): void {
    const bytes = /^\d+ \d+ \d+ (\d+)$/.exec(line)?.[1];
    if (bytes !== undefined) onSize?.(Number(bytes));
  }
  const { directory, image, parent } = source;
  const args = [directory, tags, parent === undefined ? '--force' : `--parent=${parent}`];
  const command =
    image === undefined
      ? script(saveScript, ...args)
      : ['unshare', '--mount', '--propagation', 'slave', ...script(mountScript + saveScript, ...args, image)];
  const [first = '', ...lines] = (
    await run(repository, command, { signal, onLine, tolerated: source.isLive === true ? [3] : [] }).catch(
      explainUnread,
    )
  )
    .trim()
    .split('\n');
  const [uid = '', gid = '', mode = ''] = first.split(' ');
  const root = { uid: Number(uid), gid: Number(gid), mode: Number.parseInt(mode, 8) };
  if (lines.length === 0) return { id: emptySnapshotId, bytes: 0, root };
  const summary = JSON.parse(lines.at(-1) ?? '') as { snapshot_id?: string; total_bytes_processed: number };
  if (summary.snapshot_id === undefined) throw new Error('restic reported no snapshot');
  return { id: summary.snapshot_id, bytes: summary.total_bytes_processed, root };
}

/** Restic reports each file that it can't read as a line of JSON. */
function explainUnread(error: Error): never {
  const items = new Set(error.message.match(/(?<="item":)"[^"]*"/g));
  if (items.size === 0) throw error;
  const cause = /"message":"([^"]*)"/.exec(error.message)?.[1] ?? 'the file system may be damaged; see `shoal volume`';
  throw new Error(`can't read ${[...items].join(', ')}: ${cause}`);
}

/**
 * It restores through its working directory, so a volume that is unmounted meanwhile is never replaced by the host's
 * disk. That is the target's parent, because restic 0.17 replaces a target that is a link, as /proc/self/cwd is.
 */
const restoreScript = `cd -P "$1"; find . -mindepth 1 -delete; name=\${PWD##*/}; cd -P ..
sparse=; ! restic restore --help | grep -q -e --sparse || sparse=--sparse
[ "$2" = ${emptySnapshotId} ] ||
  \${5:+nice ionice -c3} restic --no-cache --no-lock restore --quiet --verify $sparse \${5:+--limit-download=$5} --target "/proc/self/cwd/$name" "$2"
cd "./$name"; [ "$(id -u)" != 0 ] || chown "$3" .; chmod "$4" .; sync -f .`;

/** `directory` must not be a mount point. With `bytesPerSecond`, it also yields the processor and the disk to others. */
export async function restoreSnapshot(
  repository: Repository,
  { id, root }: Snapshot,
  directory: string,
  signal: AbortSignal,
  bytesPerSecond?: number,
): Promise<void> {
  const limit = bytesPerSecond === undefined ? '' : String(bytesPerSecond / 1024);
  // With five digits, chmod also clears the setgid bit of a directory.
  const mode = root.mode.toString(8).padStart(5, '0');
  await run(repository, script(restoreScript, directory, id, `${root.uid}:${root.gid}`, mode, limit), { signal });
}

const restic = (...args: readonly string[]): string[] => ['restic', '--no-cache', ...args];

/** Without a cache, restic fetches each directory of each snapshot with a request of its own. A fresh one hides no damage. */
async function runWithCache(...[repository, ...rest]: Parameters<typeof run>): Promise<string> {
  // /tmp may be in memory. Depending on its version, `check` takes either variable.
  const cache = await mkdtemp(join(process.env['TMPDIR'] || '/var/tmp', 'shoal-restic-')),
    environment = { ...repository.environment, RESTIC_CACHE_DIR: cache, TMPDIR: cache };
  return run({ ...repository, environment }, ...rest).finally(() => rm(cache, { recursive: true, force: true }));
}

/** Waits for a lock, since the clusters that share a repository back up and prune at the same times. */
async function run(
  repository: Repository,
  command: readonly string[],
  options: ProgramOptions,
  waitMs = options.timeoutMs ?? volumeTaskLimits.lockWaitMsMax,
): Promise<string> {
  const { lockRetryMs } = volumeTaskLimits;
  for (let leftMs = waitMs; ; leftMs -= lockRetryMs) {
    try {
      return await runChecked(command, { ...options, env: environmentOf(repository) });
    } catch (error) {
      if (error instanceof MissingProgram && command[0] === 'restic')
        throw new NoRestic('restic is not installed; install the package restic');
      const { message } = error as Error;
      if (leftMs <= 0 || !message.includes('is already locked')) throw new Error(withoutCredentials(message));
    }
    await sleep(lockRetryMs, undefined, { signal: options.signal });
  }
}

function environmentOf({ location, password, environment }: Repository): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^RESTIC_(PASSWORD|REPOSITORY)/.test(name));
  return { ...Object.fromEntries(inherited), ...environment, RESTIC_REPOSITORY: location, RESTIC_PASSWORD: password };
}
