// The networks on which a service meets other projects: external ones, and those to which the file gives a name.

import { networkLabel } from '../../../../cluster/objects/network/shared-networks.ts';
import type { NetworkMember } from '../../../../cluster/objects/network/shared-networks.ts';
import { nameError } from '../../../../cluster/objects/values/names.ts';
import { hashOf, mayUseShoal, objectName } from './context.ts';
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

/** For a NetworkPolicy: the projects that have joined a network which this file defines for the service. */
export function joinersOf(context: ServiceContext): object[] {
  if (!mayUseShoal(context.surroundings)) return [];
  return sharedNetworksOf(context).map(({ network }) => ({
    namespaceSelector: { matchLabels: { [networkLabel(network)]: 'external' } },
  }));
}

/** Docker's names can be longer than a label, and `a_b` is another network than `a-b`. */
function labelFor(name: string): string {
  return nameError(name, 'label') === null ? name : `${objectName(name).slice(0, 40)}-${hashOf(name)}`;
}
