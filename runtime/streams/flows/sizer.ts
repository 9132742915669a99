// The size of a terminal in use: while a window is dragged, sizes come faster than a runtime takes them.
// What always holds: the size that was told last is the one that stays, for one is set at a time.

export type Resize = (columns: number, rows: number) => void;

/**
 * Of the sizes that are told while one is being set, only the last is set after it. `set` may fail: the
 * terminal is gone then.
 */
export function createSizer(set: (columns: number, rows: number) => Promise<unknown>): Resize {
  let next: readonly [columns: number, rows: number] | null = null, busy = false;
  async function work(): Promise<void> {
    busy = true;
    for (let size = next; size !== null; size = next) {
      next = null;
      try {
        await set(...size);
      } catch {
        // The next one may go well, or nobody sees it any more.
      }
    }
    busy = false;
  }
  return (columns, rows) => {
    next = [columns, rows];
    if (!busy) void work();
  };
}
