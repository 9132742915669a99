// Carries requests to simulated stores. A request waits while its store is out of reach, as on a TCP connection.

import type { StoreTarget } from '../../../cluster/ports/replicated-storage.ts';
import type { Random } from '../../../cluster/random.ts';
import type { Store } from './store.ts';

/** What requests need of a node's engine. */
export interface StorageHost {
  readonly name: string;
  readonly stores: Map<string, Store>;
  /** The faults in force, by how many there are of each. */
  readonly faults: Record<'bad-disk' | 'paused' | 'isolated', number>;
}

export interface StorageFabric {
  readonly random: Random;
  nowMs(): number;
  later(ms: number, work: () => void): void;
  host(name: string): StorageHost | undefined;
  /** Whether packets pass both ways. */
  passes(from: string, to: string): boolean;
}

export interface StoreRequest<T> {
  readonly from: StorageHost;
  readonly volume: string;
  readonly target: StoreTarget;
  readonly key: string;
  /** False once the sender has died or given up. */
  isWanted(): boolean;
  /** Runs at the store. */
  perform(store: Store): T;
  done(result: T | 'error'): void;
}

const retryMs = 200;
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
    const isServed = store?.port === target.address.port && store.export === target.export && store.key === key;
    if (host === undefined || !isServed || !isReachable(fabric, from, host)) return fabric.later(retryMs, arrive);
    const result = host.faults['bad-disk'] > 0 ? 'error' : request.perform(store);
    const answer = (): void => {
      if (!request.isWanted()) return;
      if (isReachable(fabric, from, host)) request.done(result);
      else fabric.later(retryMs, answer);
    };
    fabric.later(latencyMs(fabric), answer);
  }

  fabric.later(latencyMs(fabric), arrive);
}

function isReachable(fabric: StorageFabric, from: StorageHost, to: StorageHost): boolean {
  if (to.faults.paused > 0) return false;
  return from === to || (from.faults.isolated + to.faults.isolated === 0 && fabric.passes(from.name, to.name));
}

/** Now and then a request is slow enough for a mark or a fence to overtake it. */
const latencyMs = ({ random }: StorageFabric): number =>
  random.chance(1, 10) ? random.between(20, 300) : random.between(1, 5);
