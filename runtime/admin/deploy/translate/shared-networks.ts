// The networks on which a service meets other projects: external ones, and those to which the file gives a name.

import { notClosed } from '../../../../cluster/objects/network/closed-namespace.ts';
import { networkLabel } from '../../../../cluster/objects/network/shared-networks.ts';
import type { NetworkMember } from '../../../../cluster/objects/network/shared-networks.ts';
import { nameError } from '../../../../cluster/objects/values/names.ts';
import { hashOf, managedByLabel, manager, mayUseShoal, metadataOf, objectName } from './context.ts';
import type { ServiceContext } from './context.ts';

export type SharedNetwork = Omit<NetworkMember, 'service'>;

export function sharedNetworksOf({ project, service, surroundings }: ServiceContext): SharedNetwork[] {
  return Object.keys(service.networks ?? {}).flatMap((key) => {
    // Compose calls a network PROJECT_KEY unless the file names it.
    const usualName = `${surroundings.projectName ?? project.name}_${key}`;
    const { external = false, name = external ? key : usualName } = project.networks?.[key] ?? {};
    return external || name !== usualName ? { network: labelFor(name), isExternal: external } : [];
  });
}

/** For a NetworkPolicy: the other projects that the service meets on its networks. */
export function joinersOf(context: ServiceContext): object[] {
  const networks = sharedNetworksOf(context);
  // The project's own namespace has the label of an external network too.
  const isOther = { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: [metadataOf(context).namespace] };
  const othersWith = (label: object): object => ({ namespaceSelector: { matchExpressions: [label, isOther] } });
  const recorded = (mayUseShoal(context.surroundings) ? networks : []).map(({ network, isExternal }) =>
    isExternal
      ? othersWith({ key: networkLabel(network), operator: 'Exists' })
      : { namespaceSelector: { matchLabels: { [networkLabel(network)]: 'external' } } },
  );
  if (!networks.some(({ isExternal }) => isExternal)) return recorded;
  return [...recorded, { ...othersWith(notClosed), podSelector: { matchLabels: { [managedByLabel]: manager } } }];
}

/** Docker's names can be longer than a label, and `a_b` is another network than `a-b`. */
function labelFor(name: string): string {
  return nameError(name, 'label') === null ? name : `${objectName(name).slice(0, 40)}-${hashOf(name)}`;
}
