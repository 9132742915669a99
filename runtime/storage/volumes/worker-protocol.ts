// The messages between the peer and a volume worker.

import type { VolumeCall, VolumeResult } from '../../../cluster/ports/volumes.ts';
import type { KubeletRoot } from './kubelet-root.ts';

/** What a worker leaves to the peer, which has the engine's client and remembers its probes. */
export type Service = 'canMount' | 'createMemory' | 'findMemory' | 'warnOnce' | 'erase' | 'unpack';

export type Outcome<Value> = { readonly value: Value } | { readonly error: string };

export type ToWorker =
  | { readonly type: 'call'; readonly id: number; readonly call: VolumeCall }
  | { readonly type: 'served'; readonly id: number; readonly outcome: Outcome<unknown> };

export type FromWorker =
  | { readonly type: 'progress'; readonly id: number }
  | { readonly type: 'done'; readonly id: number; readonly outcome: Outcome<VolumeResult> }
  | { readonly type: 'serve'; readonly id: number; readonly service: Service; readonly args: readonly string[] };

export interface WorkerSetup {
  readonly dir: string;
  readonly pods: string;
  readonly kubeletRoot?: KubeletRoot | undefined;
  readonly engine: 'none' | 'erases' | 'unpacks';
}

export const outcomeOf = <Value>(work: Promise<Value>): Promise<Outcome<Value>> =>
  work.then(
    (value) => ({ value }),
    (error: Error) => ({ error: error.message }),
  );

export function settle<Value>(pending: PromiseWithResolvers<Value> | undefined, outcome: Outcome<Value>): void {
  if ('error' in outcome) pending?.reject(new Error(outcome.error));
  else pending?.resolve(outcome.value);
}
