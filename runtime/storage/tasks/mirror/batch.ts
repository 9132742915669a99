// Copies a batch of regular files out of a tree that may be changing.

import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { hasGnuCp, pack, runKeepingAttributes, unpack } from '../copy-scripts.ts';
import { runChecked } from '../programs.ts';
import { pathIn } from './listing.ts';
import type { ListedFile } from './listing.ts';
import { forAll, scriptOn, unchanged, withPinned } from './pinned.ts';
import type { PinnedFile } from './pinned.ts';

export interface CopyRoute {
  readonly from: string;
  readonly to: string;
  /** A directory for temporary files, on the file system of `to`. */
  readonly work: string;
  /** Compares each copy with its original, and syncs it. */
  readonly verifies: boolean;
}

/** tar exits with 1 if a file changes. */
const copyScript = `cd "$1"; to=$2; shift 2
if ${hasGnuCp}; then exec cp -L --preserve=all --reflink=auto -t "$to" "$@"; fi
{ ${pack} -h -b 512 -f - "$@" || [ $? = 1 ] || kill $$; } | ${unpack} -b 512 -C "$to" -f -`;
const compareScript = `cd "$1"; to=$2; shift 2
{ tar --sparse --numeric-owner -b 512 -chf - "$@" || kill $$; } | tar --numeric-owner -b 512 -C "$to" -df -`;
/**
 * tar reads a copy's holes, at 5 s for each GiB. qemu-img skips them, but takes only one file at a time. Its locks would
 * conflict with the application's. It gets the copy as its input, because a comma in a path would end the option.
 */
const compareSparseScript = `command -v qemu-img >/dev/null || { ${compareScript}; exit; }
cd "$1"; to=$2; shift 2
file=driver=raw,file.locking=off,file.filename
facts() { stat -L -c '%s %a %u %g %Y' "$1"; }
for name; do
  [ "$(facts "$name")" = "$(facts "$to/$name")" ] || { echo "a copy's size, mode, owner or time differs" >&2; exit 1; }
  qemu-img compare --image-opts "$file=$name" "$file=/proc/self/fd/0" <"$to/$name" >&2
done`;
/** With fewer holes, reading them is quicker than starting qemu-img. */
const sparseHoleBytesMin = 16 * 2 ** 20;

/** Returns the files that it has copied. It leaves out those that no longer have their listed version. */
export function copyBatch(
  { from, to, work, verifies }: CopyRoute,
  files: readonly ListedFile[],
  signal: AbortSignal,
): Promise<ListedFile[]> {
  const copyOf = ({ handle }: PinnedFile): string => join(work, String(handle.fd));

  /** Returns the files that were unchanged throughout. A failure counts only if no change can explain it. */
  async function runOn(text: string, given: readonly PinnedFile[]): Promise<readonly PinnedFile[]> {
    if (given.length === 0) return given;
    const command = scriptOn(text, work, given);
    const running = verifies ? runKeepingAttributes(command, signal) : runChecked(command, { signal });
    const [result] = await Promise.allSettled([running]);
    const left = await unchanged(given);
    const changed = given.filter((each) => !left.includes(each));
    await forAll(changed, (each) => rm(copyOf(each), { force: true }));
    if (result.status === 'fulfilled') return left;
    if (left.length === given.length) throw result.reason;
    return runOn(text, left);
  }

  async function compare(copied: readonly PinnedFile[]): Promise<readonly PinnedFile[]> {
    const sparse: PinnedFile[] = [];
    for (const each of copied) if (await isSparse(each)) sparse.push(each);
    const dense = copied.filter((each) => !sparse.includes(each));
    return [...(await runOn(compareScript, dense)), ...(await runOn(compareSparseScript, sparse))];
  }

  return withPinned(from, files, async (pinned) => {
    const copied = await runOn(copyScript, pinned);
    const good = verifies ? await compare(copied) : copied;
    await forAll(good, (each) => rename(copyOf(each), pathIn(to, each.file.path)));
    return good.map(({ file }) => file);
  });
}

async function isSparse({ file, handle }: PinnedFile): Promise<boolean> {
  if (file.bytes < sparseHoleBytesMin) return false;
  const { blocks } = await handle.stat();
  return file.bytes - blocks * 512 >= sparseHoleBytesMin;
}

/** A batch stays within the usual limit of 1,024 descriptors, and is compared while it is still cached. */
const batchFilesMax = 500;
const batchBytesMax = 128 * 2 ** 20;

export function* batchesOf(files: readonly ListedFile[]): Generator<ListedFile[]> {
  let batch: ListedFile[] = [];
  let bytes = 0;
  for (const file of files) {
    batch.push(file);
    bytes += file.bytes;
    if (batch.length < batchFilesMax && bytes < batchBytesMax) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}
