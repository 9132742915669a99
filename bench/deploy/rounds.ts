// With `node --require`, this counts a command's HTTP requests and their rounds, and prints both when it ends.
// A request belongs to the round after the latest one that had been answered when it was made.

import { subscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';

const log: string[] = [];
let answered = 0;

subscribe('http.client.request.created', (message) => {
  const { request } = message as { request: ClientRequest };
  const round = answered + 1;
  log.push(`round ${round}: ${request.method} ${request.path}`);
  request.prependOnceListener('response', () => {
    answered = Math.max(answered, round);
  });
});

process.on('exit', () => {
  if (log.length > 0) console.log([...log, `${log.length} requests in ${answered} rounds`].join('\n'));
});
