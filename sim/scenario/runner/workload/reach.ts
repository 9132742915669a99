// How a workload's clients reach the applications of a simulated cluster. They stand outside it, as users do: no fault
// stops them, they reach both sides of a partition between nodes, and no NetworkPolicy applies to them.

import { present } from '../../../../cluster/assert.ts';
import { isReady } from '../../../../cluster/objects/conditions.ts';
import { clusterDomain } from '../../../../cluster/objects/kinds/pod-dns.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { serviceNameFor } from '../../../../cluster/objects/network/service-annotations.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { objectName } from '../../../../cluster/objects/records/projects/object-name.ts';
import { matchesLabels } from '../../../../cluster/objects/selector.ts';
import type { Pod, Service } from '../../../../cluster/objects/types.ts';
import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import { workloadOf } from '../../../../cluster/state/applications/applications.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Endpoint } from '../../../programs/kernel/socket.ts';
import type { Machine } from '../../../world/machine.ts';
import { serviceLabel } from '../../file/template-replicas.ts';
import { clientsName } from '../calls/reach.ts';
import type { Reach } from '../calls/reach.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { containerOf } from '../last-commands.ts';
import { displayName } from '../result.ts';
import { Namesakes } from './namesakes.ts';

export interface ClusterReach extends Reach {
  /** The pod with this uid. Without one, the pod that a module has heard from since then, if that was only one. */
  serverName(uid: string | undefined, sinceMs: number): string | undefined;
  /** What a URL or a command can name. */
  serviceNames(): string[];
}

/** From a range that is reserved for documentation. */
const clientsIp = '192.0.2.1';
const answerBytesMax = 4 * 2 ** 20;

/** Call it before the applications start. */
export function reachOf(cluster: Cluster): ClusterReach {
  const { world, loop, state, nowMs } = cluster;
  const kernel = present(cluster.kernel, 'the kernel');
  const random = createRandom(hash32(cluster.spec.seed, hashText('clients')));
  /** Both by the pod's uid. */
  const names = new Map<string | undefined, string>();
  const heardMs = new Map<string, number>();
  const namesakes = { services: new Namesakes(), pods: new Namesakes() };
  /** The names that have stood for pods, and so never stand for another pod's container. */
  const podNames = new Set<string>();
  let stoppedMs = -Infinity;

  cluster.events.on('activity', (activity) => {
    if (activity.kind === 'start')
      names.set(activity.program.pod.metadata.uid, displayName(activity.program.pod.metadata));
    if (activity.kind === 'stop') stoppedMs = nowMs();
    if (activity.kind !== 'receive' || !activity.socket.end.isOutside) return;
    const sender = activity.socket.peer?.end;
    if (sender?.pod !== undefined && !sender.isOutside) heardMs.set(sender.pod, nowMs());
  });

  const works = ({ name, life, podNetwork }: Machine): boolean =>
    life?.paused === false && podNetwork.plan() !== null && !cluster.offline.has(name);
  const end: Endpoint = {
    // Like a load balancer, it takes the routes of Services from a node that works.
    get machine() {
      return world.machines.find(works) ?? world.machine(1);
    },
    node: clientsName,
    pod: clientsName,
    ip: clientsIp,
    random,
    isOutside: true,
    isUp: () => true,
  };

  return {
    kernel,
    end,
    answerBytesMax,
    nowMs,
    after: loop.after,
    wake: loop.wake,
    hasStoppedSince: (ms) => stoppedMs >= ms,
    addressesOf: (name) => addressesOf(state(), name, namesakes),
    containerOf(service) {
      const name = objectName(service);
      const running = kernel.programs();
      const ofService = running.filter(({ pod }) => namesOf(state(), pod).includes(name));
      if (ofService.length > 0) podNames.add(name);
      const inPods = podNames.has(name) ? ofService : running;
      const named = inPods.filter((each) => each.name === name);
      const found = named.length > 0 ? named : ofService.filter((each) => each.name === containerOf(each.pod));
      const meant = namesakes.pods.choose(service, found, ({ pod }) => pod);
      return meant[random.below(meant.length)];
    },
    serverName(uid, sinceMs) {
      if (uid !== undefined) return names.get(uid);
      const senders = [...heardMs].filter(([, atMs]) => atMs >= sinceMs);
      return senders.length === 1 ? names.get(senders[0]?.[0]) : undefined;
    },
    serviceNames() {
      const ofPods = kernel.programs().map(({ pod }) => workloadOf(state(), pod).name);
      const services = list<Service>(state(), resources.services).filter(({ spec }) => spec.selector !== undefined);
      return [...new Set([...services.map(({ metadata }) => metadata.name), ...ofPods])].sort();
    },
  };
}

const namesOf = (state: State, pod: Pod): (string | undefined)[] => [
  pod.metadata.name,
  pod.metadata.labels?.[serviceLabel],
  workloadOf(state, pod).name,
];

/** As cluster DNS answers, except that a short name may be in any namespace, and may also be a workload's or a pod's. */
function addressesOf(state: State, host: string, namesakes: Record<'services' | 'pods', Namesakes>): string[] {
  if (/^[\d.]+$/.test(host)) return [host];
  const name = host.replace(`.${clusterDomain}`, '').replace(/\.svc$/, '');
  const pods = list<Pod>(state, resources.pods).filter(isActive);
  const ipsOf = (some: readonly Pod[]): string[] => some.flatMap(({ status }) => status?.podIP || []);
  const services = list<Service>(state, resources.services);
  const ofName = services.filter(({ metadata }) => metadata.name === name || metadata.name === serviceNameFor(name));
  const meant = namesakes.services.choose(name, ofName, (service) => service);
  for (const service of services) {
    const { metadata, spec } = service;
    const spellings = [metadata.name, `${metadata.name}.${metadata.namespace}`];
    const isNamed = name === spellings[1] || meant.includes(service);
    if (isNamed && spec.clusterIP !== 'None') return spec.clusterIP ? [spec.clusterIP] : [];
    const members = pods.filter(
      (pod) =>
        pod.metadata.namespace === metadata.namespace &&
        spec.selector !== undefined &&
        matchesLabels(spec.selector, pod.metadata.labels),
    );
    if (isNamed) return ipsOf(members.filter((pod) => spec.publishNotReadyAddresses || isReady(pod)));
    const member = members.find((pod) => spellings.some((each) => name === `${pod.spec.hostname}.${each}`));
    if (member !== undefined) return ipsOf([member]);
  }
  const named = pods.filter((pod) => namesOf(state, pod).includes(objectName(name)) || pod.spec.hostname === name);
  return ipsOf(namesakes.pods.choose(name, named, (pod) => pod));
}
