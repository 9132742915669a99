// IANA time zones by name, for CronJobs and CEL expressions. The rules are those built into Node, not the host's.

/** From `fromMs` until just before `untilMs`, local time is `offsetMs` ahead of UTC. */
export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly offsetMs: number;
}

/** Gives the period that contains an instant. */
export type TimeZone = (ms: number) => Period;

/** Looks up a time zone. Null if there is no such zone. Names are case-sensitive, as in Kubernetes. */
export function timeZoneNamed(name: string): TimeZone | null {
  // Temporal also takes offsets, timestamps and names in any case.
  if (!/^[A-Z]/.test(name)) return null;
  try {
    return new Temporal.ZonedDateTime(0n, name).timeZoneId === name ? (ms) => periodAt(name, ms) : null;
  } catch {
    return null;
  }
}

export const fixedZone =
  (offsetMs: number): TimeZone =>
  () => ({ fromMs: -Infinity, untilMs: Infinity, offsetMs });

function periodAt(name: string, ms: number): Period {
  // One nanosecond later, so that a change at `ms` itself counts as the previous one.
  const time = new Temporal.ZonedDateTime(BigInt(Math.floor(ms)) * 1_000_000n + 1n, name);
  return {
    fromMs: time.getTimeZoneTransition('previous')?.epochMilliseconds ?? -Infinity,
    untilMs: time.getTimeZoneTransition('next')?.epochMilliseconds ?? Infinity,
    offsetMs: time.offsetNanoseconds / 1_000_000,
  };
}
