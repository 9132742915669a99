// A join token as people pass it on. A worker's ends in `.worker`, so that a machine knows its role before it joins.

import { parseToken } from '../../cluster/join.ts';
import type { TokenText } from '../../cluster/join.ts';

const workerSuffix = '.worker';

export interface TypedToken extends TokenText {
  readonly isWorker: boolean;
}

export function readJoinToken(given: string): TypedToken | null {
  const text = given.trim(),
    isWorker = text.endsWith(workerSuffix);
  const token = parseToken(isWorker ? text.slice(0, -workerSuffix.length) : text);
  return token && { ...token, isWorker };
}

export const joinTokenText = ({ id, secret, isWorker }: TypedToken): string =>
  `${id}.${secret}${isWorker ? workerSuffix : ''}`;
