// Carries requests to simulated stores. A request waits while its store is out of reach, as on a TCP connection.

import type { StorageReply, StoreTarget } from '../../../../cluster/ports/replicated-storage.ts';
import type { Random } from '../../../../cluster/random.ts';
import type { CopyFile, Store } from './store.ts';

/** What requests need of a node's engine. */
export interface StorageHost {
  readonly name: string;
  readonly stores: Map<string, Store>;
  hostIP(): string;
  /** How long it takes to read the whole of a copy at full speed. */
  hashMs: number;
  /** Whether its disk has room for the blocks that a vote saves. */
  hasRoomToSave(): boolean;
  /** The faults in force, by how many there are of each. */
  readonly faults: Record<'bad-disk' | 'slow-disk' | 'paused' | 'isolated', number>;
}

export interface StorageFabric {
  readonly random: Random;
  nowMs(): number;
  later(ms: number, work: () => void): void;
  host(name: string): StorageHost | undefined;
  /** Whether packets pass both ways. */
  passes(from: string, to: string): boolean;
  /** By volume: the damage to its file system, and whether `e2fsck -p` would mend it. */
  readonly damaged: Map<string, 'slightly' | 'badly'>;
  /** Hears of each block that a resync or a vote is about to overwrite. `isSaved`: its contents have been kept. */
  overwrites(volume: string, file: CopyFile, block: number, value: number, isSaved?: boolean): void;
}

export interface StoreRequest<T> {
  readonly from: StorageHost;
  readonly volume: string;
  readonly target: StoreTarget;
  readonly key: string;
  /** It waits for the disk, where others are served from a cache. */
  readonly isDurable?: boolean;
  /** Only a store that offers write-through answers it. */
  readonly writeThrough?: boolean;
  /** False once the sender has died or given up. */
  isWanted(): boolean;
  /** The store closes the connection instead of answering, so the sender tries again. */
  isDropped?(store: Store): boolean;
  /** Runs at the store. */
  perform(store: Store): T;
  done(result: T | 'error'): void;
}

const retryMs = 200;
const slowMs = 25_000;
/** For how long the kernel still sends what a dead process has written to a socket. */
const lingerMs = 20_000;

export function sendRequest<T>(fabric: StorageFabric, request: StoreRequest<T>): void {
  const { from, volume, target, key } = request;
  let wantedMs = fabric.nowMs();

  function arrive(): void {
    if (request.isWanted()) wantedMs = fabric.nowMs();
    else if (fabric.nowMs() - wantedMs > lingerMs) return;
    const host = fabric.host(target.node),
      store = host?.stores.get(volume);
    const isThere =
      store?.port === target.address.port && [store.host, host?.hostIP()].every((ip) => ip === target.address.host);
    const isServed =
      isThere &&
      store.export === target.export &&
      store.key === key &&
      (store.offersWriteThrough || request.writeThrough !== true);
    if (host === undefined || !isServed || !isReachable(fabric, from, host)) return fabric.later(retryMs, arrive);
    if (request.isDropped?.(store) === true) return fabric.later(retryMs, arrive);
    const result = host.faults['bad-disk'] > 0 ? 'error' : request.perform(store);
    const isSlow = (): boolean => request.isDurable === true && host.faults['slow-disk'] > 0;
    const doneAtMs = isSlow() ? fabric.nowMs() + slowMs : 0;
    const answer = (): void => {
      if (!request.isWanted()) return;
      if (isReachable(fabric, from, host) && !(isSlow() && fabric.nowMs() < doneAtMs)) request.done(result);
      else fabric.later(retryMs, answer);
    };
    fabric.later(latencyMs(fabric), answer);
  }

  fabric.later(latencyMs(fabric), arrive);
}

export interface TransferContext {
  readonly fabric: StorageFabric;
  readonly host: StorageHost;
  readonly volume: string;
  readonly reply: (reply: StorageReply) => void;
}

/** One request of a transfer, which fails if it gets an error or no answer. */
export function ask<T>(
  { fabric, host, volume, reply }: TransferContext,
  {
    target,
    key,
    isDurable = false,
  }: { readonly target: StoreTarget; readonly key: string; readonly isDurable?: boolean },
  timeoutMs: number,
  isAlive: () => boolean,
  perform: (store: Store) => T,
  next: (result: T) => void,
): void {
  const { node } = target;
  let isOpen = true;
  fabric.later(timeoutMs, () => {
    if (isOpen) reply({ ok: false, node, message: `no answer within ${timeoutMs} ms` });
    isOpen = false;
  });
  sendRequest(fabric, {
    from: host,
    volume,
    target,
    key,
    isDurable,
    perform,
    isWanted: () => isOpen && isAlive(),
    done(result) {
      isOpen = false;
      if (result === 'error') reply({ ok: false, node, message: 'input/output error' });
      else next(result);
    },
  });
}

export function isReachable(fabric: StorageFabric, from: StorageHost, to: StorageHost): boolean {
  if (to.faults.paused > 0) return false;
  return from === to || (from.faults.isolated + to.faults.isolated === 0 && fabric.passes(from.name, to.name));
}

/** Now and then a request is slow enough for a mark or a fence to overtake it. */
const latencyMs = ({ random }: StorageFabric): number =>
  random.chance(1, 10) ? random.between(20, 300) : random.between(1, 5);
