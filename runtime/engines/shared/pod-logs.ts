// Containers' logs under the names that log collectors read:
//
//     pods/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log     the log, or a link to where its engine keeps it
//     containers/POD_NAMESPACE_CONTAINER-ID.log        a link to the former

import { lstatSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { containerLogLimits } from '../../../cluster/limits/container-logs.ts';
import type { ContainerFact, PodIdentity } from '../../../cluster/ports.ts';
import { containerLinksLayout, podLogsLayout } from '../../host/data-layout.ts';
import type { LogDirs } from '../../host/kubelet-dirs.ts';
import { ownedIn, removeIfEmpty } from '../../host/ownership.ts';
import { thawed } from '../../host/thawed.ts';
import { messageOf } from './errors.ts';

export type Run = Pick<ContainerFact, 'pod' | 'name' | 'attempt'>;

/** Links change in the background and in order, so that a frozen file system doesn't hold up the peer. */
export interface PodLogs {
  /** Creates the folder of a new container's log, for an engine that writes where it is told. Await `ready` first. */
  prepare(run: Run): string;
  /**
   * Makes the log at `path` visible to collectors. Repeating it restores deleted links. A failure is reported, and
   * doesn't stop the container.
   */
  publish(container: Run & { readonly id: string }, path: string): void;
  /** Removes the links to a container's log. */
  withdraw(id: string): void;
  /** Removes what is left of containers that went away unseen. Call with all that the engine has. */
  sweep(containers: readonly ContainerFact[]): void;
  /** Resolves when the file system accepts writes and earlier changes are done, so none of them can remove a new log. */
  ready(): Promise<void>;
}

const fileNameMax = 255;
/** Later lists of the containers make up for the changes that are dropped. */
const pendingMax = 10_000;

export function createPodLogs(dirs: LogDirs, warn: (line: string) => void): PodLogs {
  const published = new Map<string, readonly string[]>();
  /** Oldest first. A repeated call replaces the earlier one. */
  const pending = new Map<string, () => void>();
  let applied = Promise.resolve();
  let lastProblem = '';

  const pathOf = ({ pod, name, attempt }: Run): string => join(dirs.pods, podFolder(pod), name, `${attempt}.log`);

  function prepare(run: Run): string {
    mkdirSync(dirname(pathOf(run)), { recursive: true });
    return pathOf(run);
  }

  function attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      const problem = (error as NodeJS.ErrnoException).code ?? messageOf(error);
      if (problem !== lastProblem) warn(`can't update the links for log collectors: ${messageOf(error)}`);
      lastProblem = problem;
    }
  }

  function applyPending(): void {
    for (const change of pending.values()) attempt(change);
    pending.clear();
  }

  function defer(key: string, change: () => void): void {
    if (pending.size === 0) applied = thawed(dirs.pods, dirs.containers).then(applyPending);
    pending.delete(key);
    if (pending.size < pendingMax) pending.set(key, change);
  }

  function publish(container: Run & { readonly id: string }, path: string): void {
    if (path === '' || published.get(container.id)?.every(isThere)) return;
    dirs.restore?.();
    const log = prepare(container);
    const link = join(dirs.containers, linkName(container));
    if (log !== path) ensureLink(path, log);
    mkdirSync(dirs.containers, { recursive: true });
    ensureLink(log, link);
    published.set(container.id, [link, log]);
  }

  function withdraw(id: string): void {
    const [link, log] = published.get(id) ?? [];
    if (link !== undefined) rmSync(link, { force: true });
    if (log !== undefined) removeLog(log);
    published.delete(id);
  }

  function sweep(containers: readonly ContainerFact[], listedAtMs: number): void {
    dirs.restore?.();
    // After a long wait, even a container that is newer than the list would look like a stray.
    if (Date.now() - listedAtMs > containerLogLimits.strayAgeMs / 2) return;
    const ids = new Set(containers.map(({ id }) => id));
    const links = new Set(containers.map(linkName));
    const folders = new Set(containers.map(({ pod }) => podFolder(pod)));
    for (const [id, [link = '']] of published) if (!ids.has(id) && isOld(link)) withdraw(id);
    const strays = [
      ...ownedIn(dirs.containers, containerLinksLayout).filter((path) => !links.has(basename(path))),
      ...ownedIn(dirs.pods, podLogsLayout).filter((path) => !folders.has(basename(path))),
    ];
    for (const path of strays.filter(isOld)) rmSync(path, { recursive: true, force: true });
  }

  return {
    prepare,
    ready() {
      defer('ready', () => {});
      return applied;
    },
    publish: (container, path) => defer(`publish ${container.id}`, () => publish(container, path)),
    withdraw: (id) => defer(`withdraw ${id}`, () => withdraw(id)),
    sweep(containers) {
      const listedAtMs = Date.now();
      defer('sweep', () => sweep(containers, listedAtMs));
    },
  };
}

/** Removes a log that `prepare` has placed, its rotated part, and the folders that this empties. */
export function removeLog(path: string): void {
  for (const file of [path, `${path}.1`]) rmSync(file, { force: true });
  removeIfEmpty(dirname(path));
  removeIfEmpty(dirname(dirname(path)));
}

/** A name that is too long for a file loses the end of the pod's name, since the uid or ID keeps it unique. */
const fitted = (before: string, pod: string, after: string): string =>
  `${before}${pod.slice(0, Math.max(1, fileNameMax - before.length - after.length))}${after}`;

const podFolder = ({ namespace, name, uid }: PodIdentity): string =>
  fitted(`${namespace}_`, name, `_${encodeURIComponent(uid)}`);

const linkName = ({ pod, name, id }: Run & { readonly id: string }): string =>
  fitted('', pod.name, `_${pod.namespace}_${name}-${id}.log`);

function ensureLink(target: string, path: string): void {
  if (!isThere(path)) symlinkSync(target, path);
}

const isThere = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;

/** A list takes a while, and lacks the containers that were created meanwhile. */
const isOld = (path: string): boolean =>
  Math.abs(Date.now() - (lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0)) > containerLogLimits.strayAgeMs;
