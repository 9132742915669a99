// Keeps a certificate from an ACME authority in each TLS Secret that an Ingress asks for. Each certificate has a key of
// its own, and one more key is for what they share.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import { acmeOrders, asksForCertificates } from '../../../../cluster/objects/network/acme.ts';
import type { AcmeAccount, AcmeOrder } from '../../../../cluster/objects/network/acme.ts';
import { dueAtMs, whenLeft } from '../../../../cluster/objects/network/acme-secret.ts';
import { httpRoutes } from '../../../../cluster/objects/network/gateway.ts';
import { ingresses, ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Service } from '../../../../cluster/objects/types.ts';
import {
  acmeAccountKey,
  acmeSettingsKey,
  acmeSettingsOf,
  recordKey,
  recordName,
  standingOf,
  wantedCertificates,
} from '../../../../cluster/state/ingress/acme.ts';
import type { WantedCertificate } from '../../../../cluster/state/ingress/acme.ts';
import { confinementOf } from '../../../../cluster/state/images/images.ts';
import { readyProxies } from '../../../../cluster/state/ingress/ingress.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import {
  activeZone,
  dnsCredentialKey,
  dnsProgramKey,
  ipv6EntrancesIn,
  verdictOn,
  zoneRecordKey,
  zoneSettingsKey,
} from '../../../../cluster/state/ingress/zone.ts';
import { changesGateways } from '../../../../cluster/state/ingress/gateway-routes.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { ingressOf } from '../network/balanced-services.ts';
import { startedAtMs } from './budget.ts';
import { createCalls } from './calls.ts';
import type { Conversation } from './calls.ts';
import { decideByDns, provingZone } from './dns-order.ts';
import { earlyRenewalMs } from './early-renewal.ts';
import { certificateAnnotation, legoAccountKey, legoRunOf } from './lego.ts';
import { decide } from './order.ts';
import type { Situation } from './order.ts';
import { event, note, stepFor } from './records.ts';
import { asksForCredentials, routesKey, upkeep } from './upkeep.ts';
import { isOrWasPreview } from '../../../../cluster/state/projects/previews.ts';

const sharedKey = 'acme/cluster';

export function createAcmeController(services: PeerServices): ControllerDefinition {
  const calls = createCalls(services);
  /** Apart from the orders' calls, so that they hold up none. */
  const inquiries = createCalls(services);
  /** Finding these takes a pass over all Ingresses. */
  let cached: ReadonlyMap<string, WantedCertificate> | null = null;
  const wantedIn = (state: State): ReadonlyMap<string, WantedCertificate> => (cached ??= wantedCertificates(state));
  /** The certificates whose keys have been queued, and for what. */
  let announced = new Map<string, string>();
  const allKeys = (state: State): readonly string[] =>
    get(state, acmeAccountKey) === null && acmeSettingsOf(state) === null
      ? []
      : [sharedKey, ...[...wantedIn(state).keys()].map(recordKey)];

  function keysOf(state: State, change: Change): readonly string[] {
    const { type, key, object, previous } = change;
    if (changesGateways(state, change)) return [...changedKeys(state), ...allKeys(state)];
    const { resource, namespace, name } = splitKey(key);
    if (key === zoneSettingsKey || (key === dnsProgramKey && type !== 'MODIFIED'))
      return [...changedKeys(state), ...allKeys(state)];
    if (key === zoneRecordKey || key === dnsCredentialKey || key === legoAccountKey) return allKeys(state);
    const certificate = namespace === ingressNames.namespace && object.metadata.annotations?.[certificateAnnotation];
    if (certificate) return [recordKey(certificate)];
    switch (resource) {
      case ingresses:
        if (requestOf(object) !== (type === 'MODIFIED' ? requestOf(previous) : null)) return changedKeys(state);
        // A password or a sign-in decides whether its host is redirected.
        return asksForCredentials(object) || asksForCredentials(previous) ? [sharedKey] : [];
      case httpRoutes:
        return type === 'MODIFIED' && isSameRoute(object, previous) ? [] : changedKeys(state);
      case resources.namespaces:
        return object.metadata.deletionTimestamp === undefined ? [] : changedKeys(state);
      case resources.secrets:
        return wantedIn(state).has(recordName(namespace, name))
          ? [sharedKey, recordKey(recordName(namespace, name))]
          : [];
      case acmeOrders:
        return [sharedKey];
      default:
        if (key === routesKey) return [sharedKey];
        return key === acmeSettingsKey || (key === acmeAccountKey && type === 'ADDED') ? allKeys(state) : [];
    }
  }

  /** One Ingress can change other certificates too, by sharing a Secret or by making room. */
  function changedKeys(state: State): readonly string[] {
    const before = announced;
    cached = null;
    announced = new Map([...wantedIn(state)].map(([name, { names, refusal }]) => [name, refusal ?? names.join()]));
    const names = [...new Set([...before.keys(), ...announced.keys()])];
    return [sharedKey, ...names.filter((name) => before.get(name) !== announced.get(name)).map(recordKey)];
  }

  function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
    if (key === sharedKey) return upkeep(state, wantedIn(state), context);
    const situation = situationOf(state, wantedIn(state).get(splitKey(key as ObjectKey).name), context.nowWallMs);
    const dueInMs =
      situation && dueAtMs(situation.held, situation.wanted.names, situation.settings.directory) - context.nowWallMs;
    if (situation !== null && dueInMs !== null && dueInMs <= 0) {
      const { wanted, settings, order, held } = situation;
      // A pause for a host that fails must not put off the renewal for the others.
      const renewalInMs = held === null ? Infinity : whenLeft(held, acmeLimits.renewalShare) - context.nowWallMs;
      const topic = [
        settings.version,
        order?.metadata.uid,
        wanted.names,
        renewalInMs > 0,
        dnsProgress(state, situation),
      ].join();
      const next = advance(state, situation, calls.conversation(key, topic), context);
      return renewalInMs > 0 && renewalInMs < (next.requeueAfterMs ?? 0)
        ? { ...next, requeueAfterMs: renewalInMs }
        : next;
    }
    calls.forget(key);
    if (situation === null || dueInMs === null) {
      inquiries.forget(key);
      return nothing;
    }
    const renewAtMs = earlyRenewalMs(situation, inquiries.conversation(key, ''), () => context.wake?.());
    const ops = note(situation, { obstacle: undefined, failure: undefined, renewAtMs }, context);
    return { steps: ops.length > 0 ? [{ ops }] : [], requeueAfterMs: Math.min(dueInMs, acmeLimits.lookMs) };
  }

  return { name: 'acme', component: 'acme-controller', keysOf, allKeys, reconcile, forget: calls.forget };
}

/** Leaves out the status, which Traefik rewrites on all Ingresses whenever a node comes or goes. */
const requestOf = (ingress: KubeObject | null): string | null =>
  ingress !== null && asksForCertificates(ingress)
    ? `${ingress.metadata.generation} ${ingress.metadata.deletionTimestamp}`
    : null;

const isSameRoute = ({ metadata }: KubeObject, previous: KubeObject | null): boolean =>
  metadata.generation === previous?.metadata.generation &&
  metadata.deletionTimestamp === previous?.metadata.deletionTimestamp &&
  sameContent(metadata.annotations, previous?.metadata.annotations);

/** What a DNS challenge waits for. A change ends the pause. */
function dnsProgress(state: State, { zone, order, wanted }: Situation): string {
  if (zone === null) return '';
  return order === null
    ? JSON.stringify(wanted.names.map((name) => verdictOn(state, name)))
    : legoRunOf(state, order).is;
}

function advance(
  state: State,
  situation: Situation,
  conversation: Conversation,
  context: ReconcileContext,
): Reconciliation {
  const waitMs = conversation.waitMs();
  if (waitMs > 0) return { steps: [], requeueAfterMs: Math.min(waitMs, acmeLimits.lookMs) };
  const { zone } = situation;
  const decision = zone
    ? decideByDns(state, situation, zone, conversation.reply)
    : decide(situation, conversation.reply);
  if (decision.do === 'call') {
    conversation.call(decision.call, () => context.wake?.());
    return nothing;
  }
  if (decision.do !== 'wait') return { steps: [stepFor(situation, decision, context)] };
  const { obstacle, passing, atLeastMs } = decision,
    pauses = conversation.pause(passing ?? 'lasting', atLeastMs);
  const isQuiet = passing !== undefined && pauses <= acmeLimits.quietTriesMax;
  const ops = isQuiet ? [] : note(situation, { obstacle }, context);
  if (ops.length === 0) return { steps: [], requeueAfterMs: conversation.waitMs() };
  return {
    steps: [{ ops, notes: obstacle === undefined ? [] : event(situation, 'Warning', 'OrderWaiting', obstacle) }],
  };
}

/** Null if nothing can be ordered. `shoal status` finds the reason by itself. */
function situationOf(state: State, wanted: WantedCertificate | undefined, nowWallMs: number): Situation | null {
  const settings = acmeSettingsOf(state),
    account = get<AcmeAccount>(state, acmeAccountKey);
  if (wanted === undefined || wanted.refusal !== null || settings === null || account === null) return null;
  const standing = standingOf(state, wanted);
  if (standing.secret !== null && standing.held === null) return null;
  const orders = list<AcmeOrder>(state, acmeOrders);
  const order = orders.find(
    (each) =>
      each.phase === 'open' &&
      each.certificate === recordName(wanted.namespace, wanted.secretName) &&
      each.directory === settings.directory &&
      (each.lego === undefined || activeZone(state) !== null) &&
      each.names.every((name) => wanted.names.includes(name)) &&
      nowWallMs < startedAtMs(each) + acmeLimits.orderMsMax,
  );
  const isConfined = (namespace: string): boolean => confinementOf(state, namespace) !== undefined;
  // An open order ends the way it began.
  const zone = order === undefined ? provingZone(state, wanted.names) : order.lego ? activeZone(state) : null;
  return {
    ...standing,
    ...frontDoor(state),
    isConfined,
    isPreview: (namespace) => isOrWasPreview(state, namespace),
    nowWallMs,
    wanted,
    settings,
    account,
    orders,
    order: order ?? null,
    zone,
  };
}

/** The leader asks Traefik's pods directly, so the check needs no route from inside to a public address. */
function frontDoor(state: State): Pick<Situation, 'proxies' | 'addresses'> {
  const { namespace, proxy } = ingressNames,
    service = get<Service>(state, objectKey(resources.services, namespace, proxy));
  return {
    proxies: readyProxies(state, 'web').slice(0, acmeLimits.checkedProxiesMax),
    addresses: service === null ? [] : [...ingressOf(service), ...ipv6EntrancesIn(state).map(({ address }) => address)],
  };
}
