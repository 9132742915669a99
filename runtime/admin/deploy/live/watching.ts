// Ends a command's wait as soon as the objects that it waits for change. A watch only cuts the pause between two checks
// short, so where it is refused, held up by a proxy or lost, the wait goes on by polling.

import type { Client, Kind, ObjectInput } from '../../../../sdk/client.ts';
import type { Transport } from '../../../../sdk/environment.ts';
import { computer } from '../../../client/computer.ts';
import { until } from '../../../client/waiting.ts';
import type { Check, Pace } from '../../../client/waiting.ts';

export interface WatchingClient extends Client {
  readonly stream?: Transport['stream'];
}

export interface Watched extends Kind {
  readonly namespace: string | undefined;
  readonly name?: string | undefined;
  readonly labelSelector?: string | undefined;
}

/** One step of a controller changes several objects within this time, and one check sees them all. */
const pauseMsMin = 20;

/** Like `until`, but also checks when one of the `watched` objects has changed. */
export async function untilChanged<T>(
  client: WatchingClient,
  watched: readonly Watched[],
  pace: Omit<Pace, 'clock'>,
  check: Check<T>,
): Promise<T> {
  const clock = computer();
  let change = new AbortController();
  let checkedAtMs = 0;
  let stops: (() => void)[] | undefined;

  /** A watch begins with the objects as they are, so it misses no change since the first check. */
  async function watch(target: Watched): Promise<() => void> {
    const { namespace, name, labelSelector = '' } = target;
    const fieldSelector = name === undefined ? '' : `metadata.name=${name}`;
    const query = new URLSearchParams({ watch: 'true', fieldSelector, labelSelector });
    const path = `${await client.pathOf(target, namespace)}?${query}`;
    return client.stream?.(path, () => change.abort(), ignore) ?? ignore;
  }

  async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const startMs = clock.nowMs();
    // Rest for as long as the check took, so that a busy project's checks don't keep the peer from its work.
    const restMs = Math.min(ms, Math.max(pauseMsMin, startMs - checkedAtMs));
    stops ??= client.stream === undefined ? [] : await Promise.all(watched.map(watch));
    try {
      await clock.sleep(ms, AbortSignal.any([change.signal, ...(signal ? [signal] : [])]));
    } catch (error) {
      if (signal?.aborted === true) throw error;
      await clock.sleep(Math.max(0, startMs + restMs - clock.nowMs()), signal);
    }
  }

  try {
    return await until({ ...pace, clock: { nowMs: clock.nowMs, wallMs: clock.wallMs, sleep } }, (waitedMs) => {
      change = new AbortController();
      checkedAtMs = clock.nowMs();
      return check(waitedMs);
    });
  } finally {
    for (const stop of stops ?? []) stop();
  }
}

export const watchOf = ({ apiVersion, kind, metadata: { namespace, name } }: ObjectInput): Watched => ({
  apiVersion,
  kind,
  namespace,
  name,
});

const ignore = (): void => undefined;
