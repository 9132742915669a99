// Reads the errors of engines and registries.

import { messageOf as rawMessageOf } from '../../../cluster/error-message.ts';

/** Docker's HTTP status, or 0 where the engine did not answer at all. */
export function statusOf(error: unknown): number {
  return typeof error === 'object' && error !== null && 'statusCode' in error ? Number(error.statusCode) : 0;
}

export function messageOf(error: unknown): string {
  const text = rawMessageOf(error);
  const words = /^\(HTTP code \d+\) [^-]*- (.*)$/s.exec(text)?.[1] ?? text;
  return words.trim();
}
