// Installs WordPress, then publishes a post every second and notes those that were acknowledged.

import { randomUUID } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { install, notesFile, publish } from './wordpress.mjs';

process.on('SIGTERM', () => process.exit(0));

let isInstalled = false;
let lastFailure = null;
for (; ; await sleep(1000)) {
  try {
    if (!isInstalled) await install();
    isInstalled = true;
    const title = randomUUID();
    await publish(title, 5000);
    appendFileSync(notesFile, `${JSON.stringify({ title, atMs: Date.now() })}\n`);
    console.log(`published ${title}`);
    lastFailure = null;
  } catch (error) {
    const failure = error.cause?.code ?? error.message;
    if (failure !== lastFailure) console.log(`can't publish: ${failure}`);
    lastFailure = failure;
  }
}
