// A join token as people pass it on. A worker's ends in `.worker` and a witness's in `.witness`, so that a machine
// knows its role before it joins.

import { parseToken } from '../../cluster/join.ts';
import type { TokenText } from '../../cluster/join.ts';

const workerSuffix = '.worker';
const witnessSuffix = '.witness';

export interface TypedToken extends TokenText {
  readonly isWorker: boolean;
  /** The cluster takes it as any member's token. The suffix only makes the machine ask for the role. */
  readonly isWitness?: boolean | undefined;
}

export function readJoinToken(given: string): TypedToken | null {
  const text = given.trim(),
    isWorker = text.endsWith(workerSuffix);
  if (text.endsWith(witnessSuffix)) {
    const token = parseToken(text.slice(0, -witnessSuffix.length));
    return token && { ...token, isWorker: false, isWitness: true };
  }
  const token = parseToken(isWorker ? text.slice(0, -workerSuffix.length) : text);
  return token && { ...token, isWorker };
}

export const joinTokenText = ({ id, secret, isWorker, isWitness }: TypedToken): string =>
  `${id}.${secret}${isWorker ? workerSuffix : ''}${isWitness === true ? witnessSuffix : ''}`;
