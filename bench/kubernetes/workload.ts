// What a workload of the comparison is given and what it returns. The same code runs against both sides.

import type { Api } from './api.ts';

export interface Figure {
  readonly row: string;
  readonly value: number;
}

export interface Setup {
  readonly api: Api;
  /** A fresh namespace. The workload deletes what it creates, so that no cleanup runs during the other side's turn. */
  readonly namespace: string;
  /** A busybox image that the side's nodes have. */
  readonly image: string;
}

export interface Workload {
  /** It runs containers or uses Services, so Shoal's side needs root. It runs in the node's network namespace. */
  readonly needsNode: boolean;
  /** Shoal's node runs on this, whatever `--runtime` says. */
  readonly runtime?: 'docker';
  readonly rounds: number;
  run(setup: Setup): Promise<readonly Figure[]>;
}

/** Calls `task` for 0 to `total` - 1, `clients` at a time. Returns calls per second. */
export async function inParallel(
  total: number,
  clients: number,
  task: (n: number) => Promise<unknown>,
): Promise<number> {
  const startMs = performance.now();
  let next = 0;
  await Promise.all(
    Array.from({ length: clients }, async () => {
      while (next < total) await task(next++);
    }),
  );
  return total / ((performance.now() - startMs) / 1_000);
}
