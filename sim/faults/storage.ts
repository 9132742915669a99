// The faults of the engine of replicated volumes.

/**
 * `store`, `writer`, `front`: that process of each replicated volume is killed. `reset`: all of them are, and unflushed
 * writes are lost; `reset-all`: on every node. `lost-copy`: the files of copies that can be spared vanish. The others
 * last: stores answer with errors (`bad-disk`), not at all (`paused`), or only to their own node (`isolated`).
 */
export const storageHarms = [
  'store',
  'writer',
  'front',
  'reset',
  'reset-all',
  'lost-copy',
  'bad-disk',
  'paused',
  'isolated',
] as const;
export const volumeSteps = ['fencing', 'syncing', 'marking', 'checkpointing', 'learning'] as const;

/** With `during`, it waits until a volume reaches that step. */
export interface StorageFault {
  readonly kind: 'storage';
  readonly peer: number;
  readonly harm: (typeof storageHarms)[number];
  readonly during?: (typeof volumeSteps)[number];
}
