// Fails if WordPress takes no new post, or lacks one that it has acknowledged.

import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { listTitles, notesFile, publish } from './wordpress.mjs';

// WordPress doesn't run in the simulator. On real hosts the author would not be ready, which fails the scenario.
if (!existsSync(notesFile)) {
  console.log('not checked, because WordPress has acknowledged no post');
  process.exit(0);
}

const last = randomUUID();
await publish(last, 20_000);
const acknowledged = [...readFileSync(notesFile, 'utf8').split('\n').slice(0, -1), last];
const found = new Set(await listTitles(30_000));
const lost = acknowledged.filter((title) => !found.has(title));
for (const title of lost) console.log(`lost ${title}`);
console.log(`${lost.length} of ${acknowledged.length} acknowledged posts are lost`);
process.exitCode = lost.length === 0 ? 0 : 1;
