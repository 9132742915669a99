// Finds out whether a containerd can run Shoal's pods, without changing anything.

import { existsSync } from 'node:fs';
import { containerdLimits } from '../../../cluster/limits/containerd.ts';
import { messageOf } from '../shared/errors.ts';
import { label } from '../shared/labels.ts';
import { isLinuxRoot } from '../../host/command.ts';
import { defectText } from '../../host/defect.ts';
import type { Defect } from '../../host/defect.ts';
import { connectCri, hasCode } from './client.ts';
import type { CriClient } from './client.ts';
import { cniDefects } from './cni.ts';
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
  const { version, defects } = await examineContainerd(socket);
  return { version, problems: defects.map(defectText) };
}

/** Like `checkContainerd`, with each problem apart from its fix. */
export async function examineContainerd(socket?: string): Promise<{ version: string | null; defects: Defect[] }> {
  const unusable = (defect: Defect) => ({ version: null, defects: [defect] });
  if (!isLinuxRoot())
    return unusable({ problem: 'containerd needs root on Linux', fix: 'use sudo, or --runtime docker' });
  const cri = connectCri(socket);
  try {
    const { name, version } = await cri.call('Version', {}, containerdLimits.versionTimeoutMs);
    if (name === 'containerd') return { version: version.replace(/^v/, ''), defects: await setupDefects(cri) };
    return unusable({ problem: `${cri.socket} belongs to ${name}, which is not supported`, fix: 'use containerd' });
  } catch (error) {
    return unusable(connectionDefect(cri, error));
  } finally {
    cri.close();
  }
}

export const whyUnreachable = (cri: CriClient, error: unknown): string => defectText(connectionDefect(cri, error));

function connectionDefect({ socket }: CriClient, error: unknown): Defect {
  if (hasCode(error, 'UNIMPLEMENTED')) {
    return {
      problem: `containerd at ${socket} does not serve CRI v1`,
      fix:
        'remove "cri" from disabled_plugins in /etc/containerd/config.toml and restart containerd, ' +
        'which must be version 1.6 or later',
    };
  }
  const reason = existsSync(socket)
    ? (/\bE[A-Z]{4,}\b/.exec(messageOf(error))?.[0] ?? messageOf(error))
    : 'no such socket';
  return {
    problem: `containerd does not answer at ${socket} (${reason})`,
    fix: 'start it, or set --container-runtime-endpoint',
  };
}

async function setupDefects(cri: CriClient): Promise<Defect[]> {
  const config = await readDaemonConfig(cri);
  const defects = cniDefects(config);
  if (config.cgroupDrivers.get('') === 'systemd' && !existsSync('/run/systemd/system')) {
    defects.push({
      problem: 'containerd uses the systemd cgroup driver, but this host does not run systemd',
      fix: 'set SystemdCgroup = false in its config.toml and restart it',
    });
  }
  const { sandboxes } = await cri.call('ListPodSandbox', {});
  if (sandboxes.some(({ state, labels }) => state === sandboxReady && labels[label.owner] === undefined)) {
    defects.push({
      problem: 'containerd runs pods of another program, probably a kubelet, and has only one pod network',
      fix: 'remove those pods, or give Shoal its own containerd with --container-runtime-endpoint',
    });
  }
  return defects;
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
