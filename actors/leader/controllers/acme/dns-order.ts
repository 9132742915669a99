// Decides the next step towards a certificate whose names are proved through DNS:
//
//   look at the challenges' names → record the order and its key → sign a request → lego's Job → fetch → Secret

import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import { zoneLimits } from '../../../../cluster/limits/zone.ts';
import { whenLeft } from '../../../../cluster/objects/network/acme-secret.ts';
import type { AcmeOrder } from '../../../../cluster/objects/network/acme.ts';
import { brief } from '../../../../cluster/objects/network/acme.ts';
import { dnsProviders } from '../../../../cluster/objects/network/dns-providers.ts';
import { ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { isInZone } from '../../../../cluster/objects/network/zone.ts';
import type { ZoneSettings } from '../../../../cluster/objects/network/zone.ts';
import type { AcmeReply, DnsAnswers } from '../../../../cluster/ports/acme.ts';
import { domainAt } from '../../../../cluster/state/ingress/domains.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { activeZone, verdictOn } from '../../../../cluster/state/ingress/zone.ts';
import { startedAtMs } from './budget.ts';
import { jobName, legoKeyOf, legoRunOf } from './lego.ts';
import { decide, openSound, pauseAfter } from './order.ts';
import type { Decision, Situation } from './order.ts';

/**
 * The zone through which these names are proved, or null to prove them over HTTP. The credential could prove any name
 * of the zone, such as the mail server's, so it serves only those that Shoal publishes, and administrators' wildcards.
 */
export function provingZone(state: State, names: readonly string[]): ZoneSettings | null {
  const zone = activeZone(state);
  if (zone === null || !names.every((name) => isInZone(name, zone.zone))) return null;
  const isOurs = (name: string): boolean =>
    domainAt(state, name) !== undefined && verdictOn(state, name)?.fault !== 'blocked';
  return hasWildcard(names) || names.every(isOurs) ? zone : null;
}

const hasWildcard = (names: readonly string[]): boolean => names.some((name) => name.startsWith('*'));
const challengeName = (name: string): string => `_acme-challenge.${name.replace('*.', '')}`;
const shareChallenge = (some: readonly string[], others: readonly string[]): boolean =>
  some.some((name) => others.map(challengeName).includes(challengeName(name)));

export function decideByDns(state: State, situation: Situation, zone: ZoneSettings, reply: AcmeReply | null): Decision {
  const { order } = situation;
  if (reply !== null && ['unavailable', 'not-found', 'refused'].includes(reply.type)) return decide(situation, reply);
  return order === null
    ? beforeOrder(state, situation, zone, reply)
    : duringOrder(state, situation, order, zone, reply);
}

function beforeOrder(state: State, situation: Situation, zone: ZoneSettings, reply: AcmeReply | null): Decision {
  const { wanted, held, orders, settings, nowWallMs } = situation;
  const isPublished = (name: string): boolean => {
    const verdict = verdictOn(state, name);
    return verdict !== undefined && (verdict.fault === undefined || held?.names.includes(name) === true);
  };
  const names = hasWildcard(wanted.names) ? wanted.names : wanted.names.filter(isPublished);
  const isEarly =
    names.length < wanted.names.length && wanted.names.some((name) => verdictOn(state, name) === undefined);
  const running = orders.filter(
    (each) =>
      each.phase === 'open' &&
      (each.lego === 'due'
        ? nowWallMs - startedAtMs(each) < zoneLimits.graceMs
        : legoRunOf(state, each).is === 'running'),
  );
  if (isEarly || running.length >= zoneLimits.jobsMax || running.some((each) => shareChallenge(each.names, names))) {
    return { do: 'wait' };
  }
  if (reply?.type !== 'records') {
    const questions = wanted.names.map(challengeName).flatMap((name) => [`TXT ${name}`, `CNAME ${name}`] as const);
    return { do: 'call', call: { type: 'lookup', zone, resolver: settings.resolver, questions } };
  }
  if (names.map(challengeName).some((name) => !reply.answers[`TXT ${name}`] || !reply.answers[`CNAME ${name}`])) {
    const obstacle = `The name servers of ${zone.zone} don't answer. Check that the members can reach them.`;
    return { do: 'wait', obstacle, passing: 'outage' };
  }
  const taken = names.filter((name) => isTaken(situation, zone, name, reply.answers));
  const [obstacle] = taken.map(
    (name) => `${challengeName(name)} has a record that Shoal won't replace. Delete it at the provider.`,
  );
  const free = names.filter((name) => !taken.includes(name));
  // A record that has just appeared may be another client's challenge, so a current name is not given up for it yet.
  const waiting: Decision = { do: 'wait', ...(obstacle && { obstacle }) };
  const isKept =
    held !== null &&
    taken.some((name) => held.names.includes(name)) &&
    nowWallMs < whenLeft(held, acmeLimits.warningShare);
  return isKept ? waiting : openSound(situation, free, [], waiting);
}

/** A challenge that an interrupted run has left behind may be replaced. */
function isTaken({ orders }: Situation, { provider }: ZoneSettings, name: string, answers: DnsAnswers): boolean {
  if (answers[`CNAME ${challengeName(name)}`]?.length !== 0) return true;
  if (dnsProviders[provider].replacesChallenges !== true) return false;
  const mayBeOurs = orders.some(
    ({ lego, phase, names }) => lego === 'started' && phase !== 'issued' && shareChallenge(names, [name]),
  );
  return answers[`TXT ${challengeName(name)}`]?.some((text) => !mayBeOurs || !/^[\w-]{43}$/.test(text)) === true;
}

function duringOrder(
  state: State,
  situation: Situation,
  order: AcmeOrder,
  zone: ZoneSettings,
  reply: AcmeReply | null,
): Decision {
  const { names, key } = order;
  if (order.lego === 'due') {
    return reply?.type === 'request'
      ? { do: 'start-lego', order, zone, csr: reply.csr }
      : { do: 'call', call: { type: 'sign', names, key } };
  }
  if (reply?.type === 'certificate') return { do: 'store', order, certificate: reply };
  const run = legoRunOf(state, order);
  if (run.is === 'done') {
    const { settings, account } = situation;
    return { do: 'call', call: { type: 'fetch', url: run.url, names, key, settings, accountKey: legoKeyOf(account) } };
  }
  const see = (verb: string): string => `\`kubectl -n ${ingressNames.namespace} ${verb} job/${jobName(order)}\``;
  if (run.is === 'running') {
    if (!run.obstacle) return { do: 'wait' };
    return {
      do: 'wait',
      obstacle: `lego can't start: ${brief(run.obstacle)}. See ${see('describe')}.`,
      passing: 'validating',
    };
  }
  const { detail, culprits } = run.is === 'failed' ? run : { detail: 'its Job was deleted', culprits: [] };
  const message = `The DNS challenge failed: ${detail}. Check the credential of \`--dns\`, and see ${see('logs')}.`;
  const pauseMs = pauseAfter(situation, order, { type: 'refused', of: 'challenge', detail });
  return { do: 'fail', order, message, pauseMs, culprits };
}
