// Swarm's name for a service, `STACK_SERVICE`. As there, it is known in its own project and on shared networks.

import { objectKey } from '../../../cluster/ids.ts';
import { serviceNameFor } from '../../../cluster/objects/network/service-annotations.ts';
import { membersOf } from '../../../cluster/objects/network/shared-networks.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { nameError } from '../../../cluster/objects/values/names.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

/** The services that `text` may mean in this namespace. Both of its parts may have underscores themselves. */
export function stackNamesIn(state: State, from: string, text: string): { namespace: string; name: string }[] {
  const networksOf = (namespace: string): string[] =>
    membersOf(get(state, objectKey(resources.namespaces, '', namespace))).map(({ network }) => network);
  const isKnown = (namespace: string): boolean =>
    namespace === from ||
    (nameError(namespace, 'label') === null && networksOf(namespace).some((each) => networksOf(from).includes(each)));
  return [...text.matchAll(/_/g)]
    .map(({ index }) => ({ namespace: serviceNameFor(text.slice(0, index)), name: text.slice(index + 1) }))
    .filter(({ namespace }) => isKnown(namespace));
}
