// Lets a peer write its small files on a full disk, by giving up space that it set aside (replication/disk/reserve.ts).

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

export const isDiskFull = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '');

/** Repeats `write` while the disk of the data directory `dir` is full and there is space to give up. */
export function withRoom<T>(dir: string, write: () => T): T {
  for (;;) {
    try {
      return write();
    } catch (error) {
      giveUpSpace(dir, error);
    }
  }
}

export async function withRoomAsync<T>(dir: string, write: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      giveUpSpace(dir, error);
    }
  }
}

/** The small `slack` files go before the log's own reserve. Rethrows `error` if that can't help. */
function giveUpSpace(dir: string, error: unknown): void {
  const folder = join(dir, 'log');
  const names = isDiskFull(error) && existsSync(folder) ? readdirSync(folder) : [];
  const name = names
    .filter((each) => /^(slack|reserve)-\d+$/.test(each))
    .sort()
    .at(-1);
  if (name === undefined) throw error;
  rmSync(join(folder, name), { force: true });
}
