// Names the holder of a port or an address, in a message that the readers of another namespace get.

import { resources } from '../../objects/objects.ts';
import { grantsNamespace } from '../../objects/records/grants.ts';
import type { KubeObject, RoleBinding } from '../../objects/types.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';

/** Such as `Service shop/web`. Where a grant may read it, another namespace's object stays unnamed. */
export function rivalName(state: State, asker: KubeObject, kind: string, { metadata }: KubeObject): string {
  const { namespace } = asker.metadata;
  const isGranted = list<RoleBinding>(state, resources.roleBindings, namespace).some(({ subjects = [] }) =>
    subjects.some((subject) => subject.namespace === grantsNamespace),
  );
  const isHidden = isGranted && metadata.namespace !== namespace;
  return isHidden ? `a ${kind} of another namespace` : `${kind} ${metadata.namespace}/${metadata.name}`;
}
