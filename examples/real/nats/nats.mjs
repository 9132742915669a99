// As much of the NATS protocol as JetStream's requests need.

import { randomUUID } from 'node:crypto';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

/** Sends one request to any server, and returns its reply. */
export async function request(subject, body) {
  const socket = connect({ host: 'nats', port: 4222, family: 4, signal: AbortSignal.timeout(2000) });
  const inbox = `inbox.${randomUUID()}`;
  socket.write('CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n');
  socket.write(`SUB ${inbox} 1\r\nPUB ${subject} ${inbox} ${Buffer.byteLength(body)}\r\n${body}\r\n`);
  try {
    for await (const line of createInterface({ input: socket })) {
      if (line.startsWith('NATS/1.0 503')) throw new Error('no responders');
      if (!line.startsWith('{')) continue;
      const reply = JSON.parse(line);
      if (reply.error) throw Object.assign(new Error(reply.error.description), { code: reply.error.err_code });
      return reply;
    }
    throw new Error('the server closed the connection');
  } finally {
    socket.destroy();
  }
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
