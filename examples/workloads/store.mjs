// Keeps a list under each path: POST appends its body, and GET returns the list. It syncs before it answers.

import { appendFileSync, fsyncSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';

const lists = new Map();
const remember = (path, item) => lists.set(path, [...(lists.get(path) ?? []), item]);

// The line break ends a record that a power cut has torn, and the sync keeps what an earlier process has only written.
appendFileSync('/data/log', '\n', { flush: true });
fsyncSync(openSync('/data'));
for (const line of readFileSync('/data/log', 'utf8').split('\n')) {
  try {
    remember(...JSON.parse(line));
  } catch {
    // A torn record was never acknowledged.
  }
}

createServer(async (request, response) => {
  const item = await text(request).catch(() => '');
  if (request.method === 'POST' && item !== '') {
    appendFileSync('/data/log', `${JSON.stringify([request.url, item])}\n`, { flush: true });
    remember(request.url, item);
  }
  response.end(JSON.stringify(lists.get(request.url) ?? []));
}).listen(8080);

process.on('SIGTERM', () => process.exit(0));
