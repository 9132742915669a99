// Records every packet that crosses the router, to show what an eavesdropper there could read. Needs tcpdump.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Namespace } from '../../e2e/hosts.ts';

export interface Capture {
  /** Whether any packet holds this text. */
  shows(text: string): boolean;
  /** The number of packets that match a filter of tcpdump. */
  count(filter: string): Promise<number>;
}

export async function capturing(router: Namespace, work: () => Promise<unknown>): Promise<Capture> {
  const file = join(router.dir, `capture-${performance.now()}`);
  const tcpdump = router.spawn(['tcpdump', '-i', 'any', '-Z', 'root', '-B', '32768', '--immediate-mode', '-w', file]);
  const exited = once(tcpdump, 'exit'),
    listening = Promise.withResolvers<boolean>();
  tcpdump.stderr?.on('data', (line) => String(line).includes('listening on') && listening.resolve(true));
  assert(await Promise.race([listening.promise, exited.then(() => false)]), 'tcpdump did not start');
  try {
    await work();
  } finally {
    tcpdump.kill();
    await exited;
  }
  return {
    shows: (text) => readFileSync(file).includes(text),
    count: async (filter) => Number.parseInt(await router.ok(['tcpdump', '--count', '-r', file, filter]), 10),
  };
}
