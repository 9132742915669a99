// Shares a bounded resource among clients, so that one can't use it up for the others.

export interface FairShare {
  /** Returns a function that gives the unit back, or null if the client has had its share. */
  take(client: string): (() => void) | null;
}

/** A client gets another unit while it holds fewer than are free. So one gets half, and two get a third each. */
export function createFairShare(units: number): FairShare {
  const held = new Map<string, number>();
  let free = units;
  function count(client: string, change: number): void {
    const now = (held.get(client) ?? 0) + change;
    if (now === 0) held.delete(client);
    else held.set(client, now);
    free -= change;
  }
  return {
    take(client) {
      if ((held.get(client) ?? 0) >= free) return null;
      count(client, 1);
      return () => count(client, -1);
    },
  };
}
