// A pod's sandbox: the container that holds its network and IPC namespaces.

import type Dockerode from 'dockerode';
import type { SandboxFact, SandboxSpec } from '../../../cluster/ports.ts';
import { sandboxImage } from '../image/archive.ts';
import { containerName, podLabels, sandboxFact } from './facts.ts';
import { createOrAdopt, startIfStopped } from './idempotent.ts';

export interface SandboxHost {
  readonly docker: Dockerode;
  readonly owner: string;
  readonly hostIP: string;
}

/** The sandbox image must be loaded already. */
export async function startSandbox({ docker, owner, hostIP }: SandboxHost, spec: SandboxSpec): Promise<SandboxFact> {
  const ports = spec.hostNetwork ? [] : spec.ports.filter((port) => port.hostPort > 0);
  const binding = ({ containerPort, protocol }: SandboxSpec['ports'][number]): string =>
    `${containerPort}/${protocol.toLowerCase()}`;
  const container = await createOrAdopt(docker, {
    name: containerName('POD', spec.pod, spec.attempt),
    Image: sandboxImage.name,
    ...spec.hostNetwork ? {} : { Hostname: spec.hostname },
    Labels: podLabels(owner, 'sandbox', spec.pod, spec.attempt),
    ExposedPorts: Object.fromEntries(ports.map((port) => [binding(port), {}])),
    HostConfig: {
      NetworkMode: spec.hostNetwork ? 'host' : 'bridge', IpcMode: 'shareable',
      PortBindings: Object.fromEntries(ports.map((port) =>
        [binding(port), [{ HostIp: port.hostIP, HostPort: String(port.hostPort) }]])),
    },
  });
  await startIfStopped(container);
  return sandboxFact(await container.inspect(), hostIP);
}
