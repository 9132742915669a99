// Which pods can't be on one machine, for they ask for the same port of it.
// Source: Kubernetes, "Configuration Best Practices" on hostPort, and the API reference of ContainerPort:
// without a `hostIP` a port is taken on all addresses.

import type { Pod } from '../../../../cluster/objects/types.ts';

interface HostPort { readonly port: string; readonly ip: string }

const everywhere = '0.0.0.0';

function hostPorts({ spec }: Pod): readonly HostPort[] {
  return spec.containers.flatMap(({ ports = [] }) => ports)
    .filter(({ hostPort = 0 }) => hostPort !== 0)
    .map(({ hostPort, hostIP = '', protocol = 'TCP' }) =>
      ({ port: `${protocol} ${hostPort}`, ip: hostIP === '' ? everywhere : hostIP }));
}

export function portsClash(one: Pod, other: Pod): boolean {
  if (one.metadata.uid === other.metadata.uid) return false;
  const wanted = hostPorts(one);
  return wanted.length > 0 && hostPorts(other).some(({ port, ip }) => wanted.some((each) =>
    each.port === port && (each.ip === ip || each.ip === everywhere || ip === everywhere)));
}
