// Makes writes that lost a race for the same object retry one at a time. If they all retried at once, every round
// would put one entry per client into the log and let only one of them succeed.
//
// A request is in at most one queue, so the limit on requests in flight bounds the queues.

import type { RequestId } from '../../../cluster/ids.ts';

export interface Contention {
  /** Calls `retry` when this request is the oldest that waits for `key`. */
  enqueue(id: RequestId, key: string, retry: () => void): void;
  /** The request is finished; the next in its queue may retry. */
  leave(id: RequestId): void;
}

export function createContention(defer: (work: () => void) => void): Contention {
  const queues = new Map<string, Map<RequestId, () => void>>();
  const keys = new Map<RequestId, string>();
  return {
    enqueue(id, key, retry) {
      // A request that lost again is still at the head of its queue.
      if (keys.has(id)) return retry();
      const queue = queues.get(key) ?? new Map<RequestId, () => void>();
      queues.set(key, queue.set(id, retry));
      keys.set(id, key);
      if (queue.size === 1) retry();
    },
    leave(id) {
      const key = keys.get(id);
      const queue = key === undefined ? undefined : queues.get(key);
      if (key === undefined || queue === undefined) return;
      const [head] = queue.keys();
      keys.delete(id);
      queue.delete(id);
      const [next] = queue.values();
      if (next === undefined) queues.delete(key);
      else if (head === id) defer(next);
    },
  };
}
