// Calls to restic. The repository and its secrets go through the environment, never on a command line.

import { withoutCredentials } from '../../../cluster/objects/volume-task.ts';
import type { Repository, Snapshot } from '../../../cluster/objects/volume-task.ts';
import { MissingProgram, runProgram, script } from './programs.ts';

function environmentOf({ location, password, environment }: Repository): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^RESTIC_(PASSWORD|REPOSITORY)/.test(name));
  return { ...Object.fromEntries(inherited), ...environment, RESTIC_REPOSITORY: location, RESTIC_PASSWORD: password };
}

async function run(
  repository: Repository,
  command: readonly string[],
  signal?: AbortSignal,
  tolerated?: number[],
): Promise<string> {
  try {
    return await runProgram(command, { env: environmentOf(repository), signal, ...(tolerated && { tolerated }) });
  } catch (error) {
    if (error instanceof MissingProgram && command[0] === 'restic')
      throw new Error('restic is not installed; install the package restic');
    throw new Error(withoutCredentials((error as Error).message));
  }
}

/** Returns the repository's id. It is created if there is none and no id is expected. */
export async function openRepository(repository: Repository, signal?: AbortSignal): Promise<string> {
  const readId = async (): Promise<string> =>
    (
      JSON.parse(await run(repository, ['restic', '--no-cache', '--no-lock', 'cat', 'config'], signal)) as {
        id: string;
      }
    ).id;
  const where = withoutCredentials(repository.location);
  const advice = where.startsWith('/') ? '; a path must lead to the same shared directory on every node' : '';
  const id = await readId().catch(async (error: Error) => {
    if (!error.message.includes('Is there a repository'))
      throw new Error(`can't open the repository ${where}: ${error.message}`);
    if (repository.id !== null) throw new Error(`can't find the repository ${where}${advice || `: ${error.message}`}`);
    await run(repository, ['restic', '--no-cache', 'init'], signal);
    return readId();
  });
  if (repository.id !== null && id !== repository.id)
    throw new Error(`${where} is another repository than the backup's${advice}`);
  return id;
}

export async function hasSnapshot(repository: Repository, id: string): Promise<boolean> {
  const found = await run(repository, ['restic', '--no-cache', '--no-lock', 'snapshots', '--json', id]);
  return (JSON.parse(found) as unknown[] | null)?.length === 1;
}

/**
 * The files of a snapshot are copies, whose inodes and change times say nothing, and a modification time can stay
 * the same through a write. So every file is read. Only new contents are sent.
 */
const saveScript = `cd "$1"; stat -c '%u %g %a' .
[ -z "$(find . -mindepth 1 -print -quit)" ] || exec restic --no-cache backup --json --quiet --force --host shoal --tag "$2" .`;

/**
 * Runs in a mount namespace of its own, so the mount ends with restic. The host's unmounts must reach that namespace,
 * or a long backup would keep other volumes' devices busy. Mounting replays the journal, as after a power cut.
 */
const mountScript = 'mount -t ext4 -o loop,nodev,nosuid,noexec "$3" "${1%/data}"; ';

export interface Source {
  readonly directory: string;
  /** A file system to mount first, whose `data` is the directory. */
  readonly image?: string;
  /** Files may vanish while they are read. */
  readonly isLive?: boolean;
}

/** Null if the directory is empty, which restic can't record. */
export async function saveSnapshot(
  repository: Repository,
  source: Source,
  claim: string,
  signal: AbortSignal,
): Promise<Snapshot | null> {
  const { directory, image } = source;
  const command =
    image === undefined
      ? script(saveScript, directory, claim)
      : ['unshare', '--mount', '--propagation', 'slave', ...script(mountScript + saveScript, directory, claim, image)];
  const [first = '', ...lines] = (await run(repository, command, signal, source.isLive === true ? [3] : []))
    .trim()
    .split('\n');
  if (lines.length === 0) return null;
  const [uid = '', gid = '', mode = ''] = first.split(' ');
  const summary = JSON.parse(lines.at(-1) ?? '') as { snapshot_id?: string; total_bytes_processed: number };
  if (summary.snapshot_id === undefined) throw new Error('restic reported no snapshot');
  const root = { uid: Number(uid), gid: Number(gid), mode: Number.parseInt(mode, 8) };
  return { id: summary.snapshot_id, bytes: summary.total_bytes_processed, root };
}

/** It stays in the directory that it entered, so a volume that is unmounted meanwhile is never replaced by the host's disk. */
const restoreScript = `cd "$1"; find . -mindepth 1 -delete
restic --no-cache --no-lock restore --quiet --verify --target /proc/self/cwd/. "$2"
[ "$(id -u)" != 0 ] || chown "$3" .; chmod "$4" .; sync -f .`;

export async function restoreSnapshot(
  repository: Repository,
  { id, root }: Snapshot,
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  // With five digits, chmod also clears the setgid bit of a directory.
  const mode = root.mode.toString(8).padStart(5, '0');
  await run(repository, script(restoreScript, directory, id, `${root.uid}:${root.gid}`, mode), signal);
}
