// Counts the round trips that a command needs one after another.

/** TCP's and TLS's. */
export const handshakes = 2;

/** A request is in the round after the latest that had been answered when it was sent. */
export function countRoundTrips(exchange) {
  const counts = { requests: 0, roundTrips: 0 };
  async function counted(...call) {
    const round = counts.roundTrips + 1;
    counts.requests += 1;
    const response = await exchange(...call);
    counts.roundTrips = Math.max(counts.roundTrips, round);
    return response;
  }
  return { counts, exchange: counted };
}
