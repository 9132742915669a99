// Finds the pods of a backup that ran but can't start again, because something that they need has been deleted.

import { objectKey } from '../../../cluster/ids.ts';
import type { ResourceName } from '../../../cluster/ids.ts';
import { at, textAt } from '../../../cluster/objects/fields.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

interface Reference {
  readonly resource: ResourceName;
  readonly kind: string;
  readonly name: string;
}

export function obstacles(saved: State): { readonly pod: string; readonly missing: string }[] {
  return list<Pod>(saved, resources.pods)
    .filter((pod) => isActive(pod) && pod.status?.phase === 'Running')
    .flatMap((pod) => {
      const { namespace = '', name } = pod.metadata;
      const missing = [...references(pod.spec)]
        .filter((one) => one.name !== '' && get(saved, objectKey(one.resource, namespace, one.name)) === null)
        .map((one) => `${one.kind} ${one.name}`);
      return missing.length === 0 ? [] : [{ pod: `${namespace}/${name}`, missing: [...new Set(missing)].join(', ') }];
    });
}

/** The ConfigMaps and Secrets that volumes and environments require. */
function* references(value: unknown): Generator<Reference> {
  if (typeof value !== 'object' || value === null) return;
  for (const [field, inner] of Object.entries(value)) {
    const name = textAt(inner, 'name') || textAt(inner, 'secretName'),
      isRequired = at(inner, 'optional') !== true;
    if (isRequired && /^configMap(Ref|KeyRef)?$/.test(field))
      yield { resource: resources.configMaps, kind: 'ConfigMap', name };
    else if (isRequired && /^secret(Ref|KeyRef)?$/.test(field))
      yield { resource: resources.secrets, kind: 'Secret', name };
    else yield* references(inner);
  }
}
