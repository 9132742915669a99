// Compares a request's outcome with its last success, and says which change broke it.

import { numberAt } from '../../../../../cluster/objects/fields.ts';
import type { NetworkPolicy, PolicyType } from '../../../../../cluster/objects/kinds/network-policy.ts';
import type { Service } from '../../../../../cluster/objects/types.ts';
import type { YamlPath } from '../../../../../cluster/objects/values/yaml.ts';
import { idOf, podSpecPathOf, titleOf } from '../../../file/surroundings/objects.ts';
import { programOf } from '../../../file/surroundings/settings.ts';
import { causeAt, stepsOf } from '../../cause.ts';
import type { CauseKind } from '../../cause.ts';
import { isRecreated } from '../requirements.ts';
import type { Workload } from '../../applications.ts';
import { clientText, deadEndFault, inDoubt, podsText, refusalFault, serviceFault, targetField } from './faults.ts';
import type { Fault } from './faults.ts';
import { send } from './hops.ts';
import type { Answer, DeadEnd, Refusal, Route } from './hops.ts';
import { evidenceOf, isSameProgram, listensAsBefore, movedSetting } from './listening.ts';
import type { Server } from './listening.ts';
import { isExposed, serviceKeyOf } from './paths.ts';
import type { Path } from './paths.ts';
import type { Network } from './policies.ts';

/** A record of the last request that succeeded on a path from a client to a Service. */
export interface Success {
  readonly route: Route;
  readonly server: Server;
  readonly answer: Answer;
  /** The NetworkPolicies that applied to the client (Egress) and to the server (Ingress). */
  readonly policies: Readonly<Record<PolicyType, readonly NetworkPolicy[]>>;
}

/** What the upgrade or rollback did to the workload that last answered the request. */
export interface Fate {
  /** The workload's current pod template. Absent if the workload was deleted. */
  readonly template: Server | undefined;
  /** The template of the pod that last answered the request. */
  readonly oldTemplate: Server | undefined;
  readonly isRenewedHook: boolean;
}

/**
 * Finds why no ready pod answers the request. Undefined if the pods are merely down, because that is reported as their
 * application's outage.
 */
export function lossOf(network: Network, route: Route, last: Success, fate: Fate): Fault | undefined {
  const { service } = route;
  const { workload } = last.server;
  const { template, oldTemplate } = fate;
  const now = send(network, route, last.server);
  if (now.hop !== 'answer') return lossOfOldPods(network, route, last, withLapsedPolicy(now, last), template);
  const blame = (kind: CauseKind, field: string[], text: string): Fault => ({
    kind: 'endpoints',
    subject: service,
    text: `loses all its endpoints: ${titleOf(workload)} ${text}`,
    cause: causeAt(kind, workload, field),
  });
  if (fate.isRenewedHook)
    return blame(
      'hook-recreated',
      ['metadata', 'annotations'],
      'is a hook, which each release deletes and creates anew',
    );
  if (template === undefined) {
    const text = 'is deleted before other pods are ready';
    return workload.kind === 'Pod' ? undefined : blame('workload-deleted', ['metadata', 'name'], text);
  }
  if (numberAt(template.workload, 'spec.replicas') === 0)
    return inDoubt(blame('scaled-to-zero', ['spec', 'replicas'], 'is scaled to 0'), !isNamed(route.path));
  const lasting = send(network, route, template);
  // Report nothing if the Service didn't match the old template either: it selects labels that pods get at run time.
  if (lasting.hop === 'answer' || !oldTemplate || send(network, route, oldTemplate).hop !== 'answer') return undefined;
  const wasStated = last.answer.evidence === 'declared' || last.answer.evidence === 'probed';
  const mayListen = lasting.hop === 'port-closed' && (!wasStated || listensAsBefore(last.server, template));
  return inDoubt(
    refusalFault(route, withLapsedPolicy(lasting, last), podsText(workload, 'new')),
    mayListen || mayBeHarmless(route, lasting),
  );
}

function withLapsedPolicy(refusal: Refusal, last: Success): Refusal {
  if (refusal.hop !== 'policy') return refusal;
  const { type, policies } = refusal.blockade;
  const hasRules = ({ spec }: NetworkPolicy): boolean =>
    Boolean((type === 'Ingress' ? spec?.ingress : spec?.egress)?.length);
  const lapsed = last.policies[type].find((each) => hasRules(each) && !policies.map(idOf).includes(idOf(each)));
  return { ...refusal, blockade: { type, policies, lapsed } };
}

/** The fault, if any, when a changed Service or NetworkPolicy keeps the request from the pod that last answered it. */
function lossOfOldPods(
  network: Network,
  route: Route,
  last: Success,
  refusal: Refusal,
  template: Server | undefined,
): Fault | undefined {
  const { workload } = last.server;
  if (template === undefined || send(network, route, template).hop !== 'answer')
    return inDoubt(refusalFault(route, refusal, podsText(workload)), mayBeHarmless(route, refusal));
  const isEndpoint = refusal.hop === 'port-closed' || refusal.hop === 'policy';
  if (isEndpoint && stopsFirst(template.workload as Workload)) return undefined;
  const fault = refusalFault(route, refusal, podsText(workload, 'old'));
  const mayListen = refusal.hop === 'port-closed' && listensAsBefore(last.server, template);
  return inDoubt(
    { ...fault, text: `${fault.text}. That lasts until a new pod is ready` },
    mayListen || mayBeHarmless(route, refusal),
  );
}

/** Whether the workload stops its old pods before it starts new ones, so that every rollout has downtime anyway. */
const stopsFirst = (workload: Workload): boolean =>
  isRecreated(workload) || (workload.kind === 'StatefulSet' && workload.spec.replicas === 1);

const isNamed = ({ client }: Path): boolean =>
  client.type === 'gateway' || (client.type === 'workload' && !client.isOwn);

/** A closed port behind a headless Service may be a false alarm, because clients can use ports that pods don't declare. */
const mayBeHarmless = ({ path, service }: Route, { hop }: Refusal): boolean =>
  hop === 'port-closed' && path.client.type === 'workload' && service.spec.clusterIP === 'None';

/**
 * Finds an uncertain fault where a request still reaches a pod, but the manifests suggest that its program won't
 * answer.
 */
export function suspicionOf(before: Success, now: Success, fate: Fate): Fault | undefined {
  const { service, ports } = now.route;
  const { workload } = now.server;
  if (idOf(workload) !== idOf(before.server.workload)) return takeover(before, now, fate);
  const [via] = ports;
  const oldPort = before.answer.port;
  const { port } = now.answer;
  if (via === undefined || port === undefined || oldPort === undefined) return undefined;
  const suspect = (why: string): Fault => {
    const text = `sends to the port ${port.number}, but ${why}`;
    return inDoubt(serviceFault('port-unconfirmed', service, targetField(service, via), text, String(port.number)));
  };
  if (port.number === oldPort.number) {
    const moved = movedSetting(before.server, now.server, port.number);
    return moved && suspect(`${moved.key} in ${titleOf(workload)} changes from that to ${moved.value}`);
  }
  const wasKnown = (evidenceOf(before.server, port) ?? 'assumed') !== 'assumed';
  if (wasKnown || !isSameProgram(before.server, fate.template ?? now.server)) return undefined;
  const fault = suspect(`${titleOf(workload)} listened on ${oldPort.number}, and its image and settings are the same`);
  // A Service that sends to the same port name as before has only followed the container's declaration.
  const hasFollowed = via.targetPort === before.route.ports[0]?.targetPort;
  const field = hasFollowed ? containerPortField(now.server, via.targetPort) : undefined;
  return field === undefined ? fault : { ...fault, cause: { ...fault.cause, object: idOf(workload), field } };
}

/** Where the workload declares the number of the port with this name. */
function containerPortField({ pod, workload }: Server, portName: string | number | undefined): YamlPath | undefined {
  for (const list of ['containers', 'initContainers'] as const) {
    for (const [container, { ports = [] }] of (pod.spec[list] ?? []).entries()) {
      const index = ports.findIndex(({ name }) => name === portName);
      if (index >= 0)
        return [...stepsOf(podSpecPathOf(workload) ?? 'spec'), list, container, 'ports', index, 'containerPort'];
    }
  }
  return undefined;
}

/** Detects a Service that has switched from a workload that still exists to pods that run a different program. */
function takeover(before: Success, { route, server }: Success, { template }: Fate): Fault | undefined {
  const programs = server.pod.spec.containers.map(programOf);
  const isSame = before.server.pod.spec.containers.some((each) => programs.includes(programOf(each)));
  const isStillSelected = Object.entries(route.service.spec.selector ?? {}).every(
    ([key, value]) => template?.pod.metadata.labels?.[key] === value,
  );
  if (template === undefined || isSame || isStillSelected) return undefined;
  const text = `now selects ${podsText(server.workload)}, which run another program than ${podsText(template.workload)}`;
  return inDoubt(serviceFault('stray-pods', route.service, ['spec', 'selector'], text, idOf(server.workload)));
}

/** The fault, if any, when a client in the manifests refers to a Service or port that doesn't exist. */
export function deadEndOf(path: Path, end: DeadEnd, former: Service | undefined, fate?: Fate): Fault | undefined {
  const { client, port } = path;
  const hadPort = former?.spec.ports?.some((each) => each.port === port || each.name === port) === true;
  if (end === 'missing-service' ? former !== undefined : hadPort) return deadEndFault(path, end, true);
  // The Service or port never existed, so the client must now use a different address. If the workload that used to
  // answer was deleted too, assume that it now runs outside this release.
  if (fate === undefined || (end === 'missing-service' && fate.template === undefined)) return undefined;
  return inDoubt(deadEndFault(path, end, false), client.type === 'workload' && !client.isAddress);
}

/** The request paths from clients in the manifests to one Service, before the upgrade and now. */
export interface Clients {
  readonly before: readonly Path[];
  readonly now: readonly Path[];
}

/**
 * Judges the removal of a Service or port. Whether that matters depends on who used it, and whether the pods still
 * serve it.
 */
export function withdrawalOf(last: Success, service: Service | null, clients: Clients, fate: Fate): Fault | undefined {
  const { path, service: former, ports } = last.route;
  const [via] = ports;
  const usesIt = ({ port }: Path): boolean =>
    service === null || (port !== undefined && (port === via?.port || port === via?.name));
  // Skip this if a known client still uses the address, because that client gets its own finding.
  if (clients.now.some((each) => usesIt(each) && (service === null || !hasPort(service, each.port)))) return undefined;
  const what = service === null ? 'is deleted' : `loses its port ${path.port}`;
  const fault = (kind: CauseKind, text: string): Fault => ({
    kind: 'reference',
    subject: former,
    text: `${what}${text}`,
    cause: { ...causeAt(kind, former, service ? ['spec', 'ports'] : undefined), detail: serviceKeyOf(path) },
  });
  const stranded = service && strandedClient(former, service, clients.now);
  if (stranded) return fault('address-withdrawn', `, and ${clientText(stranded.client)} is told of no other`);
  const { port } = last.answer;
  const isServed = fate.template !== undefined && (port === undefined || evidenceOf(fate.template, port) !== undefined);
  const isRenumbered = service?.spec.ports?.some(({ name }) => name === via?.name) === true;
  if (!isServed && !isRenumbered) return fault('path-removed', ', along with what served it');
  if (former.spec.type === 'LoadBalancer')
    return inDoubt(fault('address-withdrawn', ', so clients outside the cluster lose it'), service === null);
  if (clients.before.some((each) => usesIt(each) && isNamed(each)))
    return fault('path-removed', ', and no client in the manifests still names that');
  return inDoubt(fault('address-withdrawn', ', so any client that still uses it fails'));
}

const hasPort = ({ spec }: Service, port: Path['port']): boolean =>
  spec.ports?.some((each) => each.port === port || each.name === port) === true;

/**
 * After all of a Service's old ports were removed, finds a client that names the Service without a port. Such a client
 * must have used one of the removed ports.
 */
function strandedClient(former: Service, service: Service, paths: readonly Path[]): Path | undefined {
  if (former.spec.ports?.some(({ port }) => hasPort(service, port))) return undefined;
  return paths.find(({ client, port }) => {
    if (client.type !== 'workload' || port !== undefined || client.isOwn || !client.isAddress) return false;
    return !service.spec.ports?.some((each) => client.mentions(each.port));
  });
}

/** Detects a Service that keeps its port, but no longer exposes it outside the cluster in the same way. */
export function exposureLossOf(before: Route, now: Route, hasGateway: boolean): Fault | undefined {
  const { service } = now;
  const { type } = before.service.spec;
  const fault = (field: string, text: string): Fault => ({
    kind: 'reference',
    subject: service,
    text,
    cause: causeAt('address-withdrawn', service, ['spec', field]),
  });
  const isKept = type === 'LoadBalancer' ? service.spec.type === type : isExposed(service);
  if (!isExposed(before.service) || (!isKept && hasGateway)) return undefined;
  if (!isKept) return inDoubt(fault('type', `is no longer a ${type}, so clients outside the cluster lose it`));
  const [from, to] = [before, now].map(({ ports }) => ports[0]?.nodePort);
  if (type !== 'NodePort' || from === to) return undefined;
  return fault('ports', `moves its node port from ${from} to ${to}, so clients outside the cluster lose it`);
}
