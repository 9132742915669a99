// Writes the addresses of the zone's domains into one DNSEndpoint, which external-dns carries to the provider, and
// reads the records back. A domain enters the DNSEndpoint only after a reading has shown that its name is free.

import { sameContent } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { zoneLimits } from '../../../../cluster/limits/zone.ts';
import { dnsProviders } from '../../../../cluster/objects/network/dns-providers.ts';
import { domainRecords } from '../../../../cluster/objects/network/domain.ts';
import type { DomainRecord } from '../../../../cluster/objects/network/domain.ts';
import { ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import {
  dnsEndpoint,
  dnsEndpoints,
  isInZone,
  testRecordName,
  zoneRecords,
} from '../../../../cluster/objects/network/zone.ts';
import type { DnsEndpoint, Verdict, ZoneRecord, ZoneSettings } from '../../../../cluster/objects/network/zone.ts';
import { isIpv6 } from '../../../../cluster/objects/values/ipv6.ts';
import { acmeSettingsOf } from '../../../../cluster/state/ingress/acme.ts';
import { domainKey, domainsIn } from '../../../../cluster/state/ingress/domains.ts';
import { readyProxies } from '../../../../cluster/state/ingress/ingress.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { countVisits } from '../../../../cluster/state/work.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import {
  activeZone,
  dnsEndpointKey,
  domainsMaxIn,
  entrancesIn,
  ipv6EntrancesIn,
  verdictOn,
  zoneRecordKey,
  zoneSettingsOf,
} from '../../../../cluster/state/ingress/zone.ts';
import type { Entrance, Ipv6Entrance } from '../../../../cluster/state/ingress/zone.ts';
import type { PeerServices } from '../../../core/services.ts';
import { createCalls } from '../acme/calls.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { visitedAmong } from '../ingress/visit.ts';
import { chooseAddresses, chooseIpv6Addresses } from './addresses.ts';
import type { Evidence, Track } from './addresses.ts';
import { createCredentialTest } from './credential-test.ts';
import { judgeReading, questionsAbout, readingOf } from './reading.ts';
import type { Reading } from './reading.ts';

/** What the leader remembers of a domain. */
interface Watch {
  readonly host: string;
  readonly track: Track;
  readonly ipv6Track: Track;
  /** When an Ingress last had it. */
  usedMs: number;
  /** Of both families. Sorted. */
  targets: readonly string[];
  isOverLimit?: boolean;
  /** Absent before the first, and null if the last failed. */
  reading?: Reading | null;
  readAtMs: number;
  wrongSinceMs: number | null;
}

const { domainsMax, graceMs, hostCharsMax, hostsPerReadMax, lingerMs, readMs, rereadMs } = zoneLimits;
const overLimit =
  "The provider's rate limit leaves no room for its records. Make it a CNAME record for a domain that Shoal publishes.";
const blankRecord = { apiVersion: 'v1', kind: 'Zone', metadata: { name: splitKey(zoneRecordKey).name } };

export function createZoneController(services: PeerServices): ControllerDefinition {
  const calls = createCalls(services);
  const nextTest = createCredentialTest(services);
  let watches = new Map<string, Watch>();
  /** When each advertised address was first missing from the zone. */
  let leftAtMs = new Map<string, number>();

  function reconcile(state: State, _: string, context: ReconcileContext): Reconciliation {
    const settings = zoneSettingsOf(state);
    const record = get<ZoneRecord>(state, zoneRecordKey);
    if (settings === null) {
      forget();
      return { steps: record === null ? [] : [{ ops: [deleteOp(zoneRecords, record)] }] };
    }
    const stored = get<DnsEndpoint>(state, dnsEndpointKey);
    const refused = chooseTargets(state, settings, stored);
    const all = [...watches.values()].sort(byHost);
    const verdicts = [...all.flatMap((watch) => verdictFor(state, watch) ?? []), ...refused].sort(byHost);
    readDue(state, settings, context);
    const recordTTL = dnsProviders[settings.provider].ttlSeconds;
    const test = nextTest(state, settings, stored?.spec.test, context);
    const endpoints = [...all, { host: testRecordName(settings), targets: test?.targets ?? [] }].flatMap((each) =>
      [...Map.groupBy(each.targets, recordTypeOf)].map(([recordType, targets]) => ({
        dnsName: each.host,
        recordType,
        recordTTL,
        targets,
      })),
    );
    const advertised = stillAdvertised(record?.advertised ?? [], recordTTL * 1000);
    // external-dns deletes what is not listed, so the first list must include what an earlier installation published.
    const isComplete = stored !== null || all.every(({ reading }) => reading);
    return {
      steps: [
        ...(isComplete
          ? write(dnsEndpoints, stored, dnsEndpoint, { spec: { endpoints, ...(test && { test }) } }, context)
          : []),
        ...write(zoneRecords, record, blankRecord, { verdicts, advertised }, context),
      ],
      requeueAfterMs: rereadMs,
    };
  }

  /** Brings `watches` up to date, and returns the domains beyond the limits. */
  function chooseTargets(state: State, settings: ZoneSettings, stored: DnsEndpoint | null): readonly Verdict[] {
    const nowMs = services.nowMs();
    const domains = domainsIn(state);
    const isCandidate = candidateTest(state, stored);
    const entrances = entrancesIn(state).filter(isCandidate);
    const ipv6Entrances = ipv6EntrancesIn(state).filter(isCandidate);
    const published = Map.groupBy(stored?.spec.endpoints ?? [], ({ dnsName }) => dnsName);
    const testName = testRecordName(settings);
    let room = domainsMaxIn(state, settings);
    const known = watches;
    const refused: Verdict[] = [];
    watches = new Map();
    for (const host of [...new Set([...published.keys(), ...domains.keys()])].filter((each) =>
      isInZone(each, settings.zone),
    )) {
      if (host === testName) continue;
      if (host.length > hostCharsMax || /[^.]{64}/.test(host) || watches.size >= domainsMax) {
        const detail = `Shoal publishes at most ${domainsMax} domains, of up to ${hostCharsMax} characters and 63 between dots.`;
        if (refused.length < domainsMax) refused.push({ host, fault: 'blocked', detail });
        continue;
      }
      const watch: Watch = known.get(host) ?? {
        host,
        track: new Map(),
        ipv6Track: new Map(),
        usedMs: nowMs,
        targets: [],
        readAtMs: -Infinity,
        wrongSinceMs: null,
      };
      watches.set(host, watch);
      countVisits(entrances.length + ipv6Entrances.length);
      if (domains.has(host)) watch.usedMs = nowMs;
      const listed = published.get(host)?.flatMap(({ targets }) => targets) ?? watch.reading?.addresses ?? [];
      const results = get<DomainRecord>(state, domainKey(host))?.results ?? [];
      const isWanted = nowMs - watch.usedMs < lingerMs && (listed.length > 0 || watch.reading?.foreign === null);
      // What is published stays, also when more nodes lower the limit.
      watch.isOverLimit = isWanted && room-- <= 0 && listed.length === 0;
      watch.targets =
        isWanted && !watch.isOverLimit ? targetsOf(watch, { listed, entrances, results }, ipv6Entrances, nowMs) : [];
    }
    return refused;
  }

  /** The last verdict stands while a change may be on its way. */
  function verdictFor(state: State, watch: Watch): Verdict | undefined {
    const { host, reading, targets } = watch;
    if (!domainsIn(state).has(host)) return undefined;
    if (watch.isOverLimit) return { host, fault: 'blocked', detail: overLimit };
    const last = verdictOn(state, host);
    if (reading === undefined) return last;
    const isOurAlias = targets.length === 0 && (watches.get(reading?.alias ?? '')?.targets.length ?? 0) > 0;
    const found: Verdict = isOurAlias ? { host } : judgeReading(host, reading, targets);
    // Records and the one that marks them as ours may not come or go at the same moment.
    const mayBeHalfWritten = targets.length > 0 && (reading?.addresses.length === 0 || watch.wrongSinceMs !== null);
    const isCertain = found.fault === undefined || (found.fault === 'blocked' && !mayBeHalfWritten);
    if (isCertain || activeZone(state) === null) {
      watch.wrongSinceMs = null;
      return isCertain ? found : undefined;
    }
    watch.wrongSinceMs ??= services.nowMs();
    if (watch.readAtMs - watch.wrongSinceMs >= graceMs) return found;
    return last?.fault === 'blocked' && found.fault === 'stale' ? undefined : last;
  }

  function readDue(state: State, settings: ZoneSettings, context: ReconcileContext): void {
    const conversation = calls.conversation(zoneRecordKey, '');
    const dueMs = ({ readAtMs, wrongSinceMs }: Watch): number =>
      readAtMs + (wrongSinceMs !== null && readAtMs - wrongSinceMs < graceMs ? rereadMs : readMs);
    const due = [...watches.values()]
      .filter((watch) => dueMs(watch) <= services.nowMs())
      .sort((a, b) => a.readAtMs - b.readAtMs || 0)
      .slice(0, hostsPerReadMax);
    if (due.length === 0 || conversation.waitMs() > 0) return;
    const questions = [...new Set(due.flatMap(({ host }) => questionsAbout(host, settings)))];
    const { advertised = [] } = get<ZoneRecord>(state, zoneRecordKey) ?? {};
    const ours = [...advertised, ...entrancesIn(state).map(({ address }) => address)];
    conversation.call({ type: 'lookup', zone: settings, resolver: acmeSettingsOf(state)?.resolver, questions }, () => {
      const { reply } = conversation;
      for (const watch of due) {
        watch.reading = readingOf(watch.host, settings, reply?.type === 'records' ? reply.answers : {}, ours);
        watch.readAtMs = services.nowMs();
      }
      context.wake?.();
    });
  }

  /** An address stays until no domain has had it for one TTL. A domain that can't be read may still have it. */
  function stillAdvertised(before: readonly string[], ttlMs: number): readonly string[] {
    const nowMs = services.nowMs();
    const present = new Set(
      [...watches.values()].flatMap(({ targets, reading }) => [
        ...targets,
        ...(reading?.addresses ?? (targets.length > 0 ? before : [])),
      ]),
    );
    leftAtMs = new Map(before.filter((each) => !present.has(each)).map((each) => [each, leftAtMs.get(each) ?? nowMs]));
    return [...present, ...[...leftAtMs].flatMap(([address, atMs]) => (nowMs - atMs < ttlMs ? address : []))].sort();
  }

  function forget(): void {
    watches.clear();
    calls.forget(zoneRecordKey);
  }

  const startsIdle = (state: State): boolean => allKeys(state).length === 0;
  return {
    name: 'dns-zone',
    component: 'ingress-controller',
    isPaced: true,
    keysOf,
    allKeys,
    startsIdle,
    reconcile,
    forget,
  };
}

/** Each domain compares these entrances, so in a large cluster they are only those that are checked or published. */
function candidateTest(state: State, stored: DnsEndpoint | null): (entrance: Entrance, position: number) => boolean {
  const { proxiesMax } = domainLimits;
  const checked = new Set(visitedAmong(readyProxies(state, 'web')).map(({ node }) => node));
  const published = new Set(stored?.spec.endpoints.flatMap(({ targets }) => targets));
  return ({ node, address }, position) => position < proxiesMax || checked.has(node) || published.has(address);
}

function targetsOf(
  { host, reading, track, ipv6Track }: Watch,
  evidence: Evidence,
  ipv6Entrances: readonly Ipv6Entrance[],
  nowMs: number,
): readonly string[] {
  const { A = [], AAAA = [] } = Object.groupBy(evidence.listed, recordTypeOf);
  const ipv4 = chooseAddresses({ ...evidence, listed: A }, track, nowMs);
  const isFree = AAAA.length > 0 || reading?.foreign === null;
  if (ipv4.length === 0 || !isFree || host.length > zoneLimits.ipv6HostCharsMax) return ipv4;
  return [...ipv4, ...chooseIpv6Addresses({ ...evidence, listed: AAAA }, ipv6Entrances, ipv6Track, nowMs)].sort();
}

const recordTypeOf = (address: string): 'A' | 'AAAA' => (isIpv6(address) ? 'AAAA' : 'A');

const byHost = (a: { host: string }, b: { host: string }): number => (a.host < b.host ? -1 : 1);

const allKeys = (state: State): readonly string[] =>
  zoneSettingsOf(state) === null && get(state, zoneRecordKey) === null ? [] : [zoneRecordKey];

function keysOf(state: State, { key }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  const matters = resource === resources.nodes || resource === domainRecords || namespace === ingressNames.namespace;
  return matters ? allKeys(state) : [];
}

function write(
  resource: ResourceName,
  stored: KubeObject | null,
  blank: typeof blankRecord,
  fields: object,
  { newUid, nowWallMs }: ReconcileContext,
): readonly Step[] {
  if (stored === null)
    return [{ ops: [createOp(resource, newborn({ ...blank, ...fields }, { uid: newUid(), nowWallMs }))] }];
  const next = { ...stored, ...fields };
  return sameContent(stored, next) ? [] : [{ ops: [updateOp(resource, stored, next)] }];
}
