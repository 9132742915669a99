// Tells a registry that is down, or limits pulls, from one that said no. Docker's status decides where it is the
// registry's. Otherwise there is only text.
//
// Every pattern has a space in it or is anchored, so that an image's name, which the text quotes, can't match.

import { messageOf, statusOf } from './errors.ts';

export type PullFailureKind = 'outage' | 'limit' | 'refusal' | 'other';

/** Docker's 404 also stands for a missing platform, and its 500 for anything. */
const kindByStatus: Readonly<Record<number, PullFailureKind>> = {
  401: 'refusal',
  403: 'refusal',
  429: 'limit',
  502: 'outage',
  503: 'outage',
  504: 'outage',
};

const refusal = new RegExp(
  [
    'unauthorized: ',
    'denied: ',
    '^(denied|unauthorized)$',
    'access denied',
    'authorization failed',
    'authentication required',
    'no basic auth credentials',
    ': not found',
    ' not found: ',
    'manifest unknown',
    'name unknown',
    ' 40[134] ',
    'error from registry:.* (denied|unauthori[sz]ed|forbidden|not allowed|permissions?|scope|credentials?|password)\\b',
  ].join('|'),
  'i',
);

const rateLimit =
  /toomanyrequests: |^toomanyrequests$| 429 |error from registry: .*(rate limit|too many requests|rate exceeded)/i;

/** The registry is up in these cases too, but they say nothing about the credentials. */
const otherAnswer = /x509: |tls: failed to verify|no match for platform|no matching manifest/i;

const outage = new RegExp(
  [
    'connection refused',
    'connection reset',
    'connection timed out',
    'no route to host',
    'network is unreachable',
    'host is down',
    'no such host',
    'server misbehaving',
    'failure in name resolution',
    'dial tcp',
    'i/o timeout',
    'handshake timeout',
    'timeout exceeded',
    'timeout awaiting',
    'deadline exceeded',
    'while waiting for connection',
    ': EOF',
    'unexpected EOF',
    '(status|status code|code|HTTP)[^ ]*( [^ ]+:)? 5\\d\\d\\b',
    ' 5\\d\\d (internal server|bad gateway|service|gateway)',
    'service unavailable',
    '^unavailable(: |$)',
    'bad gateway',
  ].join('|'),
  'i',
);

/** The error's `attempts` are those of all credentials that were tried. One answer shows that the registry is up. */
export function pullFailureKind(error: unknown): PullFailureKind {
  const { attempts = [error] } = error as { attempts?: readonly unknown[] };
  const kinds = attempts.map(attemptKind);
  // When the right credential meets the limit, the attempt without one is still refused.
  const limitAt = kinds.indexOf('limit');
  if (limitAt >= 0) return kinds.slice(0, limitAt).includes('refusal') ? 'other' : 'limit';
  // The same goes for a credential that the registry had accepted before its download failed.
  if (kinds[0] === 'outage' && isStreamed(attempts[0])) return 'outage';
  if (kinds.includes('refusal')) return 'refusal';
  return kinds.includes('outage') && !otherAnswer.test(messageOf(error)) ? 'outage' : 'other';
}

function attemptKind(error: unknown): PullFailureKind {
  const byStatus = kindByStatus[statusOf(error)];
  if (byStatus !== undefined) return byStatus;
  const message = messageOf(error);
  if (rateLimit.test(message)) return 'limit';
  if (refusal.test(message)) return 'refusal';
  if (otherAnswer.test(message)) return 'other';
  // Docker's containerd image store keeps only the registry's own words for a failed download.
  const isFailedDownload = isStreamed(error) && message.includes('error from registry: ');
  return isFailedDownload || outage.test(message) ? 'outage' : 'other';
}

/** Docker begins its stream of progress once the registry has resolved the name for this credential. */
const isStreamed = (error: unknown): boolean => error instanceof Error && 'isStreamed' in error;

export const isSilence = (error: unknown): boolean =>
  attemptKind(error) === 'outage' && / timeout|timeout | timed out|deadline exceeded/i.test(messageOf(error));
