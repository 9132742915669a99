// Sets up the Gateway API for Traefik, once its CRDs are installed: the flags, the rights, a GatewayClass and a Gateway.

import { levelSupports, neededLevel } from '../../../cluster/features.ts';
import { listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import type { DaemonSet } from '../../../cluster/objects/kinds/workloads.ts';
import {
  gatewayGroup,
  gatewayName,
  ownGatewayId,
  ownGatewaySpec,
  traefikController,
} from '../../../cluster/objects/network/gateway.ts';
import { ingressNames } from '../../../cluster/objects/network/ingress.ts';
import { levelPath } from '../../../cluster/release.ts';
import { ApiError, nullIfMissing } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { apply } from './apply.ts';
import { allGatewayArgs, installedScopeOf, namesProvider } from './gateway-flags.ts';
import type { GatewayScope } from './gateway-flags.ts';
import { ingressDaemonSet, managedByLabel } from './manifest.ts';

const labels = { [managedByLabel]: 'shoal' };
const apiVersion = `${gatewayGroup}/v1`;
const metadata = { namespace: ingressNames.namespace, name: gatewayName, labels };
const gatewayClass = { apiVersion, kind: 'GatewayClass', metadata: { name: gatewayName, labels } };
const gateway = { apiVersion, kind: 'Gateway', metadata };
const secret = { apiVersion: 'v1', kind: 'Secret', metadata };

/** By version. Traefik serves no route at all until it has listed each of these. */
const watched = {
  v1: ['backendtlspolicies', 'gatewayclasses', 'gateways', 'grpcroutes', 'httproutes', 'tlsroutes'],
  v1beta1: ['referencegrants'],
};

export interface GatewayPlan {
  readonly scope: GatewayScope;
  /** Whether Shoal's class and Gateway are to be installed. */
  readonly providesGateway: boolean;
  /** Why they are not, although some of the CRDs are there. */
  readonly obstacle: string | null;
  /** The cluster has all of that already. */
  readonly isInstalled: boolean;
}

/** Changes nothing. `extraArgs` are the owner's flags for Traefik. */
export async function planGateway(client: Client, extraArgs: readonly string[]): Promise<GatewayPlan> {
  const args = (await client.get<DaemonSet>(ingressDaemonSet))?.spec.template.spec.containers[0]?.args ?? [];
  const installed = installedScopeOf(args);
  const missing = await missingResources(client);
  const hasNone = missing.length === Object.values(watched).flat().length;
  const obstacle = hasNone ? null : await obstacleOf(client, missing);
  const providesGateway = !hasNone && obstacle === null;
  let scope: GatewayScope = providesGateway || (installed === 'own' && missing.length === 0) ? 'own' : 'none';
  // Whoever has turned the provider on has classes of their own, which must stay served. Shoal's flags wait for the level,
  // because an older leader would not exempt headless Services from them.
  if (installed === 'all' || extraArgs.some(namesProvider))
    scope = args.some((arg) => allGatewayArgs.includes(arg)) || (await hasLevel(client)) ? 'all' : 'none';
  const objects = providesGateway ? [gatewayClass, gateway, secret] : [];
  const found = await Promise.all(objects.map((object) => client.get(object)));
  return { scope, providesGateway, obstacle, isInstalled: scope === installed && !found.includes(null) };
}

async function hasLevel(client: Client): Promise<boolean> {
  const answer = await client.request('GET', levelPath).catch(nullIfMissing);
  return levelSupports(numberAt(answer, 'level') ?? 0, 'gateway-api');
}

async function missingResources(client: Client): Promise<string[]> {
  const missing: string[] = [];
  for (const [version, names] of Object.entries(watched)) {
    const discovery = await client.request('GET', `/apis/${gatewayGroup}/${version}`).catch(nullIfMissing);
    const served = listAt(discovery, 'resources').map((each) => textAt(each, 'name'));
    missing.push(...names.filter((name) => !served.includes(name)));
  }
  return missing;
}

async function obstacleOf(client: Client, missing: readonly string[]): Promise<string | null> {
  if (missing.length > 0)
    return `Traefik needs the standard CRDs of its version 1.5 or later, and the cluster lacks ${missing.join(', ')}`;
  if (!(await hasLevel(client))) return `it needs ${neededLevel('gateway-api')}`;
  for (const object of [gatewayClass, gateway, secret]) {
    const found = await client.get(object);
    if (found !== null && found.metadata.labels?.[managedByLabel] !== 'shoal')
      return `${object.kind} ${gatewayName} belongs to another installation`;
  }
  return null;
}

/**
 * Call once the ingress's namespace exists. Resolves to what the owner should be told, or null. The API refuses the class
 * and the Gateway while they would begin to serve something unsafe. Ingresses must not wait for that.
 */
export async function installGateway(client: Client, plan: GatewayPlan): Promise<string | null> {
  if (!plan.providesGateway) return plan.obstacle && gatewayWarning(plan.obstacle);
  if ((await client.get(secret)) === null) await apply(client, await placeholderCertificate());
  try {
    await apply(client, { ...gatewayClass, spec: { controllerName: traefikController } });
    await apply(client, { ...gateway, spec: ownGatewaySpec });
  } catch (error) {
    if (error instanceof ApiError && error.code === 403) return gatewayWarning(error.message);
    throw error;
  }
  return `HTTPRoutes are served if their parentRefs name the Gateway ${ownGatewayId}.`;
}

export const gatewayWarning = (obstacle: string): string =>
  `Warning: Shoal's Gateway is not set up: ${obstacle}. Afterwards run \`shoal ingress update\`.`;

/** An HTTPS listener must name a certificate. No visitor asks for this one's host, so its expiry doesn't matter. */
async function placeholderCertificate(): Promise<typeof secret & { type: string; stringData: object }> {
  const host = 'gateway.invalid';
  // Every command loads this file, and few need the libraries for certificates.
  const { createAuthority, issueServing } = await import('../../api/http/certificates.ts');
  const { cert, key } = await issueServing(await createAuthority(host), host, [host], []);
  return { ...secret, type: 'kubernetes.io/tls', stringData: { 'tls.crt': cert, 'tls.key': key } };
}

/** The Gateway and its Secret go with the ingress's namespace. */
export async function uninstallGateway(client: Client): Promise<void> {
  if ((await missingResources(client)).includes('gatewayclasses')) return;
  const found = await client.get(gatewayClass);
  if (found?.metadata.labels?.[managedByLabel] === 'shoal') await client.delete(found);
}
