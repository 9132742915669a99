// Calls a webhook or a heartbeat URL. No failure quotes the URL or the answer, which may repeat it.

import { requestId } from '../../../cluster/ids.ts';
import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import { basicAuthorization, receiverUrl } from '../../../cluster/objects/records/notifications.ts';
import type { OutboundFailure, OutboundResult } from '../../../cluster/ports.ts';
import type { Callout } from '../../../cluster/protocol/call.ts';
import { newThinking } from '../../core/callouts.ts';
import type { PeerServices } from '../../core/services.ts';
import { postOf } from './formats.ts';
import type { Content, Post } from './formats.ts';

export interface Caller {
  readonly callouts?: PeerServices['callouts'];
  newUid(): string;
}

/** Posts `message`; without one, makes a GET. `done` gets why that failed, or null, and the HTTP status if any. */
export function callReceiver(
  caller: Caller,
  target: string,
  message: Content | null,
  done: (failure: string | null, status?: number, retryAfter?: string) => void,
): void {
  const url = receiverUrl(target);
  if (url === null || caller.callouts === undefined) return done('its URL must start with https:// or http://');
  ask(caller, calloutTo(url, message && postOf(url, message)), (result) => {
    if (result === undefined) done(failures.timeout);
    else if (result.ok) done(failureOf(result), result.status, result.headers['retry-after']);
    else done(failureOf(result));
  });
}

/** Tells whether the receiver answers at all, with a request that delivers nothing. */
export function probeReceiver(caller: Caller, target: string, done: (answers: boolean) => void): void {
  const url = receiverUrl(target);
  if (url === null || caller.callouts === undefined) return done(false);
  const call = calloutTo(url, null);
  ask(caller, { ...call, request: { ...call.request, method: 'OPTIONS' } }, (result) => {
    // A receiver may drop a request with this method, or answer it with a whole page.
    done(result !== undefined && (result.ok || ['broken', 'too-large'].includes(result.failure.reason)));
  });
}

function ask({ callouts, newUid }: Caller, call: Callout, done: (result: OutboundResult | undefined) => void): void {
  const progress = newThinking(requestId(`notify/${newUid()}`), () => ({
    nowWallMs: 0,
    uid: newUid,
    suffix: newUid,
    peer: { ready: true, notReadyReason: '', serverAddress: '' },
  }));
  callouts?.ask(progress, [call], () => done(progress.answers.get(call.key)?.result));
}

function calloutTo(url: URL, post: Post | null): Callout {
  const isPlain = url.protocol === 'http:';
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
  return {
    key: 'notify',
    uid: '',
    addresses: [{ host, port: Number(url.port || (isPlain ? 80 : 443)) }],
    request: {
      method: post === null ? 'GET' : 'POST',
      serverName: host,
      authority: url.host,
      path: post?.path ?? url.pathname + url.search,
      headers: {
        'user-agent': 'shoal',
        ...basicAuthorization(url),
        ...(post && { 'content-type': 'application/json', ...post.headers }),
      },
      body: post && JSON.stringify(post.body),
      caBundle: null,
      timeoutMs: notificationLimits.timeoutMs,
      ...(isPlain && { cleartext: true }),
    },
  };
}

const failures: Readonly<Record<OutboundFailure['reason'], string>> = {
  refused: 'it refuses connections',
  unreachable: 'there is no route to its host',
  'unknown-host': "its host's name is not in DNS",
  untrusted: "its certificate is not valid, or the host doesn't trust its CA",
  timeout: `it did not answer within ${notificationLimits.timeoutMs / 1000} s`,
  'too-large': 'its answer is too large',
  broken: 'the connection broke',
};

function failureOf(result: OutboundResult): string | null {
  if (!result.ok) return failures[result.failure.reason];
  if (result.status < 300) return null;
  return `it answered with HTTP ${result.status}${result.status < 400 ? ', and redirects are not followed' : ''}`;
}
