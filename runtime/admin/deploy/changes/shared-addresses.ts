// Finds the paths that the Ingresses of a project's other services route to one of its services.

import { routesOf } from '../../../../cluster/objects/network/ingress.ts';
import { isFromLabels } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { isOurs } from '../live/installed.ts';
import type { Manifest } from '../translate/context.ts';

/** By address, such as `example.com/api`, the name of the Ingress that routes it. */
export function sharedAddressesOf(service: string, objects: readonly (KubeObject | Manifest)[]): Map<string, string> {
  const ingresses = (objects as readonly KubeObject[]).filter(
    (each) => each.kind === 'Ingress' && isOurs(each) && !isFromLabels(each),
  );
  return new Map(
    ingresses.flatMap((ingress) =>
      routesOf(ingress)
        .filter((route) => route.service === `${service}-ingress` && !route.path.endsWith('/'))
        .map(({ host, path }) => [`${host}${path}`, ingress.metadata.name] as const),
    ),
  );
}
