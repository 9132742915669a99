// Visits each domain through each node's proxy, and records the result when it changes. A success is recorded at once,
// and a failure only if it lasts, because Traefik takes a few seconds to load a change.

import { sameContent } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { domainRecords } from '../../../../cluster/objects/network/domain.ts';
import type { DomainRecord, NodeResult } from '../../../../cluster/objects/network/domain.ts';
import { ingresses, ingressNames, routesOf } from '../../../../cluster/objects/network/ingress.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Secret } from '../../../../cluster/objects/types.ts';
import { domainAt, domainKey, domainsIn, versionOf } from '../../../../cluster/state/ingress/domains.ts';
import { ingressClassKey, ingressesAndRoutes, readyProxies } from '../../../../cluster/state/ingress/ingress.ts';
import type { Proxy } from '../../../../cluster/state/ingress/ingress.ts';
import { changedRoutes, changesGateways, routesReaching } from '../../../../cluster/state/ingress/gateway-routes.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { createAddressLookups, findingsIn } from './address-lookups.ts';
import { createPageChecks } from './page-checks.ts';
import { judgeVisit, planVisit, visitedAmong } from './visit.ts';
import { ingressesReaching } from '../../../../cluster/state/ingress/ingress-backends.ts';

interface Check {
  readonly version: number;
  /** The proxies of the last visit. Others are visited at once. */
  proxies: string;
  /** Infinite while a visit is queued or under way. */
  dueMs: number;
  /** Null until a visit has given something to record. */
  results: readonly NodeResult[] | null;
  /** By node. */
  failingSinceMs: ReadonlyMap<string, number>;
}

const { callsInFlightMax, checkedMax, checkMsMin, graceMs, proxiesMax, retryMs, visitMs, visitSpacingMs } =
  domainLimits;

const allPass = (results: readonly NodeResult[]): boolean =>
  results.length > 0 && results.every(({ fault }) => fault === undefined);

export function createDomainChecks(services: PeerServices): ControllerDefinition {
  const checks = new Map<string, Check>();
  /** From a host to what wakes its key. Domains that have changed go first. */
  const queues = { changed: new Map<string, () => void>(), routine: new Map<string, () => void>() };
  let inFlight = 0;
  const lookups = createAddressLookups(services);
  const pages = createPageChecks(services);

  function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
    const { name: host } = splitKey(key as ObjectKey);
    const domain = domainAt(state, host),
      record = get<DomainRecord>(state, domainKey(host));
    if (domain === undefined) {
      forget(key);
      return record === null ? nothing : { steps: [{ ops: [deleteOp(domainRecords, record)] }] };
    }
    if (services.host?.ports.visits === undefined) return nothing;
    if (!checks.has(host) && checks.size >= checkedMax) {
      return { steps: [], requeueAfterMs: checkMsMin };
    }
    const version = versionOf(state, domain);
    let check = checks.get(host);
    if (check?.version !== version) {
      check = { version, proxies: '', dueMs: 0, results: null, failingSinceMs: new Map() };
      checks.set(host, check);
    }
    const { results } = check;
    const known = findingsIn(record);
    const dns = (results?.length ? lookups.recordsOf(state, domain, () => context.wake?.()) : undefined) ?? known;
    const pageError = pages.errorOf(state, domain, () => context.wake?.());
    const isOtherwiseRecorded =
      record?.version === version && sameContent([known, record.pageError ?? null], [dns, pageError]);
    const isRecorded = isOtherwiseRecorded && sameContent(record.results, results);
    if (results !== null && !isRecorded) {
      const blank = { apiVersion: 'v1', kind: 'Domain', metadata: { name: host }, version, results, pageError, ...dns };
      const op =
        record === null
          ? createOp(domainRecords, newborn(blank, { uid: context.newUid(), nowWallMs: context.nowWallMs }))
          : updateOp(domainRecords, record, { ...record, version, results, pageError, ...dns });
      // Each node that fails changes the proxies that are visited, and so the results of every domain.
      return { steps: [{ ops: [op] }], canWait: isOtherwiseRecorded && allPass(record.results) && allPass(results) };
    }
    if (check.dueMs === Infinity) return nothing;
    const waitMs = check.proxies === proxiesIn(state) ? check.dueMs - services.nowMs() : 0;
    if (waitMs > 0) return { steps: [], requeueAfterMs: waitMs };
    check.dueMs = Infinity;
    queues[record?.version === version ? 'routine' : 'changed'].set(host, () => context.wake?.());
    startQueued();
    return nothing;
  }

  /** A visit is planned when its turn comes, so that it doesn't go to a proxy that has died in the meantime. */
  function startQueued(): void {
    const { host: calls } = services;
    for (const queue of Object.values(queues)) {
      for (const [host, wake] of queue) {
        if (calls?.ports.visits === undefined || inFlight >= callsInFlightMax) return;
        queues.changed.delete(host);
        queues.routine.delete(host);
        const state = services.state(),
          domain = domainAt(state, host),
          check = checks.get(host);
        if (domain === undefined || check === undefined) continue;
        const visit = planVisit(state, domain);
        check.proxies = proxiesIn(state);
        inFlight += 1;
        const op = calls.expect('visits', 2 * visitMs, (reply) => {
          inFlight -= 1;
          conclude(host, check, judgeVisit(services.state(), domain, visit, reply ?? [], services.wallMs()));
          wake();
          startQueued();
        });
        calls.ports.visits.visit(op, visit);
      }
    }
  }

  function conclude(host: string, check: Check, found: readonly NodeResult[]): void {
    const nowMs = services.nowMs(),
      record = get<DomainRecord>(services.state(), domainKey(host));
    const failing = found.filter(({ fault }) => fault !== undefined);
    check.failingSinceMs = new Map(failing.map(({ node }) => [node, check.failingSinceMs.get(node) ?? nowMs]));
    const isInDoubt = ({ node }: NodeResult): boolean =>
      nowMs - (check.failingSinceMs.get(node) ?? -Infinity) < graceMs;
    const hasDoubts = found.some(isInDoubt);
    const lastOf = ({ node }: NodeResult): readonly NodeResult[] =>
      record?.results.filter((each) => each.node === node) ?? [];
    if (!hasDoubts || record?.version === check.version) {
      check.results = found.flatMap((result) => (isInDoubt(result) ? lastOf(result) : result));
    }
    const roundMs = checks.size * Math.min(found.length, proxiesMax) * visitSpacingMs;
    // The jitter spreads the domains over the round.
    check.dueMs = nowMs + (hasDoubts ? retryMs : Math.max(checkMsMin, roundMs) * (0.75 + (check.version % 64) / 128));
  }

  function forget(key: string): void {
    const { name: host } = splitKey(key as ObjectKey);
    checks.delete(host);
    lookups.forget(host);
    pages.forget(host);
  }

  /** The proxies that were visited when all domains were last queued. */
  let announced = '';

  function keysOf(state: State, change: Change): readonly string[] {
    const { resource, namespace } = splitKey(change.key);
    if (resource !== resources.endpointSlices || namespace !== ingressNames.namespace)
      return domainsChangedBy(state, change);
    const before = announced;
    announced = proxiesIn(state);
    return announced === before ? [] : allKeys(state);
  }

  const startsIdle = (state: State): boolean => allKeys(state).length === 0;
  return { name: 'domain-checks', component: 'ingress-controller', keysOf, allKeys, startsIdle, reconcile, forget };
}

const addressesOf = memoize((proxies: readonly Proxy[]) => `at ${proxies.map(({ ip }) => ip)}`);
const proxiesIn = (state: State): string => addressesOf(visitedAmong(readyProxies(state, 'web')));

function allKeys(state: State): readonly string[] {
  const recorded = list(state, domainRecords).map(({ metadata }) => metadata.name);
  return [...new Set([...domainsIn(state).keys(), ...recorded])].map(domainKey);
}

function domainsChangedBy(state: State, change: Change): readonly string[] {
  const { key, object, previous } = change;
  const { resource, namespace, name } = splitKey(key);
  if (key === ingressClassKey || changesGateways(state, change)) return allKeys(state);
  const isTls = resource === resources.secrets && (object as Secret).data?.['tls.crt'] !== undefined;
  const concerned = [...(isTls ? ingressesAndRoutes(state, namespace) : changedRoutes(state, change))];
  if (resource === ingresses) concerned.push(object, previous ?? object);
  if (resource === resources.services)
    concerned.push(...ingressesReaching(state, namespace, name), ...routesReaching(state, namespace));
  return concerned.flatMap(routesOf).flatMap(({ host }) => (host === '' ? [] : domainKey(host)));
}
