// Keeps systemd from stopping pods at a shutdown, so that the peer can stop them in order.
//
// By default a slice stops at every shutdown, and takes its containers with it. Ordering the peer after the slice
// wouldn't help, because they stop before it too. Ordering it after the containers would make the engine wait for the peer.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { runTool } from './command.ts';
import { containersLosingGpus, reloadDamage } from './gpu-reload.ts';
import { replaceFile } from './replace-file.ts';

const parentSlice = 'shoal.slice';
/** systemd applies its drop-ins to every slice whose name starts with `shoal-`. */
const podSlices = 'shoal-.slice';

const dropIn = `# Written by Shoal's peer, which stops the pods in this slice when the host shuts down.
[Unit]
DefaultDependencies=no
`;

/** A reload can take over a minute on a slow host that is booting. */
const timeoutMs = 180_000;

/** Lasts until the next boot, and covers the pods that already run. */
export async function keepSlicesAtShutdown(unitDir: string = '/run/systemd/system'): Promise<void> {
  for (const slice of [podSlices, parentSlice]) {
    mkdirSync(join(unitDir, `${slice}.d`), { recursive: true });
    replaceFile(join(unitDir, `${slice}.d`, 'shutdown.conf'), dropIn, { mode: 0o644, durable: false });
  }
  // Only slices that were loaded before need a reload, and then their parent was too.
  const { output } = await runTool('systemctl', ['show', '--property=DefaultDependencies', parentSlice], timeoutMs);
  if (output === 'DefaultDependencies=no') return;
  const atRisk = await containersLosingGpus();
  if (atRisk.length > 0)
    throw new Error(`Shoal left out \`systemctl daemon-reload\`, because that ${reloadDamage(atRisk)}`);
  const { ok, error } = await runTool('systemctl', ['daemon-reload'], timeoutMs);
  if (!ok) throw new Error(`systemctl daemon-reload failed: ${error}`);
}
