// Decides which object is at fault when a request fails on its way to a pod, and builds the message.

import type { NetworkPolicy } from '../../../../../cluster/objects/kinds/network-policy.ts';
import type { Service, ServicePort } from '../../../../../cluster/objects/types.ts';
import type { YamlPath } from '../../../../../cluster/objects/values/yaml.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { idOf, titleOf } from '../../../file/surroundings/objects.ts';
import type { Identity } from '../../../file/surroundings/objects.ts';
import { causeAt } from '../../cause.ts';
import type { Cause, CauseKind } from '../../cause.ts';
import type { DeadEnd, Refusal, Route } from './hops.ts';
import type { Client, Path } from './paths.ts';
import type { Blockade } from './policies.ts';

export interface Fault {
  readonly kind: 'endpoints' | 'reference' | 'network';
  /** The object that the finding is reported for. */
  readonly subject: Identity;
  /** The rest of a sentence that begins with the subject's kind and name. */
  readonly text: string;
  readonly cause: Cause;
}

export const inDoubt = (fault: Fault, isInDoubt = true): Fault =>
  isInDoubt ? { ...fault, cause: { ...fault.cause, inDoubt: true } } : fault;

export const serviceNamedBy = ({ namespace, service }: Path): Identity => ({
  kind: 'Service',
  metadata: { namespace, name: service },
});

export function clientText(client: Client): string {
  if (client.type === 'unknown') return 'every client';
  return client.type === 'outside' ? 'clients outside the cluster' : titleOf(client.object);
}

const clientId = (client: Client): string => ('object' in client ? idOf(client.object) : client.type);

export function serviceFault(kind: CauseKind, service: Service, field: YamlPath, text: string, detail?: string): Fault {
  return { kind: 'endpoints', subject: service, text, cause: { ...causeAt(kind, service, field), detail } };
}

export function targetField({ spec }: Service, via: ServicePort): YamlPath {
  const index = spec.ports?.indexOf(via) ?? -1;
  return index < 0 ? ['spec', 'ports'] : ['spec', 'ports', index, 'targetPort'];
}

/**
 * Builds the fault for a missing Service or port. `wasWithdrawn` means that the release removed it, in which case the
 * Service is blamed rather than the client workload.
 */
export function deadEndFault(path: Path, end: DeadEnd, wasWithdrawn: boolean): Fault {
  const { client, service, port } = path;
  const named = serviceNamedBy(path);
  const isPort = end === 'missing-port';
  const address = isPort ? `${service}:${port}` : service;
  const detail = `${path.namespace}/${address}`;
  if (client.type === 'workload' && wasWithdrawn) {
    const text = isPort
      ? `loses a port in the upgrade, but ${clientText(client)} still names ${address}`
      : `is deleted by the upgrade, but is still named by ${clientText(client)}`;
    const cause = { ...causeAt(end, named, isPort ? ['spec', 'ports'] : undefined), detail };
    return { kind: 'reference', subject: named, text, cause };
  }
  const subject = 'object' in client ? client.object : named;
  const field = client.type === 'gateway' ? [...client.field, ...(isPort ? ['port'] : [])] : undefined;
  const text = isPort
    ? `sends to the port ${port}, which the Service ${service} doesn't have`
    : `sends to the Service ${service}, which the manifests don't have`;
  return { kind: 'reference', subject, text, cause: { ...causeAt(end, subject, field), detail } };
}

/**
 * Builds the fault for a request that a Service's selector, its target port or a NetworkPolicy keeps from some pods.
 * `pods` describes them, such as `the ready pods of Deployment web`.
 */
export function refusalFault({ path, service }: Route, refusal: Refusal, pods: string): Fault {
  if (refusal.hop === 'selector')
    return serviceFault('selector', service, ['spec', 'selector'], `has no endpoints: its selector misses ${pods}`);
  if (refusal.hop === 'policy') {
    const port = refusal.port === undefined ? '' : `port ${refusal.port.number} of `;
    const what = `${port}${pods}, behind ${titleOf(service)}`;
    const kind = refusal.blockade.type === 'Ingress' ? 'ingress-policy' : 'egress-policy';
    return policyFault(kind, refusal.blockade, path.client, what, `${clientId(path.client)} ${idOf(service)}`);
  }
  const { via } = refusal;
  const target = via.targetPort ?? via.port;
  if (refusal.hop === 'port-name' && refusal.otherProtocol !== undefined) {
    const text = `has no endpoints for its port ${via.port}: that port is ${via.protocol ?? 'TCP'}, but the port ${target} of ${pods} is ${refusal.otherProtocol}`;
    return serviceFault('port-protocol', service, targetField(service, via).slice(0, 3), text, String(target));
  }
  const protocol = via.protocol === undefined || via.protocol === 'TCP' ? '' : `${via.protocol} `;
  const text =
    refusal.hop === 'port-name'
      ? `has no endpoints for its port ${via.port}: ${pods} have no ${protocol}port named ${target}`
      : `sends to the ${protocol}port ${refusal.port.number}, which ${pods} don't declare`;
  return serviceFault(refusal.hop, service, targetField(service, via), text, String(target));
}

export function policyFault(kind: CauseKind, blockade: Blockade, client: Client, what: string, detail: string): Fault {
  const { lapsed, policies } = blockade;
  const ranked = policies.toSorted((a, b) => blameOf(b, blockade) - blameOf(a, blockade));
  const policy = lapsed ?? (ranked[0] as NetworkPolicy);
  const others = ranked.filter((each) => each !== policy);
  const who = lapsed ? `no longer applies, so ${titleOf(others[0] ?? policy)} cuts` : 'cuts';
  const text = `${who} ${clientText(client)} off from ${what}: no policy in the manifests allows that traffic`;
  const sharedWith = others.length > 0 ? others.map(idOf) : undefined;
  return { kind: 'network', subject: policy, text, cause: { ...causeAt(kind, policy, ['spec']), detail, sharedWith } };
}

/**
 * Scores how likely a policy is to be the culprit: changed policies first, then those with a pod selector, then those
 * with rules.
 */
function blameOf({ metadata, spec }: NetworkPolicy, { type }: Blockade): number {
  const rules = (type === 'Ingress' ? spec?.ingress : spec?.egress) ?? [];
  const isChanged = (metadata.generation ?? 1) > 1;
  const isSpecific = Object.keys(spec?.podSelector ?? {}).length > 0;
  return Number(isChanged) * 4 + Number(isSpecific) * 2 + Number(rules.length > 0);
}

export const podsText = (workload: ObjectInput, adjective = ''): string =>
  `the ${adjective}${adjective && ' '}pods of ${titleOf(workload)}`;
