// Finds what the cluster would refuse or couldn't serve, before anything changes.

import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { hostProgram } from '../../../../cluster/objects/network/node-ports.ts';
import type { KubeObject, Node } from '../../../../cluster/objects/types.ts';
import type { DeployFacts } from '../../../../cluster/state/projects/deploy-facts.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client, Kind } from '../../../../sdk/client.ts';
import { exportOf, mayCreate } from '../live/exports.ts';
import { findIn, isOurs, kinds, tryWrite } from '../live/installed.ts';
import type { Manifest } from '../translate/context.ts';
import { addressesTakenBy, domainAddress, namespaceOf, objectsOf, originOf } from '../translate/translate.ts';
import type { Plan } from '../translate/translate.ts';
import { unplaceable } from './unplaceable.ts';

interface Known {
  readonly facts: DeployFacts & { readonly installed: readonly KubeObject[]; readonly trialNamespace: string };
  readonly cronJobs: readonly KubeObject[];
}

export interface DryRun {
  readonly refusals: string[];
  /** The plan's objects that are already up to date in the cluster. */
  readonly unchanged: readonly Manifest[];
}

/** Returns the refusals. A draft's images aren't pinned yet, so it can't tell which services change. */
export const preflight = async (
  client: Client,
  plan: Plan,
  known: Known,
  { isDraft = false } = {},
): Promise<string[]> => (await tryPlan(client, plan, known, isDraft)).refusals;

export async function tryPlan(
  client: Client,
  plan: Plan,
  { facts, cronJobs }: Known,
  isDraft = false,
): Promise<DryRun> {
  const { takenPorts, routedDomains = {}, trialNamespace } = facts;
  const installed = [...facts.installed, ...cronJobs];
  async function attempt(object: Manifest): Promise<{ object: Manifest; changes: boolean; complaint?: string }> {
    try {
      return { object, changes: await tryWrite(client, object, findIn(installed, object), trialNamespace) };
    } catch (error) {
      if (error instanceof ApiError && error.code < 500) return { object, changes: true, complaint: error.message };
      throw error;
    }
  }
  const [namespace, taken, nodes, attempts] = await Promise.all([
    client.get(namespaceOf(plan)),
    addressesInUse(client, plan.namespace),
    listIfAllowed(client, nodeKind),
    Promise.all(objectsOf(plan).map(attempt)),
  ]);
  if (namespace?.metadata.deletionTimestamp !== undefined)
    return { refusals: [`name: the namespace ${plan.namespace} is being deleted; try again later`], unchanged: [] };
  const unchanged = attempts.filter(({ changes }) => !changes).map(({ object }) => object);
  const refusals = nodes === null ? [] : unplaceable(plan, nodes, installed, isDraft ? objectsOf(plan) : unchanged);
  // A service on the host's network may be that program.
  const usesHosts = [...installed, ...objectsOf(plan)].some(
    (each) => at(each, 'spec.template.spec.hostNetwork') === true,
  );
  function addressClash(object: Manifest, added: ReadonlySet<string>): string | undefined {
    const address = addressesTakenBy(object).find((each) => taken.has(each));
    const holder = taken.get(address ?? '');
    if (holder !== undefined)
      return `${address} is taken by ${holder.kind} ${holder.metadata.namespace}/${holder.metadata.name}`;
    const [host, route] = Object.entries(routedDomains).find(([each]) => added.has(domainAddress(each))) ?? [];
    return host && `${domainAddress(host)} is taken by ${route}`;
  }
  async function objectionTo(object: Manifest): Promise<string | undefined> {
    const existing = findIn(installed, object),
      what = `${object.kind} ${plan.namespace}/${object.metadata.name}`;
    if (existing !== undefined && !isOurs(existing))
      return `${what} was not made by \`shoal deploy\`; delete it, or choose another --project-name`;
    if (existing?.metadata.deletionTimestamp !== undefined) return `${what} is being deleted; try again later`;
    const added = new Set(addressesTakenBy(object)).difference(new Set(addressesTakenBy(existing ?? {})));
    const clash = addressClash(object, added);
    if (clash !== undefined) return `${clash}; change \`ports\`, or give the service a domain of its own in x-shoal`;
    // One port that can't be had would close all ports of the Service.
    const [port, user] = Object.entries(takenPorts).find(([each]) => added.has(`port ${each}`)) ?? [];
    if (port !== undefined && !(usesHosts && user === hostProgram))
      return `port ${port} on the nodes is used by ${user}; publish another port${user === hostProgram ? ', or stop that program first' : ''}`;
    const share = exportOf(plan, object);
    if (share !== undefined && existing === undefined && !(await mayCreate(client, share)))
      return `only an administrator can give a namespace an NFS export; ask one to deploy this file once, with --project-name ${plan.namespace}`;
    const className = existing === undefined ? textAt(object, 'spec.storageClassName') : '';
    if (
      className !== '' &&
      (await listIfAllowed(client, storageClassKind))?.every(({ metadata }) => metadata.name !== className)
    )
      return `there is no StorageClass "${className}"; set x-shoal.class to one of \`kubectl get storageclass\``;
    return undefined;
  }
  for (const { object, complaint } of attempts) {
    const objection = (await objectionTo(object)) ?? complaint;
    if (objection !== undefined) refusals.push(`${originOf(object)}: ${objection}`);
  }
  return { refusals, unchanged };
}

const storageClassKind = { apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass' };
export const nodeKind = { apiVersion: 'v1', kind: 'Node' };

/** Lists a kind in all namespaces. Null for a user whose rights end at the project's namespace. */
export const listIfAllowed = <T extends KubeObject>(client: Client, kind: Kind): Promise<T[] | null> =>
  client.list<T>(kind).then(
    ({ items }) => items,
    (error: unknown) => {
      if (error instanceof ApiError && error.code === 403) return null;
      throw error;
    },
  );

/** Other namespaces' domains, and their ports on the nodes. A load balancer with its own address takes none of those. */
export async function addressesInUse(client: Client, namespace: string): Promise<ReadonlyMap<string, KubeObject>> {
  const [nodes, services, ingresses] = await Promise.all([
    listIfAllowed<Node>(client, nodeKind),
    listIfAllowed(client, kinds.service),
    listIfAllowed(client, kinds.ingress),
  ]);
  const nodeAddresses = new Set(
    nodes?.flatMap((node) => listAt(node, 'status.addresses').map((each) => textAt(each, 'address'))),
  );
  const onNodes = (services ?? []).filter((service) =>
    listAt(service, 'status.loadBalancer.ingress').some((each) => nodeAddresses.has(textAt(each, 'ip'))),
  );
  return new Map(
    [...onNodes, ...(ingresses ?? [])]
      .filter(({ metadata }) => metadata.namespace !== namespace)
      .flatMap((object) => addressesTakenBy(object).map((each) => [each, object])),
  );
}
