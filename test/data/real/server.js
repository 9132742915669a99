// Counts its starts in two files, of which it syncs one, and answers any request.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';

const starts = (file) => (existsSync(file) ? readFileSync(file).length : 0);
console.log(`earlier starts: ${starts('/data/synced')} synced, ${starts('/data/unsynced')} unsynced`);
appendFileSync('/data/synced', '.', { flush: true });
appendFileSync('/data/unsynced', '.');
createServer((_, response) => response.end('pong')).listen(80);
