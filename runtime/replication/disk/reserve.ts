// Keeps room for the log on a disk that pods can fill.
//
// `reserve-N` files have the size of a segment. On a full disk, a new segment or snapshot takes one over by a rename,
// and returns it the same way. Their blocks are never freed in between, or whatever filled the disk would take them.
// `slack-N` files are small, and are given up for the peer's other files (host/room.ts).

import { randomInt } from 'node:crypto';
import { readdir, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { limits } from '../../../cluster/limits.ts';
import { runTool } from '../../host/command.ts';
import { defaultThresholds } from '../../host/pressure.ts';

const tmpfsMagic = 0x0102_1994;

type Kind = 'reserve' | 'slack';

const filesOf = async (folder: string, kind: Kind): Promise<string[]> =>
  (await readdir(folder)).filter((name) => new RegExp(`^${kind}-\\d+$`).test(name)).map((name) => join(folder, name));
const newPath = (folder: string, kind: Kind): string => join(folder, `${kind}-${randomInt(2 ** 40)}`);

/** Sets space aside now, and again whenever some has been used and the disk has room. Returns the function that stops it. */
export function keepReserve(folder: string): () => Promise<void> {
  let filling: Promise<void> | null = null,
    stopped = false;
  function refill(): void {
    // A reserve that can't be made now is tried again later.
    filling ??= fill(folder, () => stopped)
      .catch(() => undefined)
      .finally(() => {
        filling = null;
      });
  }
  const timer = setInterval(refill, limits.reserveRefillMs).unref();
  refill();
  return async () => {
    stopped = true;
    clearInterval(timer);
    await filling;
  };
}

async function fill(folder: string, isStopped: () => boolean): Promise<void> {
  const draft = join(folder, 'reserve.tmp');
  const wanted = [
    ['slack', limits.slackFiles, limits.slackBytes],
    ['reserve', limits.reserveFiles, limits.segmentBytes],
  ] as const;
  for (const [kind, count, bytes] of wanted) {
    for (let have = (await filesOf(folder, kind)).length; have < count && !isStopped(); have += 1) {
      const { bavail, blocks, bsize, type } = await statfs(folder),
        { percent = 0, amount = 0 } = defaultThresholds['imagefs.available'];
      // On a large tmpfs, as in tests, the reserve would cost memory for a limit that is never reached.
      if (kind === 'reserve' && type === tmpfsMagic && blocks * bsize > amount) return;
      // The reserve must not itself cause disk pressure.
      if (bavail * bsize - bytes < Math.min(amount, (blocks * bsize * percent) / 100) + limits.segmentBytes) return;
      try {
        if (!(await runTool('fallocate', ['--length', String(bytes), draft])).ok)
          await writeFile(draft, Buffer.alloc(bytes));
        await rename(draft, newPath(folder, kind));
      } finally {
        await rm(draft, { force: true });
      }
    }
  }
}

export async function isTight(folder: string): Promise<boolean> {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize < 2 * limits.segmentBytes;
}

/** Moves a file of the reserve to `path`. False if none is left. */
export async function takeReserve(folder: string, path: string): Promise<boolean> {
  for (const file of await filesOf(folder, 'reserve')) {
    // A snapshot and a segment may ask at the same time. A power cut may have left a file short.
    const stats = await stat(file).catch(() => null);
    if (
      stats?.size === limits.segmentBytes &&
      (await rename(file, path).then(
        () => true,
        () => false,
      ))
    )
      return true;
  }
  return false;
}

/** Deletes a segment or snapshot, or returns it to the reserve while the disk is tight. */
export async function retire(folder: string, path: string): Promise<void> {
  const isNeeded =
    (await isTight(folder)) &&
    (await stat(path)).size === limits.segmentBytes &&
    (await filesOf(folder, 'reserve')).length < limits.reserveFiles;
  await (isNeeded ? rename(path, newPath(folder, 'reserve')) : rm(path));
}
