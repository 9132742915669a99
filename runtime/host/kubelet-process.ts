// Some node software, such as Longhorn, finds the kubelet's root directory on the command line of a process named
// `kubelet`. An idle shell stands in for that process once a container can see the host's processes.

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import type { ContainersPort } from '../../cluster/ports.ts';

export function withKubeletProcess(containers: ContainersPort, rootDir: string): ContainersPort {
  let standIn: ChildProcess | null = null;
  return {
    ...containers,
    call(op, call) {
      if (call.call === 'create-container' && call.container.hostPID === true)
        standIn ??= startStandIn(rootDir, () => (standIn = null));
      containers.call(op, call);
    },
  };
}

/** It ends with the peer, which holds its input open. */
function startStandIn(rootDir: string, ended: () => void): ChildProcess {
  const args = ['-c', 'read -r _', 'shoal-stand-in', `--root-dir=${rootDir}`];
  const child = spawn('/bin/sh', args, { argv0: 'kubelet', cwd: '/', env: {}, stdio: ['pipe', 'ignore', 'ignore'] });
  child.on('error', ended).on('exit', ended).unref();
  return child;
}
