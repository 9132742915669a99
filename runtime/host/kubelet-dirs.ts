// Chooses the directories in which node software expects a kubelet's files: log collectors, CSI drivers, device plugins.
//
// A directory outside the data directory is used only if it is free or marked as this peer's, because a kubelet or
// another peer may share the host. The peer lists those that it has marked, so that it can give them back, and so that
// it still knows them after a log cleaner has emptied or deleted the mark.

import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isLinuxRoot } from './command.ts';
import { kubeletDirMarker, kubeletRootFolders } from './data-layout.ts';
import { writeOwnFile } from './ownership.ts';
import { messageOf } from '../../cluster/error-message.ts';

export interface KubeletDirSettings {
  readonly kubeletRootDir?: string | undefined;
  readonly podLogsDir?: string | undefined;
}

export interface LogDirs {
  /** Holds `NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log`. */
  readonly pods: string;
  /** Holds a link to each of those logs. */
  readonly containers: string;
  /** Brings back the two directories and their marks, if a log cleaner has removed them. */
  restore?(): void;
}

export type KubeletDirKind = 'root' | 'podLogs' | 'containerLogs';

export interface MarkedDir {
  readonly kind: KubeletDirKind;
  readonly path: string;
  /** Tells the directory from a later one at the same path. Earlier releases didn't record it. */
  readonly id?: string;
}

export interface KubeletDirOptions {
  /** The peer's directory. */
  readonly dir: string;
  readonly settings: KubeletDirSettings;
  readonly log: (line: string) => void;
  /** Replaces the host's standard paths; for tests. */
  readonly defaults?: Required<KubeletDirSettings> | null;
}

export const standardDirs = { kubeletRootDir: '/var/lib/kubelet', podLogsDir: '/var/log/pods' } as const;
export const markedDirsFile = 'runtime/kubelet-dirs.json';

/** The places inside the data directory. */
export const ownKubeletDirs = (dir: string): { readonly kubeletRootDir: string; readonly podLogsDir: string } => ({
  kubeletRootDir: resolve(dir, 'kubelet'),
  podLogsDir: resolve(dir, 'kubelet/logs/pods'),
});

const hostDefaults = (): typeof standardDirs | null =>
  isLinuxRoot() && !process.env['SHOAL_SHARED_HOST'] ? standardDirs : null;

/** `isShared` tells whether the container engine sees a directory. Throws if the one that was asked for can't be used. */
export async function openKubeletRoot(
  options: KubeletDirOptions,
  isShared: (path: string) => Promise<boolean> = async () => true,
): Promise<string> {
  const root = await choose(options, 'kubeletRootDir', (path) => [{ kind: 'root', path }], isShared);
  for (const name of kubeletRootFolders)
    mkdirSync(join(root, name), { recursive: true, mode: name === 'pods' ? 0o700 : 0o750 });
  return realpathSync(root);
}

export async function openLogDirs(options: KubeletDirOptions): Promise<LogDirs> {
  const linksOf = (path: string): string => join(dirname(path), 'containers');
  const neededFor = (path: string): MarkedDir[] => [
    { kind: 'podLogs', path },
    { kind: 'containerLogs', path: linksOf(path) },
  ];
  const { dir } = options,
    pods = await choose(options, 'podLogsDir', neededFor);
  function restore(): void {
    for (const each of neededFor(pods)) {
      if (pods !== ownKubeletDirs(dir).podLogsDir) {
        if (!ownerOf(each.path)) mark(dir, each);
      } else if (!existsSync(each.path)) {
        // On a frozen file system, mkdir would block the event loop even if the directory exists.
        mkdirSync(each.path, { recursive: true, mode: 0o750 });
      }
    }
  }
  restore();
  return { pods, containers: linksOf(pods), restore };
}

const wording = {
  kubeletRootDir: { flag: '--kubelet-root-dir', users: 'CSI drivers and device plugins' },
  podLogsDir: { flag: '--pod-logs-dir', users: 'log collectors' },
} as const;

async function choose(
  { dir, settings, log, defaults = hostDefaults() }: KubeletDirOptions,
  setting: keyof KubeletDirSettings,
  neededFor: (path: string) => MarkedDir[],
  isShared: (path: string) => Promise<boolean> = async () => true,
): Promise<string> {
  const own = ownKubeletDirs(dir)[setting],
    path = settings[setting] ?? defaults?.[setting] ?? own;
  if (path === own) return own;
  const { flag, users } = wording[setting];
  const problem =
    tryToMark(dir, neededFor(path)) ?? ((await isShared(path)) ? null : `the container engine can't see ${path}`);
  if (problem === null) return path;
  if (settings[setting] !== undefined) throw new Error(`${problem}; choose another ${flag}`);
  log(`${problem}, so this peer uses ${own}; point ${users} there, or choose a directory with ${flag}`);
  return own;
}

/** Marks all of them or none. Returns why it can't. */
function tryToMark(dir: string, needed: readonly MarkedDir[]): string | null {
  try {
    const obstacle = needed.map((each) => obstacleIn(dir, each)).find((each) => each !== null);
    if (obstacle !== undefined) return obstacle;
    for (const each of needed) mark(dir, each);
    return null;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return `${needed[0]?.path} can't be used (${messageOf(error)})`;
  }
}

function obstacleIn(dir: string, { kind, path }: MarkedDir): string | null {
  const owner = ownerOf(path);
  if (owner === realpathSync(dir) || markedDirs(dir).some((each) => each.path === path)) return null;
  if (owner !== null) return `${path} belongs to ${owner === '' ? 'another peer' : `the peer in ${owner}`}`;
  if (!existsSync(path)) return null;
  const [taken] = readdirSync(path).filter(
    (name) => name !== 'lost+found' && !(kind === 'root' && isLeftByPods(path, name)),
  );
  return taken === undefined ? null : `${path} is in use by another program (it holds ${taken})`;
}

/** A plugin's hostPath volumes create such folders, and the plugin puts its socket there, even without a kubelet. */
function isLeftByPods(root: string, name: string): boolean {
  if (!kubeletRootFolders.includes(name) && name !== 'pod-resources') return false;
  return readdirSync(join(root, name), { withFileTypes: true }).every((entry) =>
    entry.isDirectory()
      ? name === 'plugins' && entry.name !== 'kubernetes.io'
      : entry.isSocket() && entry.name !== 'kubelet.sock',
  );
}

/** The list comes first, so that a crash leaves no marker that `shoal reset` wouldn't find. */
function mark(dir: string, { kind, path }: MarkedDir): void {
  mkdirSync(dirname(path), { recursive: true });
  mkdirSync(path, { recursive: true, mode: 0o750 });
  const listed = markedDirs(dir),
    id = idOf(path),
    owner = ownerOf(path);
  if (!listed.some((each) => each.path === path && each.id === id))
    writeOwnFile(
      dir,
      markedDirsFile,
      JSON.stringify([...listed.filter((each) => each.path !== path), { kind, path, id }]),
    );
  if (owner) return;
  writeFileSync(join(path, kubeletDirMarker), `${realpathSync(dir)}\n`, {
    flag: owner === null ? 'wx' : 'w',
    flush: true,
  });
}

function idOf(path: string): string | null {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats === undefined ? null : `${stats.ino}-${stats.birthtimeNs}`;
}

function ownerOf(path: string): string | null {
  const marker = join(path, kubeletDirMarker);
  return existsSync(marker) ? readFileSync(marker, 'utf8').trimEnd() : null;
}

/** The directories outside `dir` that are still its peer's, including those of earlier settings. */
export function markedDirs(dir: string): MarkedDir[] {
  const file = join(dir, markedDirsFile),
    listed = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as MarkedDir[]) : [];
  return listed.filter(({ path, id }) => {
    const owner = ownerOf(path);
    return owner === null ? id === idOf(path) : owner === '' || owner === realpathSync(dir);
  });
}
