// The nodes to which colleagues' kubeconfigs lead.

import { textAt } from '../../../cluster/objects/fields.ts';
import { isVirtualIp } from '../../../cluster/objects/network/floating-ip.ts';
import { internalAddress } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import {
  grantAddressesAnnotation,
  grantsNamespace,
  otherAddress,
  personLabel,
} from '../../../cluster/objects/records/grants.ts';
import { isWorkerNode } from '../../../cluster/objects/records/nodes/workers.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { floatingIpsOf, peerNodes } from '../../../cluster/state/network/floating-ips.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

/**
 * Finds the access grants whose kubeconfig lists only one node, or only nodes in `leaving`. Each grant is reported as
 * depending on its first node.
 */
export function grantDependencies(state: State, leaving: readonly string[]): Dependency[] {
  return grantAccounts(state).flatMap((account): Dependency | [] => {
    const { name } = account.metadata;
    const reached = nodesReachedBy(state, account) ?? [];
    const [node] = reached;
    const keepsANode = reached.length > 1 && reached.some((each) => !leaving.includes(each));
    if (node === undefined || keepsANode) return [];
    const message = `The kubeconfig of ${name} leads only to ${reached.join(', ')}.`;
    return { node, kind: 'grant', subject: `grant/${name}`, message, fix: renewalAdvice(name), isChosen: false };
  });
}

export const renewalAdvice = (name: string): string =>
  `Send a new one from \`shoal access grant ${name}\`, or run \`shoal access revoke ${name}\`.`;

export const grantAccounts = (state: State): readonly KubeObject[] =>
  list(state, resources.serviceAccounts, grantsNamespace).filter(
    ({ metadata }) => metadata.labels?.[personLabel] === metadata.name,
  );

/**
 * The nodes to which a person's kubeconfig leads. Null if the person's newest kubeconfig has an address that belongs to
 * no single node, such as the virtual IP.
 */
export function nodesReachedBy(state: State, account: KubeObject): readonly string[] | null {
  const addresses = account.metadata.annotations?.[grantAddressesAnnotation]?.split(',');
  // Earlier releases recorded no addresses, but a kubeconfig can't name anything that is newer than itself.
  const isNamed = ({ metadata }: KubeObject, address: string | null): boolean =>
    addresses?.includes(address ?? '') ?? metadata.creationTimestamp <= lastGrantedAt(account);
  const virtual = floatingIpsOf(state).find(isVirtualIp);
  if (addresses?.includes(otherAddress) || (virtual && isNamed(virtual, virtual.metadata.name))) return null;
  return peerNodes(state)
    .filter((node) => !isWorkerNode(node) && isNamed(node, internalAddress(node)))
    .map(({ metadata }) => metadata.name);
}

/** In RFC 3339. */
export const lastGrantedAt = ({ metadata: { creationTimestamp, managedFields = [] } }: KubeObject): string =>
  managedFields.map((entry) => textAt(entry, 'time')).reduce((a, b) => (a > b ? a : b), creationTimestamp);
