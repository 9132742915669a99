// Decides the next step towards a certificate, from the state and the last reply of the ACME port:
//
//   check → record the order and its key → create → record its URL → check → accept → finalize → download → Secret
//
// The key and the URL are all that a new leader needs. It asks the authority how far the order has got.

import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import type { AcmeAccount, AcmeOrder, AcmeSettings, OrderFailure } from '../../../../cluster/objects/network/acme.ts';
import { dueAtMs, whenLeft } from '../../../../cluster/objects/network/acme-secret.ts';
import type { ZoneSettings } from '../../../../cluster/objects/network/zone.ts';
import type { AcmeCall, AcmeReply, CheckCall, OrderStep } from '../../../../cluster/ports/acme.ts';
import type { Standing, WantedCertificate } from '../../../../cluster/state/ingress/acme.ts';
import { backoffMs } from '../../../core/backoff.ts';
import { budgetObstacle } from './budget.ts';

export interface Situation extends Standing {
  readonly nowWallMs: number;
  readonly wanted: WantedCertificate;
  readonly settings: AcmeSettings & { readonly version: string };
  readonly account: AcmeAccount;
  /** Of all certificates. */
  readonly orders: readonly AcmeOrder[];
  /** This certificate's open order. */
  readonly order: AcmeOrder | null;
  /** Set if its names are proved through DNS. */
  readonly zone: ZoneSettings | null;
  readonly proxies: CheckCall['proxies'];
  /** Where Ingresses are served. */
  readonly addresses: readonly string[];
  isConfined(namespace: string): boolean;
  isPreview(namespace: string): boolean;
}

type Reply<Type> = Extract<AcmeReply, { type: Type }>;

export type Decision =
  | { readonly do: 'call'; readonly call: AcmeCall }
  /** An obstacle of a `passing` kind is reported only if it lasts. */
  | {
      readonly do: 'wait';
      readonly obstacle?: string;
      readonly passing?: 'outage' | 'not-found' | 'proxy' | 'validating' | 'processing';
      readonly atLeastMs?: number | undefined;
    }
  | ({ readonly do: 'open' } & Pick<AcmeOrder, 'names' | 'purpose' | 'foreignAddresses'>)
  | { readonly do: 'record-url'; readonly order: AcmeOrder; readonly url: string }
  | { readonly do: 'start-lego'; readonly order: AcmeOrder; readonly zone: ZoneSettings; readonly csr: string }
  | { readonly do: 'store'; readonly order: AcmeOrder; readonly certificate: Reply<'certificate'> }
  | {
      readonly do: 'fail';
      readonly order: AcmeOrder;
      readonly message: string;
      readonly pauseMs: number;
      readonly culprits: readonly string[];
    };

export function decide(situation: Situation, reply: AcmeReply | null): Decision {
  const { order, settings } = situation;
  if (reply?.type === 'unavailable') {
    const obstacle = `${settings.directory} is unavailable: ${reply.detail}. Check that the members can reach it.`;
    return { do: 'wait', obstacle, passing: 'outage', atLeastMs: reply.retryAfterMs };
  }
  if (reply?.type === 'not-found') {
    return { do: 'wait', obstacle: `The authority can't find the order yet: ${reply.detail}.`, passing: 'not-found' };
  }
  return order === null ? beforeOrder(situation, reply) : duringOrder(situation, order, reply);
}

/** Orders all names if it can, and otherwise those that don't fail, unless the Secret has them already. */
function beforeOrder(situation: Situation, reply: AcmeReply | null): Decision {
  const { wanted } = situation;
  if (reply?.type !== 'checked') return check(situation, wanted.names);
  const { missing } = reply,
    inDns = wanted.names.filter((name) => !missing.includes(name));
  const foreignAddresses = reply.addresses.filter((address) => !situation.addresses.includes(address)).sort();
  const notInDns: Decision =
    missing.length === 0 ? { do: 'wait' } : { do: 'wait', obstacle: noAddress(situation, missing) };
  if (!isNeeded(situation, inDns)) return notInDns;
  return failedProxy(situation, reply) ?? openSound(situation, inDns, foreignAddresses, notInDns);
}

/** Opens an order for these names, or for those of them that aren't backing off. */
export function openSound(
  situation: Situation,
  names: readonly string[],
  foreignAddresses: readonly string[],
  otherwise: Decision,
): Decision {
  const { record } = situation;
  if (!isNeeded(situation, names)) return otherwise;
  const isPrompted = record?.failure === undefined || hasChanged(situation, record.failure, foreignAddresses);
  const first =
    isPrompted || !isBackingOff(situation) ? open(situation, names, foreignAddresses, isPrompted) : otherwise;
  const sound = withoutCulprits(situation, names);
  return first.do === 'open' || sound.length === names.length || !isNeeded(situation, sound)
    ? first
    : open(situation, sound, foreignAddresses, false);
}

const isNeeded = ({ held, settings, nowWallMs }: Situation, names: readonly string[]): boolean =>
  names.length > 0 && dueAtMs(held, names, settings.directory) <= nowWallMs;

function open(
  situation: Situation,
  names: readonly string[],
  foreignAddresses: readonly string[],
  isPrompted: boolean,
): Decision {
  const { held, settings, record, orders, nowWallMs } = situation,
    { directory, limits } = settings;
  const isRenewal = held?.directory === directory && names.every((name) => record?.issuedFor?.includes(name));
  const purpose = isRenewal ? 'renewal' : record?.failure === undefined ? 'first' : 'retry';
  const tenant = {
    namespace: situation.wanted.namespace,
    isConfined: situation.isConfined,
    isPreview: situation.isPreview,
  };
  const obstacle = budgetObstacle(orders, { directory, names, purpose, limits, isPrompted, tenant }, nowWallMs);
  return obstacle === null ? { do: 'open', names, purpose, foreignAddresses } : { do: 'wait', obstacle };
}

/** One lost challenge must not take a host out of a certificate that still has time. */
function withoutCulprits({ record, held, nowWallMs }: Situation, names: readonly string[]): readonly string[] {
  const { culprits = [], count = 0 } = record?.failure ?? {};
  const isEarly = held !== null && nowWallMs < whenLeft(held, acmeLimits.warningShare);
  if (isEarly && count < acmeLimits.failuresToLeaveOut && culprits.some((name) => held.names.includes(name)))
    return names;
  return names.filter((name) => !culprits.includes(name));
}

/** A change that may have fixed the last failure ends the pause. */
function hasChanged({ wanted, settings }: Situation, failure: OrderFailure, foreign: readonly string[]): boolean {
  if (failure.settingsVersion !== settings.version || failure.names.join() !== wanted.names.join()) return true;
  return failure.count <= acmeLimits.earlyRetriesMax && failure.foreignAddresses.join() !== foreign.join();
}

function isBackingOff({ record, nowWallMs }: Situation): boolean {
  const retryAtMs = record?.failure?.retryAtMs ?? 0;
  // No pause is longer, unless the clock of the leader that began it was wrong.
  return nowWallMs < retryAtMs && retryAtMs <= nowWallMs + acmeLimits.retryAfterMsMax;
}

function duringOrder(situation: Situation, order: AcmeOrder, reply: AcmeReply | null): Decision {
  const { url, names, key } = order;
  const call = (step: OrderStep): Decision => ({
    do: 'call',
    call: { ...step, settings: situation.settings, accountKey: situation.account.key },
  });
  if (reply?.type === 'refused') {
    return {
      do: 'fail',
      order,
      message: refusalMessage(situation, order, reply),
      pauseMs: pauseAfter(situation, order, reply),
      culprits: reply.culprits?.filter((name) => names.includes(name)) ?? [],
    };
  }
  if (url === undefined) {
    return reply?.type === 'order' ? { do: 'record-url', order, url: reply.url } : call({ type: 'create', names });
  }
  if (reply?.type === 'certificate') return { do: 'store', order, certificate: reply };
  if (reply?.type === 'checked') {
    // If only some names have left DNS, the authority fails the order, and the next one does without them.
    if (reply.missing.length === names.length) return { do: 'wait', obstacle: noAddress(situation, names) };
    return failedProxy(situation, reply) ?? call({ type: 'accept', url });
  }
  if (reply?.type !== 'order') return call({ type: 'inspect', url });
  switch (reply.status) {
    // The order may have been opened long ago, or by a leader that has since died with its proxy.
    case 'pending':
      return check(situation, names);
    case 'ready':
      return call({ type: 'finalize', url, names, key });
    case 'valid':
      return call({ type: 'download', url, names, key });
    default:
      return { do: 'wait', obstacle: `The authority has not finished the order ${url} yet.`, passing: reply.status };
  }
}

export function pauseAfter(
  { record }: Situation,
  order: AcmeOrder,
  { of, retryAfterMs = 0 }: Reply<'refused'>,
): number {
  const count = (record?.failure?.count ?? 0) + 1,
    shouldHaveWorked = order.purpose === 'renewal' || order.foreignAddresses.length === 0;
  const isBadLuck = of === 'record' || (of === 'challenge' && shouldHaveWorked);
  if (count === 1 && isBadLuck) return acmeLimits.quickRetryMs;
  return Math.max(retryAfterMs, backoffMs(count, acmeLimits.backoffMsMin, acmeLimits.backoffMsMax));
}

const seeTraefik = 'See `kubectl -n shoal-ingress get all`, and run `shoal ingress enable` again.';

function check({ settings, account, proxies, addresses }: Situation, names: readonly string[]): Decision {
  if (proxies.length === 0 || addresses.length === 0) {
    return { do: 'wait', obstacle: `Traefik is not serving port 80. ${seeTraefik}`, passing: 'proxy' };
  }
  const { thumbprint } = account;
  return { do: 'call', call: { type: 'check', names, resolver: settings.resolver, proxies, thumbprint } };
}

/**
 * A foreign address is no reason to wait. It may be a router's, and only a client outside can tell whether that
 * forwards to the cluster.
 */
const noAddress = ({ addresses }: Situation, [first, ...others]: readonly string[]): string =>
  `${first} ${others.length > 0 ? `and ${others.length} more have` : 'has'} no address in DNS. ${dnsFix(addresses)}`;

function failedProxy({ held, nowWallMs }: Situation, { unanswered }: Reply<'checked'>): Decision | null {
  // One broken node must not make a certificate expire.
  if (unanswered === null || (held !== null && whenLeft(held, acmeLimits.warningShare) <= nowWallMs)) return null;
  const obstacle = `Traefik on ${unanswered.node} doesn't answer the challenge: ${unanswered.detail}. ${seeTraefik}`;
  return { do: 'wait', obstacle, passing: 'proxy' };
}

function refusalMessage(
  { addresses }: Situation,
  order: AcmeOrder,
  { of, detail, culprits = [] }: Reply<'refused'>,
): string {
  if (of === 'record') return `The authority has lost the order: ${detail}.`;
  if (of === 'request') {
    return `The authority refused the order: ${detail}. Correct the Ingress, or the flags of \`shoal ingress enable\`.`;
  }
  const fix =
    order.foreignAddresses.length === 0
      ? 'Check that its public DNS records lead to the cluster, and that port 80 is open to the internet.'
      : `DNS leads to ${some(order.foreignAddresses)}, which is not the cluster. ${dnsFix(addresses)}`;
  const what = culprits.length > 0 && order.names.length > 1 ? culprits.slice(0, 3).join(' and ') : 'it';
  return `The authority could not validate ${what}: ${detail}. ${fix}`;
}

const dnsFix = (addresses: readonly string[]): string =>
  `Point it at ${some(addresses)}, or at a router that forwards ports 80 and 443 there.`;

const some = (addresses: readonly string[]): string => addresses.slice(0, 3).join(' or ');
