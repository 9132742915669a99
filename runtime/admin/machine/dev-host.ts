// What `shoal dev` needs to know about this machine before it starts peers.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RuntimeChoice } from '../../engines/choice.ts';
import { probeEngineReach } from '../../engines/containers.ts';
import { findEngine } from '../../engines/docker/discovery.ts';
import { refuseForeignFiles } from '../../host/ownership.ts';
import { relayNotice } from '../../network/traffic.ts';

export interface DevRuntime {
  readonly runtime: Exclude<RuntimeChoice, 'auto' | 'none'>;
  /** Why pods run as processes, if nobody asked for that. */
  readonly notice?: string;
}

export async function resolveRuntime(choice: RuntimeChoice): Promise<DevRuntime> {
  if (choice === 'none') throw new Error('a development cluster needs a container runtime');
  if (choice !== 'auto') return { runtime: choice };
  const found = await findEngine([undefined]);
  if ('version' in found) return { runtime: 'docker' };
  if (found.isSlow === true)
    throw new Error(`${found.problem}; try again once \`docker info\` answers, or use --runtime process`);
  return {
    runtime: 'process',
    notice: `Pods run as processes, without isolation, because Docker can't be used (${found.problem}).`,
  };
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
  throw new Error(
    `${path} was not written by \`shoal dev\`, which needs that name; move it away, or choose another --dir`,
  );
}
