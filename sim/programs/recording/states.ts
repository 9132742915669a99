// A crash state is a moment of a recording, and what the crash loses of the changes that are unsynced then.
// `Volume.cutPower` decides what such a loss leaves. It only gets chosen draws in place of random ones.

import type { Random } from '../../../cluster/random.ts';
import { drawsFor } from '../kernel/contents.ts';
import type { Fate } from '../kernel/contents.ts';
import type { LostChange } from '../kernel/disk-events.ts';
import type { Inode } from '../kernel/volume.ts';
import { isLayer } from './operations.ts';
import type { Operation } from './operations.ts';
import type { Volumes } from './volumes.ts';

/**
 * - `nothing`: a kill, which leaves the page cache alone. The others are power cuts.
 * - `everything`: all that is unsynced.
 * - `all data`: the names are stored, but no file's unsynced data.
 * - `data`, `end` and `sectors`: of one file alone, its unsynced data, the end of its last write, or its data but not
 *   its new size, which leaves zeros.
 */
export const losses = ['nothing', 'everything', 'all data', 'data', 'end', 'sectors'] as const;
export type LossKind = (typeof losses)[number];

/**
 * How the project comes back.
 *
 * - `failover`: as on Shoal, in new containers, each after those that it depends on.
 * - `docker`: in the same order, but the containers still have their own files, as after `docker kill`.
 * - `boot`: they have those, and Docker starts them all at once, as after a reboot.
 */
export const restarts = ['failover', 'docker', 'boot'] as const;
export type Restart = (typeof restarts)[number];

export interface CrashState {
  /** By default a failover. */
  readonly restart?: Restart | undefined;
  /** So many operations are done. */
  readonly count: number;
  readonly loses: LossKind;
  /** For a loss of one file. */
  readonly victim?: FileId | undefined;
}

export interface FileId {
  readonly volume: string;
  readonly inode: number;
}

const victimFates: Readonly<Partial<Record<LossKind, Fate>>> = { data: 'lost', end: 'torn', sectors: 'scattered' };

/** With these, the journal commits nothing that it needn't. */
const lowestDraws: Random = { u32: () => 0, below: () => 0, between: (low) => low, chance: (count) => count > 0 };

export const isOnDocker = ({ restart = 'failover' }: Pick<CrashState, 'restart'>): boolean => restart !== 'failover';

/** Whether the operation can matter after that restart. */
export const bearsOn = (state: Pick<CrashState, 'restart'>, { volume }: Operation): boolean =>
  isOnDocker(state) || !isLayer(volume);

/** Replays the operations up to the crash, and cuts all volumes at that instant. Returns what they have lost. */
export function crash(volumes: Volumes, operations: readonly Operation[], state: CrashState): LostChange[] {
  const { loses, victim } = state;
  volumes.replay(operations, withOwners(operations, state.count), isOnDocker(state));
  const lost: LostChange[][] = [];
  for (const [name, volume] of loses === 'nothing' ? [] : volumes.byName) {
    function drawsOf({ number }: Inode): Random {
      if (victim === undefined) return drawsFor('lost');
      const isVictim = victim.volume === name && victim.inode === number;
      return drawsFor((isVictim && victimFates[loses]) || 'kept');
    }
    if (loses !== 'everything') volume.storeNames();
    lost.push(volume.cutPower(lowestDraws, drawsOf));
  }
  volumes.sync();
  return lost.flat().sort((a, b) => a.change.atMs - b.change.atMs);
}

/** One system call creates a file and gives it its owner, but the kernel hears of these one after the other. */
function withOwners(operations: readonly Operation[], count: number): number {
  const last = operations[count - 1];
  if (last?.kind !== 'names') return count;
  let end = count;
  for (let next = operations[end]; next?.kind === 'inode' && next.inode === last.names[0]?.[2]; next = operations[end])
    end += 1;
  return end;
}
