// A pod can fill the disk faster than it is evicted. The peer has to survive that to evict it.

/** Runs a write that a later call repeats. Returns undefined if the disk had no room for it. */
export function unlessDiskFull<Result>(write: () => Result): Result | undefined {
  try {
    return write();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOSPC' || code === 'EDQUOT') return undefined;
    throw error;
  }
}
