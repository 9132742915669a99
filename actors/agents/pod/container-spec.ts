// Describes one attempt of a container to the container runtime.

import type { EphemeralContainer } from '../../../cluster/objects/types.ts';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import { currentSandbox, identityOf, newestIn } from './context.ts';
import type { PodContext } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { containerEnv } from './env.ts';
import { oomScoreAdj } from './oom-score.ts';
import { securityOf } from './security.ts';
import { words } from './words.ts';
import { profilesOf } from './profiles.ts';
import { resourcesInPod } from './resize.ts';
import { hasPodCgroup } from './sandbox-spec.ts';

interface ConfigError {
  readonly error: string;
}

export function containerSpec(
  { facts, node, lookup, settings = {} }: PodDependencies,
  container: EphemeralContainer,
  attempt: number,
): ContainerSpec | ConfigError {
  const { pod } = facts;
  const { id: sandbox = '', ip: podIP = '' } = currentSandbox(facts)?.fact ?? {};
  const { hostIP, allocatable } = node;
  const env = containerEnv(container, { pod, podIP, hostIP, nodeName: node.name, allocatable, lookup });
  if (!env.ok) return { error: env.message };
  const processes = processNamespace(facts, container, sandbox);
  if ('error' in processes) return processes;
  const { name, image, terminationMessagePath, terminationMessagePolicy } = container;
  const profiles = profilesOf(pod, container, settings);
  if ('error' in profiles) return profiles;
  const security = { ...securityOf(pod, container), ...profiles };
  return {
    pod: identityOf(pod),
    sandbox,
    name,
    attempt,
    image,
    ...env.environment,
    workingDir: container.workingDir ?? '',
    ...resourcesInPod(container, pod),
    ...(hasPodCgroup(pod, settings) ? { inPodCgroup: true } : {}),
    ...(settings.containerMaxPids ? { pidsLimit: settings.containerMaxPids } : {}),
    ...(pod.spec.runtimeClassName ? { usesSandboxHandler: true } : {}),
    oomScoreAdj: oomScoreAdj(pod, container, allocatable.memoryBytes),
    stdin: container.stdin === true,
    tty: container.tty === true,
    ...processes,
    ...(pod.spec.hostIPC === true ? { hostIPC: true } : {}),
    ...(container.stdinOnce === true ? { stdinOnce: true } : {}),
    ...(Object.keys(security).length === 0 ? {} : { security }),
    ...(terminationMessagePath === undefined ? {} : { terminationMessagePath }),
    ...(terminationMessagePolicy === 'FallbackToLogsOnError' ? { terminationMessagePolicy } : {}),
  };
}

function processNamespace(
  facts: PodContext,
  { targetContainerName: target }: EphemeralContainer,
  sandbox: string,
): Pick<ContainerSpec, 'hostPID' | 'processesOf'> | ConfigError {
  if (facts.pod.spec.hostPID === true) return { hostPID: true };
  if (facts.pod.spec.shareProcessNamespace === true) return { processesOf: sandbox };
  if (!target) return {};
  const fact = newestIn(facts, sandbox, target)?.fact;
  return fact?.state === 'running' ? { processesOf: fact.id } : { error: words.noTarget(target) };
}
