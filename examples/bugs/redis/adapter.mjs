// Without an append-only file, Redis promises to keep only what it has saved. So each call ends with a snapshot.

import { send } from '../../real/redis/redis.mjs';

async function sendAndSave(command) {
  const [reply] = await send({ host: 'redis', port: 6379 }, command, 'SAVE');
  return reply;
}

export const add = ({ key, value }) => sendAndSave(`RPUSH ${key} ${value}`);
export const read = ({ key }) => sendAndSave(`LRANGE ${key} 0 -1`);
