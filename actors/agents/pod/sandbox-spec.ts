// Describes a pod's next sandbox to the container runtime.

import { dottedSysctl } from '../../../cluster/objects/sysctls.ts';
import type { SandboxSpec } from '../../../cluster/ports.ts';
import { podHostname } from '../dns/pod-files.ts';
import { identityOf, sidecarsOf } from './context.ts';
import type { PodContext } from './context.ts';

export function sandboxSpec({ pod, sandboxAttempts }: PodContext): SandboxSpec {
  const { spec } = pod;
  const sysctls = (spec.securityContext?.sysctls ?? []).map(({ name, value }) => [dottedSysctl(name), value]);
  const ports = [...sidecarsOf(pod), ...spec.containers].flatMap((container) => container.ports ?? []);
  return {
    pod: identityOf(pod), attempt: sandboxAttempts, hostname: podHostname(pod), hostNetwork: spec.hostNetwork === true,
    ports: ports.map(({ containerPort, hostPort = 0, protocol = 'TCP', hostIP = '' }) =>
      ({ containerPort, hostPort, protocol, hostIP })),
    ...sysctls.length === 0 ? {} : { sysctls: Object.fromEntries(sysctls) },
  };
}
