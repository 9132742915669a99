// This node's layers and configurations, one file each, compressed with zstd.
//
// A file gets its name only once its contents are verified and synced, and is deleted if a later read finds it damaged.

import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { imageStoreLimits } from '../../../../cluster/limits/image-store.ts';
import { blobId } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { ImageBlob } from '../../../../cluster/objects/records/images/stored-images.ts';
import { mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import { isDiskFull } from '../../../host/room.ts';
import { syncDirectory } from '../../../replication/disk/files.ts';
import { createStartQueue } from '../../shared/start-queue.ts';
import { DamagedData, drain, expanded, isDamage, verified } from './streams.ts';
import type { Chunks } from './streams.ts';
import { draftName, openScratch, readRange } from './tar-file.ts';
import { spaceAt } from '../../../host/reserve-size.ts';

export interface BlobOptions {
  readonly dir: string;
  /** The free space below which this node evicts pods. The store never takes the disk there. */
  reservedBytes(capacity: number): number;
  /** A blob arrived, was released or was found damaged. */
  changed(): void;
  warn(line: string): void;
}

export class DiskFull extends Error {}

const blobFile = /^([0-9a-f]{64})-(\d+)\.zst$/,
  draftFile = /^[0-9a-f-]{36}\.tmp$/;
/** Data is synced, and free space checked, in steps of this size. One large sync would stall the log on the same disk. */
const stepBytes = 8 * 2 ** 20;
/** A sweep reads one blob that hasn't been verified for a week. Serving a blob has it verified sooner. */
const scrubMs = 7 * 86_400_000,
  recheckMs = 60_000;
/** Several times the blobs of the largest image. */
const receiptsMax = 10_000;

export class Blobs {
  readonly #options: BlobOptions;
  /** Until when an uploaded blob is kept although no image needs it. */
  readonly #leases = new Map<string, number>();
  /** `NAMESPACE/ID` of the latest blobs that confined namespaces have uploaded. */
  readonly #receipts = new Set<string>();
  readonly #holds = new Set<ReadonlySet<string>>();
  readonly #drafts = new Set<string>();
  readonly #verifiedAtMs = new Map<string, number>();
  /** These leave the rest of the thread pool to the log. */
  readonly #syncs = createStartQueue(1, imageStoreLimits.silenceMsMax);
  readonly #checks = createStartQueue(1, imageStoreLimits.transferMsMax);
  #sweeping: Promise<unknown> = Promise.resolve();
  #isFirstSweep = true;

  constructor(options: BlobOptions) {
    this.#options = options;
  }

  async has(blob: ImageBlob): Promise<boolean> {
    await this.#sweeping;
    return stat(this.#pathOf(blob)).then(
      () => true,
      () => false,
    );
  }

  /** Keeps a blob for a push that hasn't recorded its image yet. */
  lease(blob: ImageBlob): void {
    this.#leases.set(blobId(blob), performance.now() + imageStoreLimits.uploadKeptMs);
  }

  noteSender(blob: ImageBlob, sender: string): void {
    this.#receipts.add(`${sender}/${blobId(blob)}`);
    const [oldest = ''] = this.#receipts;
    if (this.#receipts.size > receiptsMax) this.#receipts.delete(oldest);
  }

  wasSentBy(blob: ImageBlob, sender: string = ''): boolean {
    return this.#receipts.has(`${sender}/${blobId(blob)}`);
  }

  /** No sweep deletes these blobs while `work` runs. */
  async holding<T>(blobs: readonly ImageBlob[], work: () => Promise<T>): Promise<T> {
    const hold = new Set(blobs.map(blobId));
    this.#holds.add(hold);
    try {
      return await work();
    } finally {
      this.#holds.delete(hold);
      this.#options.changed();
    }
  }

  /** `data` is compressed. */
  async write(blob: ImageBlob, data: Chunks): Promise<void> {
    const { dir } = this.#options,
      name = draftName(),
      draft = join(dir, name);
    this.#drafts.add(name);
    try {
      await this.#createDirectory();
      const file = await open(draft, 'wx', 0o600);
      try {
        // zstd adds under 1% to data that it can't compress.
        await drain(verified(expanded(this.#saving(data, file, blob.size * 1.01 + 1024)), blob));
        await this.#syncs(() => file.sync());
      } finally {
        await file.close();
      }
      await this.#sweeping;
      await rename(draft, this.#pathOf(blob));
      await syncDirectory(dir);
      this.#verifiedAtMs.set(blobId(blob), Date.now());
    } catch (error) {
      await rm(draft, { force: true });
      throw isDiskFull(error) ? new DiskFull(`the disk of ${dir} is full`) : error;
    } finally {
      this.#drafts.delete(name);
    }
  }

  /** Puts a download into a file that vanishes when it is closed. */
  async spool(data: Chunks): Promise<FileHandle> {
    await this.#createDirectory();
    const file = await openScratch(this.#options.dir);
    try {
      await drain(this.#saving(data, file, Infinity));
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Uncompressed and verified. */
  async *read(blob: ImageBlob): AsyncGenerator<Buffer> {
    try {
      yield* verified(expanded(this.#readFile(blob)), blob);
      this.#verifiedAtMs.set(blobId(blob), Date.now());
    } catch (error) {
      if (isDamage(error) || (error as NodeJS.ErrnoException).code === 'EIO') {
        this.#options.warn(
          `${this.#pathOf(blob)} is damaged; deleting it, so that it is copied again from another node`,
        );
        await rm(this.#pathOf(blob), { force: true });
        this.#options.changed();
      }
      throw error;
    }
  }

  /** As it is stored. The receiver verifies it, and so does this node, in order to learn of damage. */
  readCompressed(blob: ImageBlob): Chunks {
    this.#checkIfOlder(blob, recheckMs);
    return this.#readFile(blob);
  }

  /** Returns the ids of the blobs that are left. */
  sweep(keep: ReadonlySet<string>): Promise<string[]> {
    const swept = this.#sweeping.then(() => this.#sweep(keep));
    this.#sweeping = swept.catch(() => undefined);
    return swept;
  }

  async #sweep(keep: ReadonlySet<string>): Promise<string[]> {
    const { dir } = this.#options,
      left: ImageBlob[] = [];
    const names = await readdir(dir).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? [] : Promise.reject(error),
    );
    for (const name of names) {
      const path = join(dir, name),
        [, hex, size] = blobFile.exec(name) ?? [];
      if (draftFile.test(name) && !this.#drafts.has(name)) await rm(path, { force: true });
      if (hex === undefined) continue;
      const blob = { digest: `sha256:${hex}`, size: Number(size) },
        id = blobId(blob);
      // Leases don't outlive the process, but an upload that a restart interrupted should.
      if (this.#isFirstSweep && !this.#leases.has(id)) {
        const ageMs = Math.max(0, Date.now() - (await stat(path)).mtimeMs);
        this.#leases.set(id, performance.now() - ageMs + imageStoreLimits.uploadKeptMs);
      }
      // Once an image has the blob, it goes when the image does.
      if (keep.has(id)) this.#leases.delete(id);
      const isNeeded =
        keep.has(id) ||
        (this.#leases.get(id) ?? 0) > performance.now() ||
        [...this.#holds].some((hold) => hold.has(id));
      if (isNeeded) left.push(blob);
      else await rm(path, { force: true });
    }
    this.#isFirstSweep = false;
    const ids = new Set(left.map(blobId));
    for (const [id, untilMs] of this.#leases) if (untilMs <= performance.now()) this.#leases.delete(id);
    for (const id of this.#verifiedAtMs.keys()) if (!ids.has(id)) this.#verifiedAtMs.delete(id);
    left.some((blob) => this.#checkIfOlder(blob, scrubMs));
    return [...ids];
  }

  #checkIfOlder(blob: ImageBlob, ageMs: number): boolean {
    if (Date.now() - (this.#verifiedAtMs.get(blobId(blob)) ?? 0) < ageMs) return false;
    this.#verifiedAtMs.set(blobId(blob), Date.now());
    this.#checks(() => drain(this.read(blob))).catch(() => undefined);
    return true;
  }

  async *#readFile(blob: ImageBlob): AsyncGenerator<Buffer> {
    const file = await open(this.#pathOf(blob));
    try {
      yield* readRange(file, 0, Infinity);
    } finally {
      await file.close();
    }
  }

  /** Passes each chunk on once it is written. */
  async *#saving(data: Chunks, file: FileHandle, bytesMax: number): AsyncGenerator<Buffer> {
    let written = 0,
      allowed = 0;
    for await (const chunk of data) {
      if (written + chunk.length > bytesMax) throw new DamagedData('the data is longer than its stated size');
      if (written + chunk.length > allowed) {
        if (written > 0) await this.#syncs(() => file.datasync());
        await this.#requireSpace(Math.min(stepBytes, bytesMax - written));
        allowed = written + stepBytes;
      }
      await file.writeFile(chunk);
      written += chunk.length;
      yield chunk;
    }
  }

  async #requireSpace(bytes: number): Promise<void> {
    const { dir, reservedBytes } = this.#options,
      { bavail, blocks, bsize } = await spaceAt(dir);
    const available = bavail * bsize,
      reserved = reservedBytes(blocks * bsize);
    if (available - bytes >= reserved) return;
    throw new DiskFull(
      `the disk of ${dir} is too full: ${mebibytes(available)} are free, and pods are evicted below ${mebibytes(reserved)}`,
    );
  }

  async #createDirectory(): Promise<void> {
    const { dir } = this.#options;
    if ((await mkdir(dir, { recursive: true, mode: 0o700 })) !== undefined) await syncDirectory(dirname(dir));
  }

  #pathOf(blob: ImageBlob): string {
    return join(this.#options.dir, `${blobId(blob)}.zst`);
  }
}
