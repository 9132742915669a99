// Puts the parts of one node's image store together. It is loaded when the node first has an image to handle.

import type { Readable } from 'node:stream';
import { blobsOf } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { Build, StoredImage } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { ImageTransfer } from '../../../../cluster/protocol/image-store.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { Blobs } from './blobs.ts';
import type { BlobOptions } from './blobs.ts';
import { borrow, findOffers } from './borrow.ts';
import type { NodeOffer, Wanted } from './borrow.ts';
import { createFetcher } from './fetch.ts';
import { nodeClient } from './nodes.ts';
import type { NodeIdentity } from './nodes.ts';
import { createServer } from './serve.ts';
import type { ServeOptions, TransferClient } from './serve.ts';
import { blobsAbove, writeArchive } from './write-archive.ts';

export interface StoreOptions extends BlobOptions, Pick<ServeOptions, 'node' | 'lender'> {
  readonly architecture: string;
  state(): State;
  identity(): NodeIdentity | Promise<NodeIdentity>;
}

/** Gives the engine an archive. `archive` takes the name that the image is to have there. */
export type Load<T> = (build: Build, archive: (name: string) => Readable) => Promise<T>;

export interface Store {
  serve(transfer: ImageTransfer, client: TransferClient): Promise<void>;
  sweep(keep: readonly string[]): Promise<string[]>;
  copy(image: StoredImage, signal: AbortSignal): Promise<void>;
  /** A node without a copy has the blobs only until `load` is done. The lowest `reused` layers are left out. */
  fetch<T>(image: StoredImage, build: Build, signal: AbortSignal, load: Load<T>, reused?: number): Promise<T>;
  offers(wanted: Wanted): Promise<NodeOffer[]>;
  borrow<T>(wanted: Wanted, offer: NodeOffer, load: Load<T>): Promise<T>;
}

export function openStore(options: StoreOptions): Store {
  const blobs = new Blobs(options),
    parts = { ...options, blobs, ask: nodeClient(options.state, options.identity) };
  const fetchBuilds = createFetcher(parts);
  return {
    serve: createServer(parts),
    sweep: (keep) => blobs.sweep(new Set(keep)),
    copy: (image, signal) => blobs.holding(blobsOf(image.builds), () => fetchBuilds(image, image.builds, signal)),
    fetch: (image, build, signal, load, reused = 0) =>
      blobs.holding(blobsOf([build]), async () => {
        await fetchBuilds(image, [build], signal, blobsAbove(build, reused));
        return load(build, (name) => writeArchive(name, build, (blob) => blobs.read(blob), reused));
      }),
    offers: (wanted) => findOffers(parts, wanted),
    borrow: (wanted, offer, load) =>
      borrow(parts, wanted, offer, (build, read) => load(build, (name) => writeArchive(name, build, read))),
  };
}
