// Where a session keeps its snapshot: beside the volumes, where there is most room and a copy may be a reflink.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { mainSession } from '../../cluster/ports/volume-tasks.ts';
import { spaceAtSync } from '../host/reserve-size.ts';

export const scratchOf = (dir: string, session: number): string =>
  join(dir, 'volumes', `shoal-snapshot${sessionSuffix(session)}`);

export const sessionSuffix = (session: number): string => (session === mainSession ? '' : `-${session}`);

export function sessionsWithScratch(dir: string): number[] {
  const volumes = join(dir, 'volumes');
  if (!existsSync(volumes)) return [];
  return readdirSync(volumes).flatMap((name) => {
    const match = /^shoal-snapshot(?:-(\d+))?$/.exec(name);
    return match === null ? [] : Number(match[1] ?? mainSession);
  });
}

/** A snapshot leaves this share of the disk free, or on a fuller disk half of what is left. */
const freeShareMin = 0.1;

/** The bytes that a snapshot must leave free, as of now. Only on a disk that is already below `floorBytes` is it less. */
export function reserveBytes(path: string, floorBytes: number): number {
  const { bavail, bsize, blocks } = spaceAtSync(path);
  const share = Math.min(blocks * freeShareMin, bavail / 2) * bsize;
  return bavail * bsize > floorBytes ? Math.max(share, floorBytes) : share;
}
