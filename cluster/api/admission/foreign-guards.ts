// Withholds the routes of an Ingress that asks for a guard which Traefik would ignore. The Ingress is admitted, so that
// the chart around it installs.

import { foreignGuardsOf, isWithheld, withheldAnnotation } from '../../objects/network/foreign-guards.ts';
import { ingresses, routesOf } from '../../objects/network/ingress.ts';
import type { KubeObject } from '../../objects/types.ts';
import { servedAmong } from '../../state/ingress/ingress.ts';
import { supports } from '../../state/level.ts';
import type { State } from '../../state/state.ts';
import type { Admission } from '../policy/attributes.ts';

/** Only removing the guard's annotation ends it. `shoal ingress enable` sets the mark before it serves an Ingress. */
export function withholdRoutes({ writing: { route, state }, old }: Admission, object: KubeObject): KubeObject {
  if (route.resourceName !== ingresses || route.subresource !== '' || !supports(state, 'withheld-routes'))
    return object;
  const [guard] = foreignGuardsOf(object);
  const isMarked = isWithheld(object) || (old !== null && isWithheld(old));
  if (guard !== undefined && (isMarked || exposesMore(state, old, object))) {
    const annotations = { ...object.metadata.annotations, [withheldAnnotation]: guard };
    return { ...object, metadata: { ...object.metadata, annotations } };
  }
  if (!isWithheld(object)) return object;
  const { [withheldAnnotation]: _, ...annotations } = object.metadata.annotations ?? {};
  return { ...object, metadata: { ...object.metadata, annotations } };
}

/** An earlier release served such routes, and an upgrade cuts nothing off. They stay until a route or a guard is added. */
function exposesMore(state: State, old: KubeObject | null, object: KubeObject): boolean {
  const isServed = (ingress: KubeObject): boolean => servedAmong(state, [ingress]).length > 0;
  if (!isServed(object)) return false;
  if (old === null || !isServed(old)) return true;
  const before = new Set(guardsAndPathsOf(old));
  return guardsAndPathsOf(object).some((each) => !before.has(each));
}

const guardsAndPathsOf = (ingress: KubeObject): string[] => [
  ...foreignGuardsOf(ingress),
  ...routesOf(ingress).map(({ host, path }) => `${host} ${path}`),
];
