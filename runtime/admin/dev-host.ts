// What `shoal dev` needs to know about this machine before it starts peers.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RuntimeChoice } from '../engines/choice.ts';
import { probeEngineReach } from '../engines/containers.ts';
import { probeDocker } from '../engines/docker.ts';
import { refuseForeignFiles } from '../host/ownership.ts';
import { relayNotice } from '../network/traffic.ts';

export async function resolveRuntime(choice: RuntimeChoice): Promise<Exclude<RuntimeChoice, 'auto'>> {
  if (choice !== 'auto') return choice;
  return await probeDocker() === null ? 'process' : 'docker';
}

/** What limits Services on this machine, or null if nothing does. */
export async function trafficNotice(runtime: RuntimeChoice): Promise<string | null> {
  return relayNotice(await probeEngineReach({ runtime, engine: null }));
}

/** `homes` are the peers' directories. `dir` itself gets a kubeconfig with a context for each. */
export function refuseForeignDevFiles(dir: string, homes: readonly string[]): void {
  for (const home of homes) refuseForeignFiles(home);
  const path = join(dir, 'kubeconfig');
  if (!existsSync(path) || /\bname: peer-1$/m.test(readFileSync(path, 'utf8'))) return;
  throw new Error(`${path} was not written by \`shoal dev\`, which needs that name; move it away, or choose another --dir`);
}
