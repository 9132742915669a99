// Keeps systemd from stopping pods at a shutdown, so that the peer can stop them in order.
//
// By default a slice stops at every shutdown, and takes its containers with it. Ordering the peer after the slice
// wouldn't help, because they stop before it too. Ordering it after the containers would make the engine wait for the peer.

import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runTool } from './command.ts';
import { replaceFile } from './replace-file.ts';

/** systemd applies the second to every slice whose name starts with `shoal-`. */
const slices = ['shoal.slice', 'shoal-.slice'];

const dropIn = `# Written by Shoal's peer, which stops the pods in this slice when the host shuts down.
[Unit]
DefaultDependencies=no
`;

/** Lasts until the next boot, and covers the pods that already run. */
export async function keepSlicesAtShutdown(unitDir: string = '/run/systemd/system'): Promise<void> {
  const files = slices.map((slice) => join(unitDir, `${slice}.d`, 'shutdown.conf'));
  if (files.every(existsSync)) return;
  for (const file of files) {
    mkdirSync(dirname(file), { recursive: true });
    replaceFile(file, dropIn, { mode: 0o644, durable: false });
  }
  const { ok, error } = await runTool('systemctl', ['daemon-reload']);
  if (ok) return;
  // The next start then tries again.
  for (const file of files) rmSync(file);
  throw new Error(error);
}
