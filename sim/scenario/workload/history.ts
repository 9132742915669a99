// What the judges of all workloads share: how keys and values are named, the record of a call, and an anomaly.

/** One operation, as its client has seen it. Times are the world's. */
export interface Exchange {
  readonly client: number;
  readonly calledMs: number;
  readonly returnedMs: number;
  /** The pod that took it, if that is known. */
  readonly server?: string | undefined;
  /** With an error, the operation may or may not have taken effect, now or at any later time. */
  readonly error?: string | undefined;
}

export type AnomalyKind = 'lost' | 'stale' | 'doubled' | 'foreign' | 'partial' | 'stalled' | 'isolation' | 'register';

export interface Anomaly {
  readonly kind: AnomalyKind;
  /** One sentence, without its full stop. */
  readonly summary: string;
  /** Whatever caused it came between these two times, as far as the history tells. */
  readonly sinceMs: number;
  readonly atMs: number;
  readonly story: readonly StoryEvent[];
}

export interface StoryEvent {
  readonly atMs: number;
  readonly text: string;
}

/**
 * Names have one width, so that a search for one finds no other. They need no escaping, and a value is unlike anything
 * else in an answer, so it can be found in any format.
 */
const digits = 5;
export const namesMax = 10 ** digits - 1;
export const keyName = (number: number): string => `key${String(number).padStart(digits, '0')}`;
export const valueName = (number: number): string => `value${String(number).padStart(digits, '0')}`;

const anyValue = new RegExp(`value\\d{${digits}}`, 'g');

/** In the order of the text, with repeats. */
export const valuesIn = (text: string): string[] => text.match(anyValue) ?? [];

/** Such as " from web-0". */
export const fromServer = ({ server }: Exchange): string => (server === undefined ? '' : ` from ${server}`);
