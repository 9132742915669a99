// Visits each host of each Ingress once a second, and judges its certificate by the authority's own orders. A site may
// be without a valid one only shortly after a change or a fault, or for a reason that `shoal status` reports.

import { tlsAcmeAnnotation } from '../../../cluster/objects/network/acme.ts';
import { ingresses } from '../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Pod, Secret } from '../../../cluster/objects/types.ts';
import { timeCalm } from '../../world/calm.ts';
import { ownCertificate } from '../../world/check/audits/certificates.ts';
import type { SiteIngress } from '../../world/check/audits/certificates.ts';
import type { ExcuseName } from '../../world/check/excuses.ts';
import { isWell } from '../../world/check/facts/phases.ts';
import { viewOfState } from '../../world/check/facts/view.ts';
import { worldEpochMs } from '../../world/ports/clock.ts';
import type { World } from '../../world/world.ts';
import type { UserClient } from './client.ts';
import { followProblems } from './status.ts';

const oracle = 'certificates-as-told';
const namespace = 'shoal-ingress';
/** The leader looks again within a minute of a failed call, and an order takes a few seconds. */
const recoveryMs = 80_000;
const firstOrderMs = 45_000;

export function startVisitor(client: UserClient, world: World): void {
  const { acme, heap } = world;
  const view = viewOfState(world.checker.history.state);
  const isSetUp = (): boolean =>
    view.get(resources.configMaps, namespace, 'acme') !== null &&
    view.list<Pod>(resources.pods, namespace).some(isWell);
  const calmMs = timeCalm(
    world,
    ['controllers/acme', 'controllers/endpoint', 'status'],
    () => isSetUp() && acme.outage === null && acme.dns.size === 0,
  );
  /** By Secret: the uids and generations of the Ingresses that name it, and when they were first seen. */
  const asked = new Map<string, { readonly version: string; readonly sinceMs: number }>();
  let reported: readonly string[] = [];
  let missing: string | null = null;

  function excuseFor(hosts: readonly string[]): ExcuseName | null {
    const orders = acme.orders.filter(({ names }) => names.some((name) => hosts.includes(name)));
    if (orders.some(({ status }) => status === 'invalid')) return 'order-failed';
    const same = orders.filter(({ names }) => names.join() === hosts.join());
    const isSpent = same.length >= 3 || acme.orders.length >= 20;
    // An order that an edit has overtaken counts as unsuccessful.
    return isSpent || orders.some(({ isDownloaded }) => !isDownloaded) ? 'order-limit' : null;
  }

  function flawOf(name: string, sites: readonly SiteIngress[]): string | null {
    const version = sites.map(({ metadata }) => `${metadata.uid} ${metadata.generation}`).join();
    const last = asked.get(name);
    const sinceMs = last?.version === version ? last.sinceMs : heap.nowMs();
    asked.set(name, { version, sinceMs });
    const { data } = view.get<Secret>(resources.secrets, namespace, name) ?? {};
    if (data?.['tls.crt'] === ownCertificate) return null;
    const order = acme.orders.find(({ key }) => key !== undefined && btoa(key) === data?.['tls.key']);
    const isCurrent = (order?.validity?.notAfterMs ?? 0) > worldEpochMs + heap.nowMs();
    const hosts = sites.flatMap(({ spec }) => spec.rules.map(({ host }) => host)).sort();
    const host = hosts.find((each) => !isCurrent || !order?.names.includes(each));
    if (host === undefined) {
      // A cluster is silent until a renewal is due, so the run must wait for that.
      const { notBeforeMs = 0, notAfterMs = 0 } = order?.validity ?? {};
      return notAfterMs - notBeforeMs > acme.lifetimeMs ? null : `Secret ${name} has not had its certificate renewed`;
    }
    const what = `${host} has no valid certificate in Secret ${name}`;
    if (calmMs() < recoveryMs || heap.nowMs() - sinceMs < firstOrderMs) return what;
    const excuse = excuseFor(hosts);
    if (excuse === null) world.report(oracle, what);
    else if (reported.includes(`certificate/${namespace}/${name}`)) world.excuse(excuse);
    else world.report(oracle, `${what}, and \`shoal status\` doesn't say so`);
    return null;
  }

  function visit(): void {
    const sites = view
      .list<SiteIngress>(ingresses, namespace)
      .filter(({ metadata }) => metadata.annotations?.[tlsAcmeAnnotation]);
    const bySecret = Map.groupBy(sites, ({ metadata, spec }) => spec.tls?.[0]?.secretName ?? `${metadata.name}-tls`);
    const flaws = [...bySecret].map(([name, sharing]) => flawOf(name, sharing));
    missing = flaws.find((flaw) => flaw !== null) ?? null;
    client.later(1_000, visit);
  }

  visit();
  followProblems(client, world, (problems) => (reported = problems.map(({ subject }) => subject)));
  world.awaited.toEnd.push(() => (missing !== null && isSetUp() ? { oracle, what: missing } : null));
}
