// Between Docker's words and the containers port's: labels, names, inspect results, errors.
// What always holds: everything that Shoal makes in Docker carries `dev.shoal.owner`, the id of the peer that
// made it, so that a peer finds its own again and never touches what others made.

import type Dockerode from 'dockerode';
import type { ContainerFact, PodIdentity, RuntimeFailure, SandboxFact } from '../../../cluster/ports.ts';
import { milliOfQuota, milliOfShares } from '../../../cluster/objects/values/cgroup-values.ts';
import { messageOf, statusOf } from '../shared/errors.ts';
import { label, podOf } from '../shared/labels.ts';

/** `shoal_web_web-6d4cf_default_<uid>_0`: unique per attempt, so that making it twice finds the first. */
export function containerName(part: string, pod: PodIdentity, attempt: number): string {
  return `shoal_${part}_${pod.name}_${pod.namespace}_${pod.uid}_${attempt}`;
}

/** `hostIP`: of the machine, whose network some pods use. */
export function sandboxFact(info: Dockerode.ContainerInspectInfo, hostIP: string): SandboxFact {
  const labels = info.Config.Labels;
  return {
    id: info.Id, pod: podOf(labels), attempt: Number(labels[label.attempt] ?? 0),
    ip: info.HostConfig.NetworkMode === 'host' ? hostIP : addressOf(info),
    running: info.State.Running, createdAtMs: time(info.Created),
  };
}

/** `said`: the termination message, where it has ended. */
export function containerFact(info: Dockerode.ContainerInspectInfo, said = ''): ContainerFact {
  const labels = info.Config.Labels, { State: state } = info;
  const started = time(state.StartedAt);
  const { CpuShares: shares = 0, CpuQuota: quota = 0, Memory: memoryLimitBytes = 0 } = info.HostConfig;
  return {
    id: info.Id, sandbox: labels[label.sandbox] ?? '', pod: podOf(labels),
    name: labels[label.container] ?? '', attempt: Number(labels[label.attempt] ?? 0),
    image: labels[label.image] ?? info.Config.Image, imageId: info.Image,
    ...labels[label.imageRef] ? { imageRef: labels[label.imageRef] } : {},
    state: lifeOf(info),
    exitCode: state.ExitCode, oomKilled: state.OOMKilled,
    startedAtMs: started, finishedAtMs: state.Running ? 0 : time(state.FinishedAt),
    message: state.Error === '' ? said : state.Error,
    resources: { cpuRequestMilli: milliOfShares(shares), cpuLimitMilli: milliOfQuota(quota), memoryLimitBytes },
  };
}

/** A container that could not be started has never run, but it has ended. */
export function lifeOf({ State: state }: Dockerode.ContainerInspectInfo): ContainerFact['state'] {
  if (state.Running) return 'running';
  return time(state.StartedAt) > 0 || state.ExitCode !== 0 ? 'exited' : 'created';
}

function addressOf(info: Dockerode.ContainerInspectInfo): string {
  const assigned = info.Config.Labels[label.podIP];
  if (assigned !== undefined) return info.State.Running ? assigned : '';
  const networks = Object.values(info.NetworkSettings.Networks ?? {});
  return networks.map((network) => network.IPAddress).find((ip) => ip !== '') ?? '';
}

/** Docker says `0001-01-01T00:00:00Z` for what has not happened. */
function time(text: string): number {
  const ms = Date.parse(text);
  return Number.isNaN(ms) || ms < 0 ? 0 : ms;
}

/** An error of a call in the port's words; a silent engine is always `RuntimeUnavailable`. */
export function failureOf(error: unknown, reason: RuntimeFailure['reason']): RuntimeFailure {
  const message = messageOf(error);
  if (statusOf(error) === 0 && /ECONN|ENOENT|EPIPE|socket hang up|EACCES/.test(message)) {
    return { reason: 'RuntimeUnavailable', message: `Docker does not answer: ${message}`, retry: true };
  }
  return { reason, message, retry: statusOf(error) !== 400 };
}
