// Withholds the routes that installing the ingress would begin to serve without their guards. Admission can't, because
// their Ingresses are not written.

import { foreignGuardsOf, withheldAnnotation } from '../../../cluster/objects/network/foreign-guards.ts';
import { hasProxyClass } from '../../../cluster/objects/network/ingress.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { defaultClassAnnotation, ingressClass } from './manifest.ts';

/** Call before the IngressClass is applied. `isDefault` is what it is to be. */
export async function withholdNewRoutes(client: Client, isDefault: boolean): Promise<void> {
  const installed = await client.get(ingressClass);
  const wasDefault = installed?.metadata.annotations?.[defaultClassAnnotation] === 'true';
  if (installed !== null && (wasDefault || !isDefault)) return;
  for (const ingress of (await client.list({ ...ingressClass, kind: 'Ingress' })).items) {
    const [guard] = foreignGuardsOf(ingress);
    const wasServed = installed !== null && hasProxyClass(ingress, wasDefault);
    if (guard === undefined || wasServed || !hasProxyClass(ingress, isDefault)) continue;
    await client.patch(ingress, { metadata: { annotations: { [withheldAnnotation]: guard } } }).catch(nullIfMissing);
  }
}
