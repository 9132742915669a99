// What `shoal deploy` says at the end: the addresses, or why a service failed.

import { stripVTControlCharacters, styleText } from 'node:util';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject, Pod, Service } from '../../../cluster/objects/types.ts';
import type { DomainStatus } from '../../../cluster/objects/network/domain.ts';
import { routesOf } from '../../../cluster/objects/network/ingress.ts';
import { isFromLabels } from '../../../cluster/objects/network/site.ts';
import type { Client } from '../../../sdk/client.ts';
import { kinds } from '../deploy/live/installed.ts';
import { listIfAllowed } from '../deploy/preflight/preflight.ts';
import type { Failure } from '../deploy/rollout/rollout.ts';
import { sharedAddressesOf } from '../deploy/changes/shared-addresses.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import type { Plan } from '../deploy/translate/translate.ts';
import { laggardOf } from '../deploy/live/verdict.ts';
import { untilChanged, watchOf } from '../deploy/live/watching.ts';
import { ahead } from '../../client/at-once.ts';
import { computer } from '../../client/computer.ts';
import { awaitDomains, describeDomain, isUndecided } from '../../client/domains.ts';
import { waitNotices } from '../../client/progress.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import { portOrRange } from '../../../cluster/objects/network/service-claims.ts';

const logLines = 20;
/** The leader assigns an address within a second or two. */
const addressWaitMs = 20_000;
/** Enough for a certificate and the next visit. */
const domainWaitMs = 45_000;

export const warn = (text: string): void => computer().console.error(styleText('yellow', `warning: ${text}`));

export async function failureText(
  flags: ClientFlags,
  namespace: string,
  { service, verdict, skipped, stopped }: Failure,
): Promise<string> {
  const client = openClient(flags),
    { pod } = verdict;
  const details =
    pod === undefined
      ? []
      : await detailsOf(flags, pod, verdict.state === 'failed').catch((error: Error) => [
          `Can't read its log: ${error.message}`,
        ]);
  const { readyReplicas = 0, replicas = 0, updatedReplicas = 0 } = await countsOf(client, namespace, service);
  return [
    `${service} failed: ${verdict.text}`,
    // Don't print the reason twice: for an unschedulable pod, its last warning event is the same as `verdict.text`.
    ...details.filter((line) => line !== verdict.text),
    ...(readyReplicas > 0 && replicas > updatedReplicas ? [`The previous version of ${service} keeps serving.`] : []),
    ...(readyReplicas === 0 && replicas > 0 ? [`${service} is down: none of its replicas is ready.`] : []),
    ...(skipped.length > 0 ? [`Not deployed: ${skipped.join(', ')}.`] : []),
    ...(stopped.length > 0 ? [`Stopped, and not started again: ${stopped.join(', ')}.`] : []),
  ].join('\n');
}

/** The pod's last warning, such as the output of its health check, and its last lines. */
async function detailsOf(flags: ClientFlags, pod: Pod, hasExited: boolean): Promise<string[]> {
  const { namespace, uid } = pod.metadata;
  const client = openClient(flags),
    base = `/api/v1/namespaces/${namespace}`;
  const { items } = await client.json<{ items: KubeObject[] }>(
    'GET',
    `${base}/events?fieldSelector=type=Warning,involvedObject.uid=${uid}`,
  );
  // A container that keeps exiting also fails its probes.
  const noise = hasExited ? ['BackOff', 'Unhealthy', 'FailedPostStartHook'] : ['BackOff'];
  const warning = items
    .filter((event) => !noise.includes(textAt(event, 'reason')))
    .sort((a, b) => textAt(a, 'lastTimestamp').localeCompare(textAt(b, 'lastTimestamp')))
    .at(-1);
  return [
    ...(warning === undefined ? [] : [stripVTControlCharacters(textAt(warning, 'message')).trim()]),
    ...(pod.spec.nodeName ? [] : await claimWarnings(flags, pod)),
    ...(await lastLinesOf(flags, pod, laggardOf(pod)?.name ?? '')),
  ];
}

/** The scheduler says only that a claim has no volume. The reason, such as a lack of room, is an event of the claim. */
async function claimWarnings(flags: ClientFlags, pod: Pod): Promise<string[]> {
  const claims = claimNamesOf(pod);
  if (claims.length === 0) return [];
  const { items } = await openClient(flags).json<{ items: KubeObject[] }>(
    'GET',
    `/api/v1/namespaces/${pod.metadata.namespace}/events?fieldSelector=reason=ProvisioningFailed`,
  );
  const messages = new Map(
    items
      .sort((a, b) => textAt(a, 'lastTimestamp').localeCompare(textAt(b, 'lastTimestamp')))
      .map((event) => [textAt(event, 'involvedObject.name'), stripVTControlCharacters(textAt(event, 'message'))]),
  );
  return claims.flatMap((name) =>
    messages.has(name) ? `The volume ${name} was not created: ${messages.get(name)}` : [],
  );
}

export async function lastLinesOf(
  flags: ClientFlags,
  { metadata: { namespace, name } }: Pod,
  container: string,
): Promise<string[]> {
  const client = openClient(flags);
  async function log(previous: boolean): Promise<string> {
    const { status, body } = await client.send(
      'GET',
      `/api/v1/namespaces/${namespace}/pods/${name}/log?container=${container}&tailLines=${logLines}&limitBytes=16384&previous=${previous}`,
    );
    return status === 200 ? stripVTControlCharacters(body).trimEnd() : '';
  }
  const lines = (await log(false)) || (await log(true));
  return lines === '' ? [] : [`Last lines of ${name}:`, ...lines.split('\n').map((line) => `  | ${line}`)];
}

/** The other paths in an Ingress from `x-shoal` lead to other services. */
function addressesServedBy(ingress: KubeObject): string[] {
  return routesOf(ingress)
    .filter(({ path }) => path === '/' || isFromLabels(ingress))
    .map(({ host, path }) => (host === '' ? 'port 80 of every node' : `https://${host}${path.replace(/^\/$/, '')}`));
}

export async function addressLines(client: Client, { units, namespace }: Plan): Promise<string[]> {
  const width = Math.max(...units.map(({ name }) => name.length));
  // A path is served only once the service that has its domain is deployed too.
  const ingresses = ahead(client.list(kinds.ingress, { namespace }));
  async function linesOf({ name, network }: Plan['units'][number]): Promise<string[]> {
    const domains = (network as readonly KubeObject[])
      .filter(({ kind }) => kind === 'Ingress')
      .flatMap(addressesServedBy);
    const balancer = network.find((object) => textAt(object, 'spec.type') === 'LoadBalancer');
    const ports = balancer === undefined ? [] : await publishedAt(client, name, balancer);
    const shared = [...sharedAddressesOf(name, (await ingresses).items).keys()].map((address) => `https://${address}`);
    return [...new Set([...domains, ...shared, ...ports])].map((address) => `${name.padEnd(width)}  ${address}`);
  }
  const [lines, classes] = await Promise.all([
    Promise.all(units.map(linesOf)),
    listIfAllowed(client, { apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass' }),
  ]);
  if (classes?.length === 0 && units.some(({ network }) => network.some(({ kind }) => kind === 'Ingress')))
    warn('nothing serves domains yet; run `shoal ingress enable --acme YOUR_EMAIL`');
  return lines.flat();
}

function hostsIn({ units }: Plan): string[] {
  const rules = units.flatMap(({ network }) => network.flatMap((object) => listAt(object, 'spec.rules')));
  return [...new Set(rules.map((rule) => textAt(rule, 'host')).filter(Boolean))];
}

/** What the cluster has found at each of the plan's domains so far. */
export async function askForDomains(client: Client, plan: Plan): Promise<readonly DomainStatus[]> {
  const hosts = hostsIn(plan);
  return hosts.length === 0 ? [] : awaitDomains(client, plan.namespace, hosts, 0);
}

/** Says what the cluster finds when it visits each domain. A wrong DNS record is no reason to fail a deployment. */
export async function reportDomains(client: Client, plan: Plan, soFar: readonly DomainStatus[]): Promise<void> {
  const found = soFar.some(isUndecided)
    ? await awaitDomains(client, plan.namespace, hostsIn(plan), domainWaitMs)
    : soFar;
  for (const status of found) (status.state === 'Serving' ? computer().console.log : warn)(describeDomain(status));
}

async function publishedAt(client: Client, name: string, balancer: Manifest): Promise<string[]> {
  const notice = waitNotices();
  return untilChanged(client, [watchOf(balancer)], { pollMs: 500 }, async (waitedMs) => {
    const service = await client.get<Service>(balancer);
    const hosts = (service?.status?.loadBalancer?.ingress ?? []).map(
      (each) => textAt(each, 'ip') || textAt(each, 'hostname'),
    );
    if (hosts.length > 0)
      return (service?.spec.ports ?? []).map((port) => {
        const ports = `${portOrRange(balancer as KubeObject, port)}${port.protocol === 'UDP' ? '/udp' : ''}`;
        return hosts
          .slice(0, 3)
          .map((host) => `${host}:${ports}`)
          .join(', ');
      });
    notice(waitedMs(), `Waiting until the ports of ${name} are published.`);
    if (waitedMs() < addressWaitMs) return undefined;
    const reason =
      conditionOf(service?.status?.conditions, 'shoal.dev/LoadBalancerReady')?.message ??
      'no load balancer has taken them';
    warn(`services.${name}.ports: not published yet: ${reason}`);
    computer().process.exitCode = 1;
    return [];
  });
}

/** The status of the service's Deployment, or that of its DaemonSet under the same names. Empty if it has neither. */
async function countsOf(
  client: ReturnType<typeof openClient>,
  namespace: string,
  service: string,
): Promise<Readonly<Record<string, number | undefined>>> {
  const statusIn = (resource: string): Promise<Record<string, number> | undefined> =>
    client
      .json<{ status?: Record<string, number> }>('GET', `/apis/apps/v1/namespaces/${namespace}/${resource}/${service}`)
      .then(
        ({ status }) => status,
        () => undefined,
      );
  const ofDeployment = await statusIn('deployments');
  if (ofDeployment !== undefined) return ofDeployment;
  const { numberReady, currentNumberScheduled, updatedNumberScheduled } = (await statusIn('daemonsets')) ?? {};
  return { readyReplicas: numberReady, replicas: currentNumberScheduled, updatedReplicas: updatedNumberScheduled };
}
