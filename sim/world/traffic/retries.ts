// The retries that a caller has put off, and its budget for them.

export interface RetryPolicy {
  readonly max: number;
  /** The pause before the first retry. It doubles with each further one. */
  readonly backoffMs: number;
  readonly backoffMsMax: number;
  /** A pause is shortened by a random part of this share. */
  readonly jitter: number;
  /** Retries allowed for each new request. */
  readonly budget: number;
}

/** Requests that are about to make the same attempt. */
export interface Batch {
  readonly requests: number;
  /** The mean time since their first attempt. */
  readonly ageMs: number;
}

export interface Retries {
  /** The batches that are due in a step, by the number of their retry, less one. A step never spans two ticks. */
  take(nowMs: number, ms: number): Batch[];
  /** Adds to the budget for new requests, and returns the share of `wanted` retries that it pays for. */
  allow(newRequests: number, wanted: number, ms: number): number;
  /** `batch` failed at its attempt number `attempt`, from 0, which it learns after `afterMs`. */
  put(nowMs: number, attempt: number, batch: Batch, afterMs: number): void;
}

/** The longest step of the model. */
export const tickMs = 100;
/** An unused budget lapses after about this long. */
const budgetWindowMs = 10_000;
/** A jittered pause is spread over at most this many ticks. */
const spreadMax = 16;

export const pauseMs = ({ backoffMs, backoffMsMax }: RetryPolicy, attempt: number): number =>
  Math.min(backoffMsMax, backoffMs * 2 ** attempt);

export function createRetries(policy: RetryPolicy): Retries {
  const due = new Map<number, { requests: number; ages: number }[]>();
  let tokens = 0;
  return {
    take(nowMs, ms) {
      const tick = Math.floor((nowMs + ms / 2) / tickMs);
      due.delete(tick - 1);
      return (due.get(tick) ?? []).map(({ requests, ages }) => ({
        requests: (requests * ms) / tickMs,
        ageMs: requests > 0 ? ages / requests : 0,
      }));
    },
    allow(newRequests, wanted, ms) {
      if (policy.budget === Infinity) return 1;
      tokens = tokens * (1 - ms / budgetWindowMs) + newRequests * policy.budget;
      const paid = Math.min(tokens, wanted);
      tokens -= paid;
      return wanted > 0 ? paid / wanted : 1;
    },
    put(nowMs, attempt, { requests, ageMs }, afterMs) {
      const longestMs = pauseMs(policy, attempt);
      const pieces = Math.min(spreadMax, 1 + Math.floor((longestMs * policy.jitter) / tickMs));
      for (let piece = 0; piece < pieces; piece++) {
        const delayMs = afterMs + longestMs * (1 - (policy.jitter * (piece + 0.5)) / pieces);
        const tick = Math.floor(nowMs / tickMs) + Math.max(1, Math.round(delayMs / tickMs));
        const batches = due.get(tick) ?? Array.from({ length: policy.max }, () => ({ requests: 0, ages: 0 }));
        due.set(tick, batches);
        const batch = batches[attempt];
        if (batch === undefined) continue;
        batch.requests += requests / pieces;
        batch.ages += (requests / pieces) * (ageMs + delayMs);
      }
    },
  };
}
