// Decides which namespace a short name means. The first answer stays, so that calls don't go to a namesake while the
// pod that they are meant for is down.

import type { Pod, Service } from '../../../../cluster/objects/types.ts';
import { BadInput } from '../../../world/artefact.ts';

export class Namesakes {
  readonly #namespaces = new Map<string, string | undefined>();

  /** Keeps the candidates in `default`, or else in the only namespace that has any. Throws `BadInput` if several do. */
  choose<T>(name: string, candidates: readonly T[], objectOf: (each: T) => Pod | Service): T[] {
    const byNamespace = Map.groupBy(candidates, (each) => objectOf(each).metadata.namespace);
    if (byNamespace.size > 0 && !this.#namespaces.has(name))
      this.#namespaces.set(name, namespaceAmong([...byNamespace.keys()], name));
    return byNamespace.get(this.#namespaces.get(name)) ?? [];
  }
}

function namespaceAmong(namespaces: readonly (string | undefined)[], name: string): string | undefined {
  if (namespaces.includes('default')) return 'default';
  if (namespaces.length === 1) return namespaces[0];
  const listed = namespaces.join(' and ');
  throw new BadInput(`the workload's "${name}" is in the namespaces ${listed}; in a URL, write ${name}.NAMESPACE`);
}
