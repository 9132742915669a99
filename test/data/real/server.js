// Answers any request, and keeps appending to two files, of which it syncs one. At each start it compares them.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';

/** Lost writes may have left zeros. */
const writesIn = (file) => (existsSync(file) ? readFileSync(file, 'utf8').replaceAll('\0', '').length : 0);
const [synced, unsynced] = ['/data/synced', '/data/unsynced'];

function append() {
  appendFileSync(unsynced, '.');
  appendFileSync(synced, '.', { flush: true });
}

if (writesIn(synced) === 0) console.log('started without data');
else
  console.log(
    `started with its synced writes, and ${writesIn(unsynced) < writesIn(synced) ? 'without' : 'with'} the others`,
  );
append();
// The kernel may write a file out at any moment, so some writes must always be recent.
setInterval(append, 25);
createServer((_, response) => response.end('pong')).listen(80);
