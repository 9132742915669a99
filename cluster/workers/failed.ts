// How the filters for workers tell their caller about an object that makes them throw. They then go on without it.

import type { ObjectKey } from '../ids.ts';

export type Failed = (key: ObjectKey, error: unknown) => void;

/** The default, which contains nothing. */
export const rethrow: Failed = (_, error) => {
  throw error;
};
