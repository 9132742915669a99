// `shoal ingress release`: frees a domain that a namespace no longer uses.

import { listAt } from '../../../cluster/objects/fields.ts';
import { gatewayGroup, hostnamesOf } from '../../../cluster/objects/network/gateway.ts';
import { hostsOf } from '../../../cluster/objects/network/ingress.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { claimsOf, domainsAnnotation } from '../../../cluster/state/ingress/domain-owners.ts';
import { ApiError, nullIfMissing } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';

/** Resolves to the namespace that owned it. */
export async function releaseDomain(client: Client, domain: string): Promise<string> {
  const { items: namespaces } = await client.list({ apiVersion: 'v1', kind: 'Namespace' });
  const owner = namespaces.find((each) => claimsOf(each).includes(domain));
  if (owner === undefined) throw new Error(`no namespace owns ${domain}; \`shoal ingress domains\` lists those in use`);
  const { name: namespace, annotations } = owner.metadata;
  const { items } = await client.list({ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' }, { namespace });
  const user = items.find((ingress) => hostsOf(ingress).includes(domain));
  if (user !== undefined) {
    throw new Error(`Ingress ${namespace}/${user.metadata.name} still uses ${domain}; remove it from there first`);
  }
  const route = (await routesIn(client, namespace)).find((each) => hostnamesOf(each).includes(domain));
  if (route !== undefined)
    throw new Error(`HTTPRoute ${namespace}/${route.metadata.name} still uses ${domain}; remove it from there first`);
  const left = claimsOf(owner).filter((each) => each !== domain);
  const metadata = { ...owner.metadata, annotations: { ...annotations, [domainsAnnotation]: left.join() } };
  try {
    await client.update({ ...owner, metadata });
  } catch (error) {
    if (!(error instanceof ApiError && error.code === 409)) throw error;
    // An update whose answer was lost is repeated, and then conflicts with itself.
    const current = await client.get(owner);
    if (current !== null && claimsOf(current).includes(domain)) throw error;
  }
  return namespace;
}

/** Empty without the CRDs of the Gateway API. */
async function routesIn(client: Client, namespace: string): Promise<readonly KubeObject[]> {
  const path = `/apis/${gatewayGroup}/v1/namespaces/${namespace}/httproutes`;
  return listAt(await client.request('GET', path).catch(nullIfMissing), 'items') as readonly KubeObject[];
}
