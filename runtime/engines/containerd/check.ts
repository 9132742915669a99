// Finds out whether a containerd can run Shoal's pods, without changing anything.

import { existsSync } from 'node:fs';
import { containerdLimits } from '../../../cluster/limits/containerd.ts';
import { messageOf } from '../shared/errors.ts';
import { label } from '../shared/labels.ts';
import { isLinuxRoot } from '../../host/command.ts';
import { connectCri, hasCode } from './client.ts';
import type { CriClient } from './client.ts';
import { cniProblems } from './cni.ts';
import { readDaemonConfig } from './daemon-config.ts';
import { sandboxReady } from './messages.ts';
import type { EngineFeature } from '../../../cluster/ports/engine-capabilities.ts';
import { featureList, isAtLeast } from '../shared/engine-features.ts';
import { canCreatePodCgroups } from '../shared/pod-cgroup.ts';

export interface ContainerdCheck {
  /** Null if containerd doesn't answer. */
  readonly version: string | null;
  /** Each says what to do about it. */
  readonly problems: string[];
}

export async function checkContainerd(socket?: string): Promise<ContainerdCheck> {
  if (!isLinuxRoot())
    return { version: null, problems: ['containerd needs root on Linux; use sudo, or --runtime docker'] };
  const cri = connectCri(socket);
  try {
    const { name, version } = await cri.call('Version', {}, containerdLimits.versionTimeoutMs);
    if (name === 'containerd') return { version: version.replace(/^v/, ''), problems: await setupProblems(cri) };
    return { version: null, problems: [`${cri.socket} belongs to ${name}, which is not supported; use containerd`] };
  } catch (error) {
    return { version: null, problems: [whyUnreachable(cri, error)] };
  } finally {
    cri.close();
  }
}

export function whyUnreachable({ socket }: CriClient, error: unknown): string {
  if (hasCode(error, 'UNIMPLEMENTED')) {
    return (
      `containerd at ${socket} does not serve CRI v1; remove "cri" from disabled_plugins in ` +
      '/etc/containerd/config.toml and restart containerd, which must be version 1.6 or later'
    );
  }
  const reason = existsSync(socket)
    ? (/\bE[A-Z]{4,}\b/.exec(messageOf(error))?.[0] ?? messageOf(error))
    : 'no such socket';
  return `containerd does not answer at ${socket} (${reason}); start it, or set --container-runtime-endpoint`;
}

async function setupProblems(cri: CriClient): Promise<string[]> {
  const config = await readDaemonConfig(cri);
  const problems = cniProblems(config);
  if (config.cgroupDrivers.get('') === 'systemd' && !existsSync('/run/systemd/system')) {
    problems.push(
      'containerd uses the systemd cgroup driver, but this host does not run systemd; ' +
        'set SystemdCgroup = false in its config.toml and restart it',
    );
  }
  const { sandboxes } = await cri.call('ListPodSandbox', {});
  if (sandboxes.some(({ state, labels }) => state === sandboxReady && labels[label.owner] === undefined)) {
    problems.push(
      'containerd runs pods of another program, probably a kubelet, and has only one pod network; ' +
        'remove those pods, or give Shoal its own containerd with --container-runtime-endpoint',
    );
  }
  return problems;
}

/** While containerd is down, the version that it had last decides. */
export async function containerdFeatures(socket: string | undefined, version: string): Promise<EngineFeature[]> {
  const cri = connectCri(socket),
    isRecent = isAtLeast(version, 2);
  const status = await cri
    .call('Status', { verbose: true }, containerdLimits.versionTimeoutMs)
    .catch(() => null)
    .finally(() => cri.close());
  const { enableCDI = false } = JSON.parse(status?.info['config'] ?? '{}') as { enableCDI?: boolean };
  const handler = status?.handlers.find(({ name }) => name === '')?.features;
  return featureList({
    CDI: status === null ? isRecent : enableCDI,
    PodLevelResources: canCreatePodCgroups(),
    RecursiveReadOnlyMounts: status === null ? isRecent : handler?.recursiveReadOnly === true,
    UserNamespaces: status === null ? isRecent : handler?.userNamespaces === true,
  });
}
