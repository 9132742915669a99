// Translates a container's spec into CRI's terms.

import { cpuPeriodUs, cpuQuotaUs, cpuShares } from '../../../cluster/objects/values/cgroup-values.ts';
import type { ContainerResources, ContainerSpec } from '../../../cluster/ports.ts';
import { verifyNonRoot } from '../shared/non-root.ts';
import { allowedScore } from '../../host/oom-score.ts';
import { canLimitSwap } from './cgroups.ts';
import { namespaceMode, profileType, propagationMode } from './messages.ts';
import type { ContainerConfig, Image, Resources, Security, UserNamespace } from './messages.ts';
import { hostCgroups } from '../shared/host-cgroups.ts';
import type { HostCgroups } from '../shared/host-cgroups.ts';

/** Unlike Docker, containerd protects none of the kernel's files unless its client lists them. */
const maskedPaths = [
  '/proc/acpi',
  '/proc/asound',
  '/proc/interrupts',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/sys/devices/virtual/powercap',
  '/sys/firmware',
];
const readOnlyPaths = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'];

export function containerConfig(
  spec: ContainerSpec,
  image: Image,
  cgroups: HostCgroups = hostCgroups(),
  users?: UserNamespace,
): ContainerConfig {
  const { name, attempt, command, args, workingDir, env, stdin, stdinOnce, tty, devices, mounts = [] } = spec;
  return {
    metadata: { name, attempt },
    image: { name: image.id },
    command,
    args,
    workingDir,
    env,
    stdin,
    stdinOnce,
    tty,
    devices,
    annotations: {
      ...spec.annotations,
      'io.kubernetes.container.restartCount': String(attempt),
      'io.kubernetes.container.terminationMessagePath': spec.terminationMessagePath ?? '',
      'io.kubernetes.container.terminationMessagePolicy': spec.terminationMessagePolicy ?? 'File',
    },
    cdiDevices: spec.cdiDevices?.map((device) => ({ name: device })),
    // With ID-mapped mounts, files keep their owners on the host, whichever range the pod has.
    mounts: mounts.map((mount) => ({
      ...mount,
      propagation: propagationMode[mount.propagation ?? 'None'],
      ...(users && { uids: users.uids, gids: users.gids }),
    })),
    linux: {
      resources: {
        ...resourcesOf(spec, cgroups),
        oomScoreAdj: allowedScore(spec.oomScoreAdj),
        cgroupFiles: cgroupFilesOf(spec, cgroups),
      },
      security: {
        ...securityOf(spec),
        ...userOf(spec, image),
        namespaces: { ...namespacesOf(spec), ...(users && { users }) },
      },
    },
  };
}

/** Leaves out what the host has no controller for, as Docker does. With it, runc would not start the container. */
export function resourcesOf(
  { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes }: ContainerResources,
  { missing }: HostCgroups = hostCgroups(),
): Resources {
  return {
    // In an update, a quota of 0 would keep the old one.
    ...(!missing.includes('cpu') && {
      cpuShares: cpuShares(cpuRequestMilli),
      cpuPeriodUs,
      cpuQuotaUs: cpuQuotaUs(cpuLimitMilli) || -1,
    }),
    ...(!missing.includes('memory') && {
      memoryBytes: memoryLimitBytes,
      memoryAndSwapBytes: canLimitSwap() ? memoryLimitBytes : 0,
    }),
  };
}

function cgroupFilesOf({ pidsLimit }: ContainerSpec, { isV2, missing }: HostCgroups): Record<string, string> {
  if (!isV2) return {};
  return {
    ...(pidsLimit !== undefined && !missing.includes('pids') && { 'pids.max': String(pidsLimit) }),
    // An OOM kill ends the whole container, which would otherwise stay Running without one of its workers.
    ...(!missing.includes('memory') && { 'memory.oom.group': '1' }),
  };
}

function securityOf({ security = {} }: ContainerSpec): Security {
  const { capabilities, privileged, readOnlyRoot, groups, noNewPrivileges, unconfined, seccompProfile, appArmor } =
    security;
  const names = (list: readonly string[] = []): string[] => list.map((name) => name.replace(/^CAP_/i, ''));
  return {
    privileged,
    readOnlyRoot,
    groups,
    noNewPrivileges,
    capabilities: { add: names(capabilities?.add), drop: names(capabilities?.drop) },
    ...(privileged ? {} : { maskedPaths, readOnlyPaths }),
    seccomp: profile(unconfined === true, seccompProfile),
    seLinux: security.seLinux,
    // Without a profile, containerd applies its default where the host has AppArmor.
    appArmor: appArmor && profile(appArmor === 'unconfined', /^localhost\/(.*)/s.exec(appArmor)?.[1]),
  };
}

function profile(unconfined: boolean, name: string | undefined): Security['seccomp'] {
  if (name !== undefined) return { type: profileType.localhost, name };
  return { type: unconfined ? profileType.unconfined : profileType.runtimeDefault };
}

/** Always names the user, as the kubelet does. Older containerd releases would otherwise add root's groups. */
function userOf(spec: ContainerSpec, image: Image): Security {
  const { user = image.user?.value, group } = spec.security ?? {};
  verifyNonRoot(spec, String(image.user?.value ?? image.userName));
  return {
    ...(user === undefined && image.userName !== '' ? { userName: image.userName } : { user: { value: user ?? 0 } }),
    group: group === undefined ? undefined : { value: group },
  };
}

function namespacesOf({ hostPID, hostIPC, processesOf, sandbox }: ContainerSpec): Security['namespaces'] {
  const ipc = hostIPC ? namespaceMode.node : namespaceMode.pod;
  if (hostPID) return { ipc, pid: namespaceMode.node };
  if (processesOf === undefined) return { ipc, pid: namespaceMode.container };
  return processesOf === sandbox
    ? { ipc, pid: namespaceMode.pod }
    : { ipc, pid: namespaceMode.target, target: processesOf };
}
