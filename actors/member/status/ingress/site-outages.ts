// Marks the domains whose site is fully or partly down.
//
// Without a quorum the state stops updating, and may show lost pods as ready. This peer then also uses local knowledge:
// which members it can't reach, and which fenced pods can't have had their leases renewed.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import type { DomainStatus } from '../../../../cluster/objects/network/domain.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { fenceLeaseKey } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { matchesLabels } from '../../../../cluster/objects/selector.ts';
import type { Labels } from '../../../../cluster/objects/selector.ts';
import type { KubeObject, Lease, Pod, Service } from '../../../../cluster/objects/types.ts';
import { backendOf, domainsIn, hasReadyEndpoint } from '../../../../cluster/state/ingress/domains.ts';
import type { Domain } from '../../../../cluster/state/ingress/domains.ts';
import { readyProxies } from '../../../../cluster/state/ingress/ingress.ts';
import { podsMatching } from '../../../../cluster/state/pods-by-label.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { allVolumeHealth } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { groupedTasks } from '../../../../cluster/state/backups/volume-tasks.ts';
import type { PeerStatus } from '../../../peer/status.ts';
import { wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';
import { serverWorkloadsIn } from '../../../../cluster/state/projects/servers.ts';

interface Knowledge {
  readonly state: State;
  /**
   * The members that this peer can't reach. Empty while there is a quorum, because their pods' status is then up to
   * date.
   */
  readonly lostNodes: ReadonlySet<string>;
  /** The time without a leader, during which no lease can have been renewed. */
  readonly leaderlessMs: number;
  /** By namespace, the ready pods with a replicated volume that takes no writes. */
  readonly stuckPods: ReadonlyMap<string, readonly Pod[]>;
}

type RouteHealth = 'serving' | 'stopped' | 'failing';

export function withSiteOutages(status: PeerStatus, state: State): PeerStatus {
  if (status.domains === undefined) return status;
  const lost = status.quorum ? [] : status.members.filter(({ liveness }) => liveness === 'dead');
  const known: Knowledge = {
    state,
    lostNodes: new Set(lost.map(({ name }) => name)),
    // If the peer has heard from no leader since it started, assume that every lease has expired.
    leaderlessMs: status.leaderlessMs ?? Infinity,
    stuckPods: findStuckPods(state),
  };
  const hasProxy = readyProxies(state, 'web').some(({ node }) => !known.lostNodes.has(node));
  const domains = status.domains.map((domain) => {
    const outage = outageOf(known, domain, hasProxy);
    const current = status.quorum ? domain : withoutStaleVisits(known, domain, outage === 'down');
    return outage === null ? current : { ...current, outage };
  });
  return { ...status, domains };
}

function findStuckPods(state: State): Knowledge['stuckPods'] {
  const claims = new Set(
    allVolumeHealth(state)
      .filter(({ health }) => health !== 'Healthy' && health !== 'Degraded')
      .flatMap(({ claim }) => claim ?? []),
  );
  const namespaces = new Set(claims.values().map((claim) => claim.slice(0, claim.indexOf('/'))));
  const stuckIn = (namespace: string): Pod[] =>
    list<Pod>(state, resources.pods, namespace)
      .filter((pod) => isActive(pod) && isReady(pod))
      .filter((pod) => claimNamesOf(pod).some((name) => claims.has(`${namespace}/${name}`)));
  return new Map(namespaces.values().map((namespace) => [namespace, stuckIn(namespace)]));
}

/** The leader's last visits say nothing about nodes and pods that have been lost since. */
function withoutStaleVisits({ lostNodes }: Knowledge, domain: DomainStatus, isDown: boolean): DomainStatus {
  if (!isDown || domain.state !== 'Serving')
    return { ...domain, nodes: domain.nodes.filter((node) => !lostNodes.has(node)) };
  return {
    ...domain,
    state: 'Failing',
    nodes: [],
    message: "Its pods are lost, and can't be replaced without a quorum.",
  };
}

function outageOf(known: Knowledge, domain: DomainStatus, hasProxy: boolean): 'down' | 'partial' | null {
  const { routes = [] } = domainsIn(known.state).get(domain.host) ?? {};
  // Sort the routes by path length, so that the first is the one that serves the site's home page.
  const byPath = routes.toSorted((a, b) => a.path.length - b.path.length).map((route) => routeHealth(known, route));
  if (byPath.every((health) => health === 'stopped')) return null;
  if (!hasProxy || byPath[0] === 'failing') return 'down';
  if (byPath.includes('failing')) return 'partial';
  // `Failing` means that the leader's probes have failed, or the domain lacks its certificate or its DNS records.
  if (domain.state === 'Failing' && !byPath.includes('stopped')) return domain.nodes.length === 0 ? 'down' : 'partial';
  const isImpaired = routes.some((route) => lacksProjectService(known, route.ingress) || usesStuckClaim(known, route));
  return isImpaired ? 'partial' : null;
}

function routeHealth(known: Knowledge, route: Domain['routes'][number]): RouteHealth {
  if (route.isInProxy) return 'serving';
  const namespace = route.serviceNamespace ?? route.ingress.metadata.namespace ?? '';
  const service = backendOf(known.state, namespace, route);
  if (typeof service === 'string') return 'failing';
  if (!hasReadyEndpoint(known.state, service, route)) return isStopped(known.state, service) ? 'stopped' : 'failing';
  const { selector = {} } = service.spec;
  if (Object.keys(selector).length === 0) return 'serving';
  const ready = podsMatching(known.state, namespace, { matchLabels: selector }).filter(isReady);
  return ready.length > 0 && ready.every((pod) => isGone(known, pod)) ? 'failing' : 'serving';
}

/**
 * Whether the owner has scaled every workload behind the Service to 0. False during a restore, which only stops them
 * temporarily.
 */
function isStopped(state: State, { metadata, spec }: Service): boolean {
  if (groupedTasks(state).some(({ claim }) => claim.namespace === metadata.namespace)) return false;
  const labelsOf = (workload: KubeObject): Labels => fieldsOf(at(workload, 'spec.template.metadata.labels')) as Labels;
  const behind = [resources.deployments, workloads.statefulSets, workloads.daemonSets]
    .flatMap((resource) => list(state, resource, metadata.namespace))
    .filter((workload) => spec.selector !== undefined && matchesLabels(spec.selector, labelsOf(workload)));
  return behind.length > 0 && behind.every(wantsNoPods);
}

/**
 * Whether a service of the site's project has no ready pod. A site usually stays ready while its database is down, but
 * returns errors.
 */
function lacksProjectService(known: Knowledge, ingress: KubeObject): boolean {
  const { namespace = '' } = ingress.metadata;
  if (composeServiceOf(ingress) === undefined) return false;
  const serves = (pod: Pod): boolean => isActive(pod) && isReady(pod) && !isGone(known, pod);
  return serverWorkloadsIn(known.state, namespace)
    .filter((workload) => composeServiceOf(workload) !== undefined && !wantsNoPods(workload))
    .some(({ spec }) => !podsMatching(known.state, namespace, spec.selector).some(serves));
}

/**
 * Whether a pod behind the route, or any service of its project, has a volume that takes no writes. Such a pod usually
 * still passes its probes.
 */
function usesStuckClaim({ state, stuckPods }: Knowledge, route: Domain['routes'][number]): boolean {
  const namespace = route.serviceNamespace ?? route.ingress.metadata.namespace ?? '';
  const stuck = stuckPods.get(namespace);
  if (stuck === undefined) return false;
  const service = backendOf(state, namespace, route);
  const selector = typeof service === 'string' ? {} : (service.spec.selector ?? {});
  const isProject = composeServiceOf(route.ingress) !== undefined;
  const servesSite = (pod: Pod): boolean =>
    (isProject && composeServiceOf(pod) !== undefined) ||
    (Object.keys(selector).length > 0 && matchesLabels(selector, pod.metadata.labels));
  return stuck.some(servesSite);
}

function isGone({ state, lostNodes, leaderlessMs }: Knowledge, { metadata, spec }: Pod): boolean {
  if (lostNodes.has(spec.nodeName ?? '')) return true;
  const seconds = get<Lease>(state, fenceLeaseKey(metadata.uid))?.spec?.leaseDurationSeconds;
  return seconds !== undefined && leaderlessMs >= seconds * 1000;
}
