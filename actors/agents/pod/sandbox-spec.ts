// Describes a pod's next sandbox to the container runtime.

import { offlineAnnotation } from '../../../cluster/objects/records/backups/drill-record.ts';
import { isProxyPod } from '../../../cluster/objects/network/ingress-load.ts';
import { dottedSysctl } from '../../../cluster/objects/values/sysctls.ts';
import type { ContainerResources, SandboxSpec } from '../../../cluster/ports.ts';
import { podHostname, podHostnameError } from '../dns/pod-files.ts';
import { identityOf, sidecarsOf } from './context.ts';
import type { Lookup, PodContext } from './context.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { hasPodResources } from '../../../cluster/objects/kinds/pod-resources.ts';
import { cpuMilli, memoryBytes } from '../../../cluster/objects/quantity.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { hasFeature } from '../../core/kubelet-settings.ts';
import type { KubeletSettings } from '../../core/kubelet-settings.ts';
import { runtimeResources } from './resize.ts';
import { dockerResolverAnnotation, isMarked } from '../../../cluster/objects/records/projects/compose-annotations.ts';

/**
 * The ingress opens a connection for each request, and Linux normally keeps its port for a minute afterwards. A site
 * with over 230 requests a second would use up the ports that are quick to find. This isn't in Traefik's manifest,
 * because Pod Security and the process runtime would refuse it there.
 */
const proxySysctls = [{ name: 'net.ipv4.tcp_tw_reuse', value: '1' }];

export function sandboxSpec(
  { pod, sandboxAttempts }: PodContext,
  lookup?: Lookup,
  settings?: KubeletSettings,
): SandboxSpec {
  const { spec } = pod,
    runtimeHandler = handlerOf(pod, lookup);
  const sysctls = [
    ...(isProxyPod(pod) && spec.hostNetwork !== true ? proxySysctls : []),
    ...(spec.securityContext?.sysctls ?? []),
  ].map(({ name, value }) => [dottedSysctl(name), value]);
  const ports = [...sidecarsOf(pod), ...spec.containers].flatMap((container) => container.ports ?? []);
  return {
    pod: identityOf(pod),
    attempt: sandboxAttempts,
    labels: pod.metadata.labels,
    annotations: pod.metadata.annotations,
    hostname: podHostname(pod),
    hostNetwork: spec.hostNetwork === true,
    ports: ports.map(({ containerPort, hostPort = 0, protocol = 'TCP', hostIP = '' }) => ({
      containerPort,
      hostPort,
      protocol,
      hostIP,
    })),
    ...(pod.metadata.annotations?.[offlineAnnotation] === 'true' && spec.hostNetwork !== true
      ? { isOffline: true }
      : {}),
    ...(runtimeHandler === undefined ? {} : { runtimeHandler }),
    ...(spec.hostPID === true ? { hostPID: true } : {}),
    ...(spec.hostIPC === true ? { hostIPC: true } : {}),
    ...(spec.hostPID === true || spec.shareProcessNamespace === true ? {} : { hidden: true }),
    ...(hasPodCgroup(pod, settings) ? { resources: podResources(pod) } : {}),
    ...(spec.hostUsers === false ? { userNamespace: true } : {}),
    ...(isMarked(pod, dockerResolverAnnotation) ? { dockerResolver: true } : {}),
    ...(sysctls.length === 0 ? {} : { sysctls: Object.fromEntries(sysctls) }),
  };
}

export const hasPodCgroup = ({ spec }: Pod, settings: KubeletSettings | undefined): boolean =>
  hasPodResources(spec) && hasFeature(settings, 'PodLevelResources');

/** A RuntimeClass's overhead comes on top. */
function podResources(pod: Pod): ContainerResources {
  const { cpuLimitMilli: cpu, memoryLimitBytes: memory } = runtimeResources(pod.spec),
    { overhead } = pod.spec;
  return {
    cpuRequestMilli: requestOf(pod).cpuMilli,
    cpuLimitMilli: cpu && cpu + cpuMilli(overhead),
    memoryLimitBytes: memory && memory + memoryBytes(overhead),
  };
}

/** Why no sandbox can be created for the pod now. */
export function sandboxProblem(pod: Pod, lookup: Lookup): string | null {
  const { runtimeClassName: name } = pod.spec;
  return name && handlerOf(pod, lookup) === undefined ? `RuntimeClass "${name}" not found` : podHostnameError(pod);
}

const handlerOf = ({ spec }: Pod, lookup: Lookup | undefined): string | undefined =>
  spec.runtimeClassName ? lookup?.runtimeClass?.(spec.runtimeClassName)?.handler : undefined;
