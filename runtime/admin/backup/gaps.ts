// How far apart in time a backup or a restore point has taken the volumes of a namespace, and how a restore says so.

import type { Instant } from '../../client/volume-tasks.ts';
import { goDuration } from '../../../cluster/objects/values/time.ts';

export interface Gap {
  readonly namespace: string;
  /** At most this much time lies between the instants of its claims. 0 if they share one. */
  readonly gapMs: number;
  /** Why they were taken in turn, if that is known. */
  readonly cause?: string | undefined;
  /** The backup didn't record its gap, so this is the time between the uploads. */
  readonly isEstimate?: boolean;
}

export interface TakenClaim extends Instant {
  readonly namespace: string;
}

/** One gap for each namespace with several claims. `causes` is by namespace. */
export function gapsOf(taken: readonly TakenClaim[], causes: ReadonlyMap<string, string> = new Map()): Gap[] {
  return [...Map.groupBy(taken, ({ namespace }) => namespace)].flatMap(([namespace, claims]): Gap[] => {
    if (claims.length < 2) return [];
    if (claims.every(({ joint }) => joint !== undefined && joint === claims[0]?.joint))
      return [{ namespace, gapMs: 0 }];
    const spanMs = Math.max(...claims.map(({ toMs }) => toMs)) - Math.min(...claims.map(({ fromMs }) => fromMs));
    const cause = causes.get(namespace);
    return [{ namespace, gapMs: Math.max(1, Math.ceil(spanMs)), ...(cause !== undefined && { cause }) }];
  });
}

/** A sentence for each namespace whose volumes may disagree. With `only`, for that namespace alone. */
export function gapLines(gaps: readonly Gap[] = [], only?: string): string[] {
  return gaps
    .filter(({ namespace, gapMs }) => gapMs > 0 && namespace === (only ?? namespace))
    .map((gap) => `The volumes of ${gap.namespace} ${gapText(gap)}.`);
}

/** Completes a sentence such as "its volumes …". */
export function gapText({ gapMs, cause, isEstimate }: Omit<Gap, 'namespace'>): string {
  const time = `${isEstimate === true ? 'about' : 'up to'} ${goDuration(Math.ceil(gapMs / 1000) * 1000)}`;
  return `were taken ${time} apart, so they may disagree${cause === undefined ? '' : ` (${cause})`}`;
}
