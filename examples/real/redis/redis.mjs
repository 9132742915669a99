// As much of Redis' protocol as this example needs. No argument or value may contain a space or a line break.

import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

/** Sends the commands over one new connection, and returns their replies. */
export async function send({ host, port }, ...commands) {
  const socket = connect({ host, port, family: 4, signal: AbortSignal.timeout(1000) });
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  socket.write(commands.map((command) => `${command}\r\n`).join(''));
  try {
    return await readReplies(lines, commands.length);
  } finally {
    socket.destroy();
  }
}

/** The primary's address, according to the Sentinel on this node. */
export async function findPrimary() {
  const sentinel = { host: process.env.SENTINEL, port: 26379 };
  const [[host, port]] = await send(sentinel, 'SENTINEL get-master-addr-by-name example');
  return { host, port: Number(port) };
}

/** The scenario's timeouts bound the retries. */
export async function retry(attempt) {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      console.log(`retrying: ${error.message}`);
      await sleep(500);
    }
  }
}

async function readReplies(lines, count) {
  const replies = [];
  while (replies.length < count) replies.push(await readReply(lines));
  return replies;
}

async function readReply(lines) {
  const { value: line, done } = await lines.next();
  if (done) throw new Error('the server closed the connection');
  const rest = line.slice(1);
  if (line.startsWith('-')) throw new Error(rest);
  if (line.startsWith('*')) return readReplies(lines, Number(rest));
  if (line.startsWith('$')) return (await lines.next()).value;
  return rest;
}
