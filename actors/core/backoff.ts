// Exponential back-off.

/** The pause after this many failures in a row: `minMs` after the first, then doubling up to `maxMs`. */
export const backoffMs = (failures: number, minMs: number, maxMs: number): number =>
  Math.min(maxMs, minMs * 2 ** Math.max(0, failures - 1));
