// Checks that requests that used to succeed keep succeeding. Each request path (a client and the Service port that it
// calls) remembers the pod that last answered it, and is rechecked when that pod, its Service or a NetworkPolicy
// changes. The writes of one install, upgrade or rollback count as a single step.

import { policiesFor } from '../../../../../actors/agents/podnetwork/policy.ts';
import { objectKey } from '../../../../../cluster/ids.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import { matchesLabels } from '../../../../../cluster/objects/selector.ts';
import type { Pod, Service } from '../../../../../cluster/objects/types.ts';
import { podsMatching } from '../../../../../cluster/state/pods-by-label.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { idOf, namespaceOf, ofKind, pathOf, templateOf, titleOf } from '../../../file/surroundings/objects.ts';
import { dataFinder } from '../../../file/surroundings/settings.ts';
import { measuredWorkloadOf, currentVersion, isAvailable } from '../../applications.ts';
import type { Workload } from '../../applications.ts';
import type { AnyCluster } from '../../any-cluster.ts';
import type { Report } from '../applications.ts';
import type { Causes } from '../causes.ts';
import { reportDependents } from '../dependents.ts';
import { faultsAtRest, repliesTo, versionOf } from './at-rest.ts';
import { inDoubt, podsText, refusalFault } from './faults.ts';
import type { Fault } from './faults.ts';
import { isOpaque, routeOf, send } from './hops.ts';
import type { DeadEnd, Route } from './hops.ts';
import type { Server } from './listening.ts';
import { namedPaths, pathKeyOf, pathsInto, podFrom, serviceKeyOf } from './paths.ts';
import type { Path } from './paths.ts';
import { isPrivateBlock, namespaceMatcher } from './policies.ts';
import type { Network } from './policies.ts';
import { deadEndOf, exposureLossOf, lossOf, suspicionOf, withdrawalOf } from './regressions.ts';
import type { Fate, Success } from './regressions.ts';

interface Tracked {
  path: Path;
  last: Success | undefined;
  isUp: boolean;
}

/**
 * Starts watching the request paths. Returns a function that reports the paths that never worked; call it last, so that
 * those reports don't crowd out other symptoms.
 */
export function watchReachability(cluster: AnyCluster, causes: Causes, report: Report): () => void {
  const { events } = cluster;
  const services = (): readonly Service[] => list<Service>(cluster.state(), resources.services);
  const originMs = cluster.nowMs();
  const formerServices = new Map(services().map((each) => [pathOf(each), each]));
  let version = versionOf(cluster.written);
  let mayMatch = namespaceMatcher(cluster.written);
  let named = pathsIn(cluster.written);
  const formerClients = Map.groupBy(named, serviceKeyOf);
  let clients = formerClients;
  let tracked = new Map<string, Tracked>();
  /**
   * The ConfigMap and Secret data of the pods that were running when an upgrade or rollback began, by pod uid. Newer
   * pods use the current data.
   */
  let startedWith = new Map<string, Server['dataOf']>();
  let dataIn = currentData();
  let isWriting = false;
  let hasReleased = false;

  const network = (): Network => ({
    state: cluster.state(),
    mayMatch,
    mayHoldPods: isPrivateBlock,
    mayShareNamespace: true,
  });

  function pathsIn(objects: readonly ObjectInput[]): Path[] {
    return namedPaths(objects, [...formerServices.values(), ...ofKind<Service>(objects, 'Service')]);
  }

  function currentData(): ReturnType<typeof dataFinder> {
    return dataFinder(list(cluster.state(), resources.configMaps));
  }

  function tell(fault: Fault | undefined, server?: Server): void {
    if (fault === undefined) return;
    const { kind, subject, text, cause } = fault;
    // Scenarios without `standIns` remove Services and replicas on purpose, so report only definite losses of endpoints.
    if (!cluster.spec.standIns && (kind !== 'endpoints' || cause.inDoubt)) return;
    const worse = cause.kind === 'path-removed' ? 0 : 1 + Number(!cause.inDoubt);
    const found = { kind, text, cause, worse, subject: titleOf(subject), object: idOf(subject), atMs: cluster.nowMs() };
    const field = cause.object === found.object ? cause.field : undefined;
    const ends = [causes.lastWrite(subject), server && causes.lastWrite(server.workload)];
    report({ ...found, ...(field && { field }) }, ends);
  }

  function templateServer(workload: ObjectInput | null): Server | undefined {
    const template = workload && templateOf(workload);
    if (!workload || !template) return undefined;
    return { workload, pod: podFrom(workload, template), dataOf: dataIn(namespaceOf(workload)) };
  }

  function fateOf({ server: { workload } }: Success): Fate {
    return {
      template: templateServer(currentVersion(cluster.state(), workload as Workload)),
      oldTemplate: templateServer(workload),
      isRenewedHook: causes.deletionOf(workload.metadata.uid)?.cause === 'hook-recreated',
    };
  }

  function answerOn(route: Route, last: Success | undefined): Success | undefined {
    const state = cluster.state();
    const { metadata, spec } = route.service;
    for (const pod of podsMatching(state, metadata.namespace ?? '', { matchLabels: spec.selector ?? {} })) {
      // Only ready, long-running pods count as servers. A Job's pods exit without being replaced.
      if (!isAvailable(cluster, pod) || pod.spec.restartPolicy !== 'Always') continue;
      const known = last?.server.workload;
      const owner = measuredWorkloadOf(state, pod) ?? known ?? pod;
      // Keep the version of the workload that first answered, to compare it with the version that replaces it.
      const workload = known !== undefined && known.metadata.uid === owner.metadata.uid ? known : owner;
      const server = { pod, workload, dataOf: startedWith.get(pod.metadata.uid) ?? dataIn(namespaceOf(pod)) };
      const answer = send(network(), route, server);
      if (answer.hop !== 'answer') continue;
      const { client } = route.path;
      const Egress = client.type === 'workload' ? policiesFor(state, client.pod, 'Egress') : [];
      return { route, server, answer, policies: { Ingress: policiesFor(state, pod, 'Ingress'), Egress } };
    }
    return undefined;
  }

  function follow(entry: Tracked): void {
    const { path, last, isUp } = entry;
    const route = routeOf(cluster.state(), path);
    entry.isUp = false;
    if (typeof route === 'string') return reachDeadEnd(entry, route);
    if (isOpaque(route.service)) {
      const hasLostSelector = last !== undefined && path.client.type === 'unknown' && !route.service.spec.externalName;
      if (hasLostSelector) tell(inDoubt(refusalFault(route, { hop: 'selector' }, podsText(last.server.workload))));
      entry.last = undefined;
      return;
    }
    const success = answerOn(route, last);
    if (success !== undefined) {
      if (last !== undefined && hasReleased) compare(last, success);
      entry.last = success;
      entry.isUp = true;
    } else if (last !== undefined) {
      const loss = isRedirected(path, last) ? lastingRefusal(route) : lossOf(network(), route, last, fateOf(last));
      tell(loss, last.server);
      if (loss === undefined && isUp && path.client.type === 'unknown')
        reportDependents(cluster, causes, report, route.service, last.server.pod);
    }
  }

  /**
   * Whether the client workload now calls a different address. The client's old pods keep calling the old address, so
   * the new one only has to work for the new pods.
   */
  const isRedirected = (path: Path, last: Success): boolean =>
    path.client.type === 'workload' && pathKeyOf(path) !== pathKeyOf(last.route.path);

  function lastingRefusal(route: Route): Fault | undefined {
    const [best] = repliesTo(network(), version, route);
    if (best === undefined || best.outcome.hop === 'answer') return undefined;
    const { client } = route.path;
    const isCertain = client.type === 'workload' && client.isAddress && best.outcome.hop === 'policy';
    return inDoubt(refusalFault(route, best.outcome, podsText(best.server.workload)), !isCertain);
  }

  /** Looks for regressions on a path that still gets an answer. */
  function compare(before: Success, now: Success): void {
    const { client } = now.route.path;
    const oldClient = before.route.path.client;
    if (client.type === 'unknown') {
      const isSame =
        before.server.pod.metadata.uid === now.server.pod.metadata.uid && before.route.service === now.route.service;
      if (isSame) return;
      const hasGateway = clients.get(serviceKeyOf(now.route.path))?.some((each) => each.client.type === 'gateway');
      tell(exposureLossOf(before.route, now.route, hasGateway === true));
      tell(suspicionOf(before, now, fateOf(before)), now.server);
    } else if (oldClient !== client && oldClient.type === 'workload' && !isRedirected(now.route.path, before)) {
      const route = { ...now.route, path: before.route.path };
      const outcome = send(network(), route, now.server);
      if (outcome.hop !== 'policy') return;
      const fault = refusalFault(route, outcome, podsText(now.server.workload));
      tell(inDoubt({ ...fault, text: `${fault.text}. That lasts until the client's old pods are replaced` }));
    }
  }

  function reachDeadEnd({ path, last }: Tracked, end: DeadEnd): void {
    const key = serviceKeyOf(path);
    const former = formerServices.get(key);
    if ('object' in path.client) return tell(deadEndOf(path, end, former, last && fateOf(last)));
    // Report a removed path only if it existed at the start of the run. A path that an upgrade added may be removed by
    // a rollback.
    const wasThere = former !== undefined && pathsInto(former).some((each) => pathKeyOf(each) === pathKeyOf(path));
    if (last === undefined || path.client.type !== 'unknown' || !wasThere) return;
    const service = get<Service>(cluster.state(), objectKey(resources.services, path.namespace, path.service));
    const known = { before: formerClients.get(key) ?? [], now: clients.get(key) ?? [] };
    tell(withdrawalOf(last, service, known, fateOf(last)));
  }

  function followAll(): void {
    dataIn = currentData();
    const paths = new Map([...named, ...services().flatMap(pathsInto)].map((path) => [pathKeyOf(path), path]));
    const before = tracked;
    const gone = [...before].flatMap(([key, entry]) => (paths.has(key) || entry.last === undefined ? [] : entry));
    const bySlot = new Map(gone.map((entry) => [entry.path.slot, entry.last]));
    tracked = new Map();
    for (const [key, path] of paths) {
      const inherited = { last: 'object' in path.client ? bySlot.get(path.slot) : undefined, isUp: false };
      tracked.set(key, { ...(before.get(key) ?? inherited), path });
    }
    // Recheck removed paths for the `unknown` client, which isn't upgraded and so still uses the old address.
    for (const entry of gone.filter(({ path }) => path.client.type === 'unknown')) follow(entry);
    tracked.forEach(follow);
  }

  function followPods(pods: readonly Pod[]): void {
    if (isWriting || pods.length === 0) return;
    for (const entry of tracked.values()) {
      const { path, last, isUp } = entry;
      const concerns = ({ metadata }: Pod): boolean => {
        if (isUp) return metadata.uid === last?.server.pod.metadata.uid;
        const service = get<Service>(cluster.state(), objectKey(resources.services, path.namespace, path.service));
        return service?.spec.externalName !== undefined || matchesLabels(service?.spec.selector, metadata.labels);
      };
      if (pods.some(concerns)) follow(entry);
    }
  }

  events.on('writing', (isBeginning) => {
    isWriting = isBeginning;
    if (!isBeginning) return followAll();
    const pods = list<Pod>(cluster.state(), resources.pods);
    const dataOf = (pod: Pod): Server['dataOf'] => startedWith.get(pod.metadata.uid) ?? dataIn(namespaceOf(pod));
    startedWith = new Map(pods.map((pod) => [pod.metadata.uid, dataOf(pod)]));
  });
  events.on('released', (objects) => {
    hasReleased = true;
    version = versionOf(objects);
    mayMatch = namespaceMatcher(objects);
    named = pathsIn(objects);
    clients = Map.groupBy(named, serviceKeyOf);
  });
  events.on('commit', (changes) => {
    if (isWriting) return;
    const objects = changes.map(({ object }) => object);
    if (objects.some(({ kind }) => kind === 'Service' || kind === 'NetworkPolicy')) followAll();
    else followPods(ofKind<Pod>(objects, 'Pod'));
  });
  events.on('containers', (pod) => followPods([pod]));
  events.on('reachability', () => isWriting || tracked.forEach(follow));
  followAll();

  const faults = faultsAtRest(
    network(),
    version,
    [...tracked.values()].map(({ path }) => path),
  );
  return () => {
    for (const { kind, subject, text, cause } of faults) {
      const found = { kind, text, cause, subject: titleOf(subject), object: idOf(subject), atMs: originMs };
      const variant = `${cause.kind} ${cause.detail}`;
      report(
        {
          ...found,
          ...(cause.field && { field: cause.field }),
          variant,
          isFromSetUp: true,
          worse: Number(!cause.inDoubt),
        },
        [],
      );
    }
  };
}
