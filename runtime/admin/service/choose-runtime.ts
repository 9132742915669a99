// Settles which container runtime a new service uses, so that an engine that is late at boot is waited for.

import { homedir } from 'node:os';
import type { RuntimeChoice } from '../../engines/choice.ts';
import { findEngine, otherSockets } from '../../engines/docker/discovery.ts';
import { runTool } from '../../host/command.ts';
import type { Settings } from '../../peer/settings.ts';

export type Detected = { readonly runtime: RuntimeChoice } | { readonly problem: string };

/** A runtime that was chosen, or that has run this node's pods, stays. */
export async function chooseRuntime({ runtime, engine, membership, runtimeEndpoint }: Settings): Promise<Detected> {
  if (runtime !== 'auto' || engine !== null || membership === 'member') return { runtime };
  const docker = await findEngine([
    undefined,
    ...(process.env['DOCKER_HOST'] ? [] : otherSockets(process.env, homedir())),
  ]);
  if ('version' in docker) return { runtime: 'docker' };
  // Docker brings a containerd of its own, which says nothing about what the operator wants.
  if (docker.isSlow === true || (await runTool('dockerd', ['--version'])).ok) {
    return { problem: `${docker.problem}; check \`systemctl status docker\`, or choose another --runtime` };
  }
  const { version } = await (await import('../../engines/containerd/check.ts')).checkContainerd(runtimeEndpoint);
  if (version !== null) return { runtime: 'containerd' };
  return {
    problem:
      `${docker.problem}, and containerd does not answer; install one of them, ` +
      'or pass --runtime process to run pods without isolation',
  };
}
