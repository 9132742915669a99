// Builds the dashboard's lists so that an object which makes the code throw costs only its own row.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Failures } from '../../../core/failures.ts';
import { attempt } from '../../../core/supervisor.ts';

export function rowsOf<T extends KubeObject, Row>(
  failures: Failures | undefined,
  objects: readonly T[],
  rowOf: (object: T) => Row,
): Row[] {
  return objects.flatMap((object) => {
    const { namespace, name } = object.metadata;
    const key = `${object.kind} ${namespace === undefined ? '' : `${namespace}/`}${name}`;
    return attempt({ failures }, { name: 'dashboard', key, object: () => object }, () => [rowOf(object)]) ?? [];
  });
}
