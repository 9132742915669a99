// Prints the set once both other servers follow the primary. Until then, an old primary may still hold other values.

import { findPrimary, retry, send } from './redis.mjs';

async function readSettledValues() {
  // A replica refuses the write, and WAIT counts the servers that have caught up with it.
  const [, replicas, values] = await send(await findPrimary(), 'INCR reads', 'WAIT 2 500', 'SMEMBERS values');
  if (Number(replicas) < 2) throw new Error(`the primary has ${replicas} of 2 replicas`);
  return values;
}

for (const value of await retry(readSettledValues)) console.log(`found ${value}`);
console.log('end of list');
