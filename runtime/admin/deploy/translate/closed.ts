// The project's `x-shoal.closed`: its services neither reach other projects' pods, nor are reached by them. The policies
// are boundaries, so they take nothing from what the file's `networks` keep apart.

import { at } from '../../../../cluster/objects/fields.ts';
import { boundaryLabel } from '../../../../cluster/objects/kinds/network-policy.ts';
import { boundaryPeers } from '../../../../cluster/objects/network/boundary-peers.ts';
import {
  needsShoal,
  managedByLabel,
  manager,
  mayUseShoal,
  metadataOf,
  objectName,
  runOfLabel,
  selectorOf,
} from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';

interface OpenPort {
  readonly targetPort: number | string;
  readonly protocol: string;
}

/** `published` stay open to everyone. */
export function boundariesOf(context: ServiceContext, published: readonly OpenPort[]): Manifest[] {
  const { project, service, surroundings, name } = context;
  // An interpolated variable is always a string.
  if (String(at(project, 'x-shoal.closed')) !== 'true') return [];
  const obstacle = obstacleIn(context);
  if (obstacle !== null) context.refuse('', `the project's x-shoal.closed can't be enforced: ${obstacle}`);
  if (obstacle !== null || service.network_mode === 'none') return [];
  const { inside, outside } = boundaryPeers(surroundings.podRanges ?? []);
  const ports = published.map(({ targetPort: port, protocol }) => ({ port, protocol }));
  function boundary(suffix: string, matchLabels: object, open: readonly object[]): Manifest {
    const metadata = metadataOf(context, suffix);
    return {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { ...metadata, labels: { ...metadata.labels, [boundaryLabel]: 'project' } },
      spec: {
        podSelector: { matchLabels },
        policyTypes: ['Ingress', 'Egress'],
        ingress: [{ from: inside }, ...open],
        // No pod can be reached over IPv6.
        egress: [{ to: [...inside, ...outside, { ipBlock: { cidr: '::/0' } }] }],
      },
    };
  }
  return [
    boundary('-closed', selectorOf(name), ports.length === 0 ? [] : [{ ports }]),
    boundary('-closed-runs', { [managedByLabel]: manager, [runOfLabel]: objectName(name) }, []),
  ];
}

function obstacleIn({ service, surroundings }: ServiceContext): string | null {
  if (!mayUseShoal(surroundings)) return needsShoal;
  if (surroundings.isRelayed === true) return 'a node has no pod network';
  return service.network_mode === 'host' ? "this service is on the host's network" : null;
}
