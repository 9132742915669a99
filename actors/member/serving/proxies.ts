// Requests that this peer passes on to the servers of aggregated APIs, and their answers on the way back:
// whole ones and watches alike come as they are made.
//
// What always holds: no more of an answer is under way than its window, so a slow client holds up its own
// answer and nothing else; only an endpoint that was not reached is left for the next one; an answer that
// breaks off is broken off for its client, too, who could take it for whole otherwise.
// Source: kube-aggregator pkg/apiserver/handler_proxy.go; apimachinery util/proxy (redirects).

import { plainText } from '../../../cluster/api/output/output.ts';
import type { RequestId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { answeredHeaders } from '../../../cluster/api/aggregation/proxy.ts';
import { failureText } from '../../../cluster/api/callout/failure.ts';
import type { ApiResponse, ProxyRequest } from '../../../cluster/protocol/request.ts';
import { deadlineExceeded, failure } from '../../../cluster/protocol/status.ts';
import type { OutboundFailure, OutboundStreamEvent } from '../../../cluster/ports.ts';
import { unreached } from '../../core/callouts.ts';
import type { Core } from '../../core/core.ts';

export interface Proxies {
  /** `respond` where there is no answer to pass on; `placed`: headers that are added to one. */
  open(id: RequestId, proxy: ProxyRequest, placed: ApiResponse['headers'], respond: Respond): void;
  drained(id: RequestId, bytes: number): void;
  close(id: RequestId): void;
  event(event: OutboundStreamEvent): void;
  count(): number;
}

type Head = Extract<OutboundStreamEvent, { type: 'outbound-head' }>;
type Respond = (response: ApiResponse) => void;

export interface ProxyHooks {
  /** A watch has begun. */
  began(id: RequestId): void;
  /** All of an answer of this status was sent that there will be. */
  ended(id: RequestId, status: number): void;
}

interface Passing {
  readonly id: RequestId;
  readonly proxy: ProxyRequest;
  readonly placed: ApiResponse['headers'];
  readonly respond: Respond;
  /** Addresses that are left to try, this one first. */
  readonly left: ProxyRequest['addresses'];
  /** Of its answer, once that has begun. */
  status: number | null;
}

export function createProxies(core: Core, hooks: ProxyHooks): Proxies {
  /** By the name of the call, and the names by request. */
  const calls = new Map<string, Passing>(), names = new Map<RequestId, string>();
  let last = 0;

  function start(passing: Passing): void {
    const [address] = passing.left, name = `proxy/${core.incarnation}-${(last += 1)}`;
    if (address === undefined) return;
    calls.set(name, passing);
    names.set(passing.id, name);
    core.ports.outbound.stream(name, { ...passing.proxy.request, address }, limits.proxiedWindowBytes);
  }

  function forget(name: string, { id }: Passing): void {
    calls.delete(name);
    names.delete(id);
  }

  function begin(name: string, passing: Passing, { status, headers }: Head): void {
    const { id, proxy, placed, respond } = passing;
    const refused = status >= 300 && status < 400 && headers['location'] !== undefined ? redirected
      : status < 200 || status > 599 ? noStatus(status) : null;
    if (refused !== null) {
      core.ports.outbound.cancel(name);
      forget(name, passing);
      return respond(refused);
    }
    passing.status = status;
    core.ports.clients.open(id, status, { ...answeredHeaders(headers), ...placed });
    if (proxy.watches) hooks.began(id);
  }

  function end(name: string, passing: Passing, why: OutboundFailure | null): void {
    const { id, left, respond, status } = passing;
    forget(name, passing);
    if (status !== null) {
      if (why === null) core.ports.clients.end(id);
      else core.ports.clients.breakOff(id);
      return hooks.ended(id, status);
    }
    if (why === null) return respond(unheard('EOF'));
    if (unreached.includes(why.reason) && left.length > 1) return start({ ...passing, left: left.slice(1) });
    respond(why.reason === 'timeout' ? tooSlow : unheard(failureText(why)));
  }

  return {
    open(id, proxy, placed, respond) {
      if (calls.size >= limits.proxiedMax) {
        return respond(failure(429, 'TooManyRequests', 'too many requests, please try again later'));
      }
      const { addresses } = proxy, from = addresses.length < 2 ? 0 : core.random.below(addresses.length);
      const left = [...addresses.slice(from), ...addresses.slice(0, from)];
      start({ id, proxy, placed, respond, left, status: null });
    },
    drained(id, bytes) {
      const name = names.get(id);
      if (name !== undefined) core.ports.outbound.grant(name, bytes);
    },
    close(id) {
      const name = names.get(id), passing = name === undefined ? undefined : calls.get(name);
      if (name === undefined || passing === undefined) return;
      forget(name, passing);
      core.ports.outbound.cancel(name);
    },
    event(event) {
      const passing = calls.get(event.id);
      if (passing === undefined) return;
      switch (event.type) {
        case 'outbound-head': return begin(event.id, passing, event);
        case 'outbound-chunk': return core.ports.clients.chunk(passing.id, event.data);
        case 'outbound-end': return end(event.id, passing, event.failure);
      }
    },
    count: () => calls.size,
  };
}

const unheard = (why: string): ApiResponse => plainText(503, `error trying to reach service: ${why}\n`);

/** A server could send clients, with what they show, wherever it likes. */
const redirected = plainText(502, 'the backend attempted to redirect this request, which is not permitted\n');

const noStatus = (status: number): ApiResponse =>
  plainText(502, `the backend answered with ${status}, which is not a valid response status\n`);

const tooSlow = failure(504, 'Timeout', deadlineExceeded);
