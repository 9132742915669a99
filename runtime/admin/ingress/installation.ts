// Installs, inspects and removes the Ingress controller. It never touches an object that someone else created.

import { conditionOf, isReady, isReadyNode } from '../../../cluster/objects/conditions.ts';
import { isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import {
  listsPublicPorts,
  portListText,
  publicPortsAnnotation,
} from '../../../cluster/objects/network/public-ports.ts';
import type { AcmeSettings } from '../../../cluster/objects/network/acme.ts';
import type { ConfigMap, KubeObject, Node, Pod, Service } from '../../../cluster/objects/types.ts';
import type { DaemonSet } from '../../../cluster/objects/kinds/workloads.ts';
import { writesDns } from '../../../cluster/objects/network/zone.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { apply } from './apply.ts';
import { withholdNewRoutes } from './foreign-guards.ts';
import { installGateway, planGateway, uninstallGateway } from './gateway.ts';
import {
  acmeConfigMap,
  clusterScoped,
  defaultClassAnnotation,
  ingressClass,
  ingressDaemonSet,
  ingressManifest,
  ingressService,
  managedByLabel,
  routesConfigMap,
} from './manifest.ts';
import type { ManifestOptions } from './manifest.ts';

const isOurs = ({ metadata }: KubeObject): boolean => metadata.labels?.[managedByLabel] === 'shoal';

async function existing(client: Client): Promise<KubeObject[]> {
  return (await Promise.all(clusterScoped.map((object) => client.get(object)))).filter((found) => found !== null);
}

export interface Installation {
  /** Whether its IngressClass is the default. */
  readonly isDefault: boolean;
  /** How HTTPRoutes are served, or why not. Null without the CRDs of the Gateway API. */
  readonly gatewayNote: string | null;
}

/** Installs or updates the ingress. */
export async function install(client: Client, options: Omit<ManifestOptions, 'isDefault'>): Promise<Installation> {
  for (const found of await existing(client)) {
    const what = `${found.kind} ${found.metadata.name}`;
    if (!isOurs(found)) throw new Error(`${what} belongs to another installation; use that one, or remove it first`);
    if (found.metadata.deletionTimestamp !== undefined) throw new Error(`${what} is being deleted; try again later`);
  }
  const isDefault = await mayBeDefault(client);
  await withholdNewRoutes(client, isDefault);
  const gateway = await planGateway(client, options.extraArgs);
  for (const object of ingressManifest({ ...options, isDefault, gatewayScope: gateway.scope }))
    await apply(client, object);
  if (options.acme === null) await client.delete(acmeConfigMap);
  return { isDefault, gatewayNote: await installGateway(client, gateway) };
}

/**
 * Makes the ingress's node ports private, and has visitors pass the hosts' rules for Docker's ports. An upgrade leaves
 * this out, since either may close the sites. A list that is there already is the owner's.
 */
export async function listPublicPorts(client: Client): Promise<void> {
  const service = await client.get<Service>(ingressService);
  if (service === null || listsPublicPorts(service)) return;
  const annotations = { [publicPortsAnnotation]: portListText(service.spec.ports ?? []) };
  await client.patch(ingressService, { metadata: { annotations } });
}

export async function mayBeDefault(client: Client): Promise<boolean> {
  const { items } = await client.list(ingressClass);
  return items.every((other) => isOurs(other) || other.metadata.annotations?.[defaultClassAnnotation] !== 'true');
}

export async function installedAcme(client: Client): Promise<AcmeSettings | undefined> {
  const { data } = (await client.get<ConfigMap>(acmeConfigMap)) ?? {};
  return data?.['email'] && data['directory']
    ? { ...data, email: data['email'], directory: data['directory'] }
    : undefined;
}

/** Resolves to false if nothing was installed. Ingresses stay, without their addresses. */
export async function uninstall(client: Client): Promise<boolean> {
  await uninstallGateway(client);
  const ours = (await existing(client)).filter(isOurs);
  for (const object of ours) await client.delete(object);
  if (!ours.some(({ kind }) => kind === ingressClass.kind)) return ours.length > 0;
  for (const ingress of (await client.list({ ...ingressClass, kind: 'Ingress' })).items) {
    if (textAt(ingress, 'spec.ingressClassName') !== ingressClass.metadata.name) continue;
    await client.patchStatus(ingress, { loadBalancer: { ingress: null } }).catch(nullIfMissing);
  }
  return true;
}

export async function addressesOf(client: Client): Promise<string[]> {
  const service = await client.get<Service>(ingressService);
  return (service?.status?.loadBalancer?.ingress ?? []).map(
    (entry) => textAt(entry, 'ip') || textAt(entry, 'hostname'),
  );
}

/** Why Ingresses are not yet served on every ready node, or null if they are. */
export async function obstacleOf(client: Client): Promise<string | null> {
  const { status } = (await client.get<Service>(ingressService)) ?? {};
  if ((status?.loadBalancer?.ingress ?? []).length === 0) {
    return conditionOf(status?.conditions, 'shoal.dev/LoadBalancerReady')?.message ?? 'the Service has no address';
  }
  if (
    (await installedAcme(client)) !== undefined &&
    (await client.get<ConfigMap>(routesConfigMap))?.data === undefined
  ) {
    return 'the leader has not taken up the ACME settings, which needs this release on every member';
  }
  const set = await client.get<DaemonSet>(ingressDaemonSet);
  const { items: nodes } = await client.list<Node>({ apiVersion: 'v1', kind: 'Node' });
  const { items } = await client.list<Pod>({ apiVersion: 'v1', kind: 'Pod' }, ingressDaemonSet.metadata);
  const down = new Set(nodes.filter((node) => !isReadyNode(node)).map(({ metadata }) => metadata.name));
  const pods = items.filter((pod) => !isTerminating(pod) && !writesDns(pod) && !down.has(pod.spec.nodeName ?? ''));
  const { observedGeneration, desiredNumberScheduled = 0, updatedNumberScheduled = 0 } = set?.status ?? {};
  const unready = pods.find((pod) => !isReady(pod));
  if (unready !== undefined) return `pod ${unready.metadata.name} is not ready: ${reasonOf(unready)}`;
  if (pods.length === 0) return 'the DaemonSet has no pods';
  const isUpdated =
    observedGeneration === set?.metadata.generation &&
    updatedNumberScheduled >= Math.min(pods.length, desiredNumberScheduled);
  return isUpdated ? null : 'the pods are being updated';
}

export function reasonOf({ metadata, status }: Pod): string {
  const waiting = status?.containerStatuses?.[0]?.state?.waiting;
  if (waiting?.reason === 'CrashLoopBackOff')
    return `it keeps crashing; see \`kubectl -n ${metadata.namespace} logs ${metadata.name} --previous\``;
  return (
    status?.message ||
    waiting?.message ||
    waiting?.reason ||
    conditionOf(status?.conditions, 'PodScheduled')?.message ||
    'starting'
  );
}
