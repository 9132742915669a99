// Reads containers' memory from their cgroups, and keeps their OOM scores current. It asks no engine, because an engine
// may hang just when the node is short of memory.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { Dirent } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { creditedOomScore } from '../../cluster/objects/values/cgroup-values.ts';
import type { OomRank, RunningContainer } from '../../cluster/ports/pressure.ts';

export interface ContainerMemory {
  /** Bytes by container ID. A container whose memory cgroup this peer can't see is left out. */
  read(running: readonly RunningContainer[]): Record<string, number>;
  /** Adjusts the OOM scores of the containers that `read` has found. */
  rank(running: readonly RunningContainer[], totalBytes: number): Promise<void>;
}

interface Group {
  readonly dir: string;
  score?: number;
  scoredAtMs?: number;
}

/** Scores are written again after this long, because a container's processes come and go. */
const rescoreMs = 60_000;
/** The most processes to score per container. Any others keep the OOM score that they inherited. */
const processesMax = 256;
/** How deep to search the cgroup tree. No engine puts containers deeper, even a rootless or nested one. */
const depthMax = 10;

export function createContainerMemory(root: string = '/'): ContainerMemory {
  /** Each container's cgroup by container ID, or null if the search didn't find it. */
  let groups = new Map<string, Group | null>();
  let isRanking = false;

  function locate(ids: readonly string[]): void {
    const unknown = ids.filter((id) => !groups.has(id));
    const found = findGroups(join(root, 'sys/fs/cgroup'), new Set(unknown));
    groups = new Map(ids.map((id) => [id, groups.get(id) ?? found.get(id) ?? null]));
  }

  async function rankOne({ id, rank }: RunningContainer, totalBytes: number): Promise<void> {
    const group = groups.get(id);
    if (!group || rank === undefined) return;
    const score = creditedOomScore(rank.oomScoreAdj, rank.creditBytes, totalBytes);
    const isUnchanged = score === (group.score ?? rank.oomScoreAdj);
    const isRecent = performance.now() - (group.scoredAtMs ?? 0) < rescoreMs;
    if (isUnchanged && (isRecent || score === rank.oomScoreAdj)) return;
    group.score = score;
    group.scoredAtMs = performance.now();
    const pids = textOf(join(group.dir, 'cgroup.procs')).match(/\d+/g) ?? [];
    for (const pid of pids.slice(0, processesMax)) {
      // The process may have ended, or belong to a user whose scores this peer can't change.
      await scoreProcess(join(root, 'proc', pid), id, rank, totalBytes).catch(() => undefined);
    }
  }

  return {
    read(running) {
      locate(running.map(({ id }) => id));
      const bytes: Record<string, number> = {};
      for (const [id, group] of groups) {
        if (group === null) continue;
        const held = heldBytesOf(countersIn(textOf(join(group.dir, 'memory.stat'))));
        // Report at least 1 byte. The kernel updates these counters in batches, so a tiny container can show 0.
        if (held !== undefined) bytes[id] = Math.max(1, held);
        // The container has ended, and the engine has yet to say so.
        else if (!existsSync(group.dir)) bytes[id] = 1;
      }
      return bytes;
    },
    async rank(running, totalBytes) {
      if (isRanking) return;
      isRanking = true;
      for (const container of running) await rankOne(container, totalBytes);
      isRanking = false;
    },
  };
}

const heldInV1 = ['total_rss', 'total_shmem'];
const heldInV2 = ['anon', 'shmem', 'kernel_stack', 'pagetables', 'sock', 'slab_unreclaimable'];
const heldLine = new RegExp(`^(${[...heldInV1, ...heldInV2].join('|')}) (\\d+)$`, 'gm');

/**
 * The unreclaimable bytes according to `memory.stat`. Includes shared memory, which the kernel lists as cache but can't
 * drop.
 */
export function heldBytesOf(stat: Readonly<Record<string, number>>): number | undefined {
  if (!('total_rss' in stat) && !('anon' in stat)) return undefined;
  const names = 'total_rss' in stat ? heldInV1 : heldInV2;
  return names.reduce((sum, name) => sum + (stat[name] ?? 0), 0);
}

function countersIn(text: string): Record<string, number> {
  return Object.fromEntries(text.matchAll(heldLine).map(([, name = '', value]) => [name, Number(value)]));
}

/** Searches the cgroup tree for the containers. Every engine names a container's cgroup after its ID. */
function findGroups(cgroups: string, ids: ReadonlySet<string>): Map<string, Group> {
  const found = new Map<string, Group>();
  if (ids.size === 0) return found;
  const isV2 = textOf(join(cgroups, 'cgroup.controllers')) !== '';
  let parents = [isV2 ? cgroups : join(cgroups, 'memory')];
  for (let depth = 0; depth < depthMax && found.size < ids.size; depth++) {
    const children = parents.flatMap(directoriesIn);
    parents = [];
    for (const entry of children) {
      const dir = join(entry.parentPath, entry.name);
      const id = entry.name.replace(/^(docker|libpod|cri-containerd)-|\.scope$/g, '');
      if (!ids.has(id)) parents.push(dir);
      else if (!found.has(id)) found.set(id, { dir });
    }
  }
  return found;
}

function directoriesIn(dir: string): Dirent[] {
  try {
    return readdirSync(dir, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  } catch {
    return [];
  }
}

/**
 * Sets a process's OOM score. The container's memory credit lowers the score, but is capped at the process's own
 * memory. The kernel ranks single processes, so without the cap it would kill pods that stay within their requests
 * before this process.
 */
async function scoreProcess(dir: string, id: string, rank: OomRank, totalBytes: number): Promise<void> {
  const status = await readFile(join(dir, 'status'), 'latin1');
  const sizes = status.matchAll(/^Rss(?:Anon|Shmem):\s*(\d+) kB$/gm);
  const ownBytes = sizes.reduce((sum, [, kibibytes]) => sum + Number(kibibytes) * 1024, 0);
  const score = creditedOomScore(rank.oomScoreAdj, Math.min(rank.creditBytes, ownBytes), totalBytes);
  // The PID may have been reused since the cgroup listed it.
  if (!textOf(join(dir, 'cgroup')).includes(id)) return;
  await writeFile(join(dir, 'oom_score_adj'), String(score), { flag: 'r+' });
}

/** Reads synchronously: these kernel files never block, and an async read takes four trips through the thread pool. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
