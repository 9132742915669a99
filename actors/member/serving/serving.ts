// A client's request on its way through the peer: made fresh, evaluated by the API as a function, proposed,
// answered once this peer's own state has applied it.
//
// What always holds: every request gets exactly one answer or one stream; a token that stands for nobody gets
// nowhere, and is looked at again whenever the state has moved on; a write without a reachable quorum
// is refused, and so is a read, unless it names a resourceVersion or `stale-reads.ts` allows it.

import { index, peerId } from '../../../cluster/ids.ts';
import type { PeerId, RequestId } from '../../../cluster/ids.ts';
import { unreachable } from '../../../cluster/assert.ts';
import { limits } from '../../../cluster/limits.ts';
import { freshness, handling } from '../../../cluster/api/handle.ts';
import {
  apiAudiences, examine, isTokenRefusal, unauthorized,
} from '../../../cluster/api/access/authenticate.ts';
import type { TokenRefusal } from '../../../cluster/api/access/authenticate.ts';
import { impersonated } from '../../../cluster/api/access/impersonate.ts';
import { withWatchParameter } from '../../../cluster/api/routing/watch-path.ts';
import { opensStreams } from '../../../cluster/api/verbs/streams.ts';
import { deadlineExceeded, failure, isProblem, problem, problemResponse } from '../../../cluster/protocol/status.ts';
import { fencedOff } from '../../../cluster/protocol/project-fence.ts';
import type {
  ApiContext, ApiRequest, ApiResponse, ApiResult, PendingCommand, UserInfo,
} from '../../../cluster/protocol/request.ts';
import type { Finding } from '../../../cluster/objects/records/nodes/node-checks.ts';
import type { ClientsEvent } from '../../../cluster/ports.ts';
import type { Op, Outcome } from '../../../cluster/state/types.ts';
import type { SubmitOutcome } from '../../core/services.ts';
import { createAuditing } from './auditing.ts';
import { newThinking } from '../../core/callouts.ts';
import type { Callouts, Thinking } from '../../core/callouts.ts';
import type { Commands } from '../replication/commands.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { cutShortOnFailure } from './cut-short.ts';
import { dashboardPrefix } from './dashboard/route-table.ts';
import { createFairness, headersOf, place } from './fairness.ts';
import { admitFenced } from './fenced-requests.ts';
import type { Flows } from './flows.ts';
import { createForwarding } from './forwarding.ts';
import { paceLargeBodies } from './large-bodies.ts';
import { createOpenStreams } from './open-streams.ts';
import type { OpenStreams } from './open-streams.ts';
import type { Proxies } from './proxies.ts';
import type { LogStreams } from '../../node-api/streams.ts';
import type { ReadResult, Reads } from '../replication/reads.ts';
import type { RequestFigures } from './requests.ts';
import { readsStatus } from './status-readers.ts';
import { createStreamShares } from './stream-shares.ts';
import { createSlicing } from './slicing.ts';
import { allowsStaleReads, mayReadStale, staleWarning, withWarning } from './stale-reads.ts';
import type { Isolation } from './stale-reads.ts';
import type { Usages } from '../../node-api/usage.ts';
import type { Watches } from './watches.ts';
import { createContention } from './contention.ts';
import type { KubeletPages } from '../../node-api/kubelet-pages.ts';
import { contain } from '../../core/supervisor.ts';
import type { Passes } from '../../../cluster/protocol/passes.ts';

export interface Serving {
  event(event: ClientsEvent): void;
  /** A stream has begun whose head was not here to see. */
  began(id: RequestId): void;
  /** A stream was ended by this peer: nothing more comes of its request. `status`: where it was not 200. */
  ended(id: RequestId, status?: number): void;
  /** What is known and drawn for something that this request still has to be told. */
  think(id: RequestId): Thinking;
  readonly reviewStreams: OpenStreams['review'];
}

export interface ServingParts {
  readonly callouts: Callouts;
  readonly proxies: Proxies;
  readonly commands: Pick<Commands, 'submit'>;
  readonly reads: Pick<Reads, 'read' | 'waitFor' | 'alone'>;
  readonly watches: Watches;
  readonly streams: LogStreams;
  readonly flows: Flows;
  readonly usages: Usages;
  readonly pages?: Pick<KubeletPages, 'get'>;
  readonly figures: RequestFigures;
  readonly metrics: () => string;
  /** See `StatusBuilder`. It is optional because callers of the released `createServing` don't pass it. */
  readonly prepareStatus?: (read: () => void, isWanted: () => boolean) => void;
  /** Answers `/shoal/v1/…`, what Kubernetes has no path for; null: not such a path. */
  readonly own: (request: ApiRequest, respond: (response: ApiResponse) => void) => boolean;
  readonly readiness: () => { readonly ready: boolean; readonly reason: string };
  /** What has been committed by a moment ago is known here: who may do what is judged by it. */
  readonly isCurrent: () => boolean;
  /** When a member's last beat was heard of, on the monotonic clock. */
  readonly beatAtMs: (peer: PeerId) => number | null;
  /** For the Warning of a stale answer and the 503 of a refused write. */
  readonly isolation: () => Isolation;
  readonly hasLostLog?: () => boolean;
  readonly findings?: () => readonly Finding[];
}

/** Of a request that is served: whose flow it is in, and the headers that say so. */
interface Seated { readonly flow: string; readonly headers: Readonly<Record<string, string>> }

export function createServing(core: Core, parts: ServingParts): Serving {
  const live = new Map<RequestId, Seated>();
  const answering = createSlicing(), contention = createContention(core.defer), forwarding = createForwarding(core);
  const auditing = createAuditing(core), fairness = createFairness(core), { figures } = parts;
  const paced = paceLargeBodies(core), shares = createStreamShares(core.config.heapBytesMax);
  const open = createOpenStreams(core, (id) => {
    closed(id);
    core.ports.clients.breakOff(id);
  });

  function request(incoming: ApiRequest): void {
    if (live.size >= limits.requestsInFlightMax + parts.watches.count() + parts.proxies.count()) {
      core.ports.clients.respond(incoming.id, failure(429, 'TooManyRequests',
        'this peer is handling too many requests; please try again later'));
      return;
    }
    live.set(incoming.id, { flow: '', headers: {} });
    atDoor(incoming);
  }

  /** Lets in whom a token stands for. What it names may be newer than this peer's state. */
  function atDoor(incoming: ApiRequest): void {
    const first = identified(incoming);
    if (!isTokenRefusal(first)) return enter(first);
    if (!first.unsure) return turnAway(incoming);
    parts.reads.read((result) => {
      if (!live.has(incoming.id)) return;
      const second = identified(incoming);
      if (!isTokenRefusal(second)) return enter(second);
      if (result === 'fresh') turnAway(incoming);
      else respond(incoming.id, unavailableResponse('the token could not be verified with a leader'));
    });
  }

  function turnAway(incoming: ApiRequest): void {
    auditing.received({ ...incoming, user: nobody });
    respond(incoming.id, unauthorizedResponse());
  }

  /** The request as that of whom its token stands for by now; without a token, as it is. */
  function identified(incoming: ApiRequest): ApiRequest | TokenRefusal {
    if (incoming.token === undefined) return incoming;
    const found = examine(incoming.token, core.state, core.ports.clock.wallMs(), apiAudiences);
    return isTokenRefusal(found) ? found : { ...incoming, user: found.user };
  }

  /** Its sender is known: it is seated, sooner or later. */
  function enter(incoming: ApiRequest): void {
    const found = auditing.received(incoming), placed = place(incoming, core.state);
    const { distinguisher, level } = placed.flow;
    const flow = `${level?.metadata.name ?? ''}/${distinguisher}`;
    live.set(incoming.id, { flow, headers: { ...headersOf(placed), ...found } });
    figures.received(incoming, placed.attributes);
    fairness.enter(incoming, placed, () => admit(incoming), () => respond(incoming.id, tooMany()));
  }

  function admit(incoming: ApiRequest): void {
    admitFenced(core, parts.reads, incoming, (admitted) =>
      isProblem(admitted) ? respond(incoming.id, problemResponse(admitted)) : begin(admitted));
  }

  function begin(incoming: ApiRequest): void {
    if (parts.prepareStatus === undefined || !readsStatus(incoming)) return route(incoming);
    parts.prepareStatus(() => route(incoming), () => live.has(incoming.id));
  }

  function route(incoming: ApiRequest): void {
    if (!live.has(incoming.id)) return;
    if (incoming.path.startsWith('/shoal/')) return contained(incoming, () => ours(incoming));
    const need = freshness(incoming, core.state);
    switch (need.type) {
      case 'local': {
        if (incoming.method !== 'POST' || parts.isCurrent()) return evaluate(incoming, 'fresh');
        return parts.reads.read((result) => evaluate(incoming, result));
      }
      case 'linearizable': return parts.reads.read((result) => {
        const isRefused = result === 'stale' && !isWrite(incoming) && !mayReadStale(core, incoming);
        if (isRefused) respond(incoming.id, notCurrent());
        else evaluate(incoming, result);
      });
      case 'at-least': return parts.reads.waitFor(index(need.revision), (result) => {
        if (result === 'fresh') evaluate(incoming, isCutOff() ? 'stale' : 'fresh');
        else if (isCutOff()) respond(incoming.id, notCurrent());
        else respond(incoming.id, tooLarge(need.revision, core.state.revision));
      });
      default: return unreachable(need);
    }
  }

  /** What Kubernetes has no path for: whoever acts as somebody else does so here, too. */
  function ours(incoming: ApiRequest): void {
    core.failures.probe?.({ name: 'api', key: incoming.path });
    const acting = impersonated(incoming, core.state);
    if (isProblem(acting)) return respond(incoming.id, problemResponse(acting));
    const asked = acting === null ? incoming : { ...incoming, user: acting };
    if (incoming.path.startsWith(dashboardPrefix)) return dashboard(asked);
    if (!parts.own(asked, (response) => respond(incoming.id, response))) evaluate(incoming, 'fresh');
  }

  /** The dashboard doesn't wait for the leader, unless stale reads are turned off. */
  function dashboard(asked: ApiRequest): void {
    const serve = (): void => void contained(asked, () => parts.own(asked, (response) =>
      respond(asked.id, isCutOff() ? withWarning(response, staleness()) : response)));
    if (allowsStaleReads(core)) serve();
    else parts.reads.read((result) => (result === 'fresh' ? serve() : respond(asked.id, notCurrent())));
  }

  function evaluate(incoming: ApiRequest, read: ReadResult, thinking = think(incoming.id)): void {
    if (!live.has(incoming.id)) return;
    // A write is judged by the newest state or not at all.
    if (read === 'stale' && isWrite(incoming)) {
      return respond(incoming.id, unavailableResponse('there is no leader to take this write'));
    }
    if (read === 'stale' && core.state.revision === 0) {
      return respond(incoming.id,
        unavailableResponse('this peer has not caught up with the cluster yet'));
    }
    const asked = identified(incoming);
    if (isTokenRefusal(asked)) return respond(incoming.id, unauthorizedResponse());
    if (thinking.races === 0 && thinking.rounds === 0) auditing.judged(asked);
    paced(asked, () => evaluating(asked, read, thinking));
  }

  function* evaluating(incoming: ApiRequest, read: ReadResult, thinking: Thinking): Passes<void> {
    if (!live.has(incoming.id)) return;
    const result = yield* guarded(incoming, thinking);
    if (live.has(incoming.id)) carryOut(incoming, result, read, thinking);
  }

  function carryOut(incoming: ApiRequest, result: ApiResult, read: ReadResult, thinking: Thinking): void {
    auditing.noted(incoming.id, result.audit);
    if (lasting.includes(result.type)) {
      // Nodes fetch images from each other, and must not wait for clients.
      const refusal = result.type === 'image-transfer' ? null : shares.take(incoming, actingName(incoming));
      if (refusal !== null) return respond(incoming.id, failure(429, 'TooManyRequests', refusal));
      open.add(incoming);
    }
    switch (result.type) {
      case 'response': return respond(incoming.id,
        read === 'stale' ? withWarning(result.response, staleness()) : result.response);
      case 'command': return propose(incoming, result.ops, result.pending, thinking);
      case 'calls':
        return parts.callouts.ask(thinking, result.calls, (done) => {
          if (done === 'answered') evaluate(incoming, read, thinking);
          else respond(incoming.id, failure(504, 'Timeout', deadlineExceeded));
        });
      case 'watch':
        // Nothing would arrive on it, and its client would take that for a quiet cluster.
        if (isCutOff() && !mayReadStale(core, incoming)) return respond(incoming.id, notCurrent());
        streams(incoming.id);
        if (!parts.watches.open(incoming.id, result.watch, {
          ...live.get(incoming.id)?.headers, ...read === 'stale' ? { warning: staleness() } : {},
        })) {
          respond(incoming.id, failure(429, 'TooManyRequests', 'too many watches on this peer; try another'));
        }
        return;
      case 'logs':
        streams(incoming.id);
        return parts.streams.open(incoming.id, result.logs, (response) => respond(incoming.id, response));
      case 'streams':
        streams(incoming.id);
        return parts.flows.open(incoming.id, incoming.user.name, result.streams,
          (response) => respond(incoming.id, response));
      case 'proxy':
        return parts.proxies.open(incoming.id, result.proxy, live.get(incoming.id)?.headers ?? {},
          (response) => respond(incoming.id, response));
      case 'forward': {
        const refusal = forwarding.open(incoming.id, incoming.user.name, result.forward);
        return refusal === null ? streams(incoming.id) : respond(incoming.id, refusal);
      }
      case 'image-transfer':
        if (core.ports.clients.transfer === undefined) return respond(incoming.id, failure(501, 'NotImplemented', 'this peer stores no images'));
        streams(incoming.id);
        return core.ports.clients.transfer(incoming.id, result.transfer);
      case 'kubelet':
        if (parts.pages === undefined) return respond(incoming.id, failure(404, 'NotFound', 'this peer has no kubelet'));
        return parts.pages.get(result.node, result.path, (response) => respond(incoming.id, response));
      case 'usage':
        return parts.usages.find(result.wanted, (found) =>
          contained(incoming, () => respond(incoming.id, result.render(found))));
      default: return unreachable(result);
    }
  }

  /** Nothing was changed yet: a request that breaks the code that answers it costs nobody else anything. */
  function* guarded(asked: ApiRequest, thinking: Thinking): Passes<ApiResult> {
    try {
      return yield* handling(asked, core.state, thinking.context());
    } catch (error) {
      contain(core, { name: 'api', key: asked.path }, error);
      const message = 'see this peer\'s log';
      const response = failure(500, 'InternalError', `Internal error occurred: ${message}`);
      return { type: 'response', response };
    }
  }

  /** Answers 500 and returns undefined if `work` throws. */
  function contained<Result>({ id, path }: ApiRequest, work: () => Result): Result | undefined {
    try {
      return work();
    } catch (error) {
      contain(core, { name: 'api', key: path }, error);
      respond(id, failure(500, 'InternalError', 'Internal error occurred: see this peer\'s log'));
      return undefined;
    }
  }

  const think = (id: RequestId): Thinking => newThinking(id, context, true);

  function propose(incoming: ApiRequest, ops: readonly Op[], pending: PendingCommand, one: Thinking): void {
    parts.commands.submit(ops, null, (outcome) => {
      if (!live.has(incoming.id)) return;
      if (isUnavailable(outcome)) {
        const { message, uncertain, overloaded, code, namesVoters } = outcome.refusal;
        respond(incoming.id, overloaded === true ? failure(429, 'TooManyRequests', message)
          : uncertain === true ? failure(504, 'Timeout', message)
            // Without Retry-After, so that the user hears of it at once.
            : code !== undefined ? problemResponse(problem(503, 'ServiceUnavailable', message, {}))
              : unavailableResponse(message, namesVoters));
        return;
      }
      if (!outcome.ok && outcome.refusal.reason === 'Fenced') {
        return respond(incoming.id, problemResponse(fencedOff(outcome.refusal.message)));
      }
      const rendered = contained(incoming, () => pending.render(outcome));
      if (rendered === undefined) return;
      if (typeof rendered !== 'string') respond(incoming.id, rendered);
      else if (rendered === 'more') evaluate({ ...incoming, progress: pending.progress }, 'fresh', think(incoming.id));
      else if (one.races < (pending.beaten === undefined ? limits.patchRetriesMax : limits.conflictRetriesMax)) {
        one.renew();
        contention.enqueue(incoming.id, ops[0]?.key ?? '', () => evaluate(incoming, 'fresh', one));
      } else respond(incoming.id, pending.beaten ?? keptChanging);
    }, actingName(incoming), incoming.projectFence);
  }

  const notCurrent = (): ApiResponse =>
    unavailableResponse('this peer can\'t confirm that its state is current; try another peer');

  function unavailableResponse(message: string, namesVoters = false): ApiResponse {
    const { unreachable: voters } = parts.isolation();
    const who = voters.length === 0 ? '' : `; cannot reach voters ${voters.join(', ')}`;
    const text = `${message}${namesVoters ? '' : who}`;
    // Within an election's time it is worth trying again. Told so, clients do it for long without a word.
    return isCutOff() ? problemResponse(problem(503, 'ServiceUnavailable', text, {}))
      : failure(503, 'ServiceUnavailable', text);
  }

  const staleness = (): string => staleWarning(parts.isolation(), core.now());
  const isCutOff = (): boolean => parts.reads.alone() || parts.hasLostLog?.() === true;

  /** What may go on for long takes no seat any more. */
  function streams(id: RequestId): void {
    fairness.leave(id);
    auditing.started(id);
    figures.started(id);
  }

  function respond(id: RequestId, response: ApiResponse): void {
    const placed = live.get(id);
    if (placed === undefined || answering.has(id)) return;
    contention.leave(id);
    open.delete(id);
    shares.release(id);
    if (response.rest === undefined) {
      live.delete(id);
      fairness.leave(id);
    } else if (!answering.add(id, placed.flow)) return respond(id, tooMany());
    auditing.completed(id, response);
    figures.completed(id, response.status);
    // A client that keeps its connection would keep asking this peer.
    if (response.status === 503 && isCutOff()) core.ports.clients.dismiss?.(id);
    const rest = response.rest && { rest: cutShortOnFailure(core, response.rest) };
    core.ports.clients.respond(id, { ...response, ...rest, headers: { ...response.headers, ...placed.headers } });
  }

  function gone(id: RequestId, status?: number): void {
    answering.delete(id);
    open.delete(id);
    shares.release(id);
    contention.leave(id);
    live.delete(id);
    fairness.leave(id);
    auditing.completed(id, status === undefined ? null : { status, headers: {}, body: '' });
    figures.completed(id, status ?? null);
  }

  function closed(id: RequestId, status?: number): void {
    gone(id, status);
    forwarding.close(id);
    parts.callouts.close(id);
    parts.proxies.close(id);
    parts.watches.close(id);
    parts.streams.close(id);
    parts.flows.close(id);
  }

  function beatOf(peer: string): number | null {
    const atMs = parts.beatAtMs(peerId(peer));
    return atMs === null ? null : core.ports.clock.wallMs() - (core.now() - atMs);
  }

  function context(): ApiContext {
    const { ready, reason } = parts.readiness(), { descriptions } = core.config;
    return {
      ...descriptions === undefined ? {} : { descriptions },
      ...core.config.isApiOnly && { isApiOnly: true },
      nowWallMs: core.ports.clock.wallMs(), beatOf, metrics: parts.metrics,
      uid: () => uuid(core.random),
      suffix: () => Array.from({ length: 5 },
        () => suffixAlphabet[core.random.below(suffixAlphabet.length)]).join(''),
      peer: {
        ready, notReadyReason: reason, findings: parts.findings?.() ?? [],
        serverAddress: `${core.config.hostIP}:${core.config.apiPort}`,
      },
    };
  }

  return {
    event(event) {
      switch (event.type) {
        case 'request': return request(withWatchParameter(event.request));
        case 'request-drained':
          parts.proxies.drained(event.id, event.bytes);
          return parts.streams.drained(event.id, event.bytes);
        case 'flow-opened': case 'flow-input': case 'flow-drained': case 'flow-closed':
          return parts.flows.client(event);
        case 'request-closed': return closed(event.id, event.status);
        default: return unreachable(event);
      }
    },
    began: streams, ended: gone, think, reviewStreams: open.review,
  };
}

const lasting: readonly ApiResult['type'][] = ['watch', 'logs', 'streams', 'proxy', 'forward', 'image-transfer'];

/** For a request that the API has let pass, and whose sender may therefore act as whom it names. */
const actingName = ({ headers, user }: ApiRequest): string => headers['impersonate-user']?.split('\n')[0] || user.name;

const tooMany = (): ApiResponse =>
  failure(429, 'TooManyRequests', 'too many requests, please try again later');

/** Whoever came with a token that stands for nobody. */
const nobody: UserInfo = { name: '', groups: [] };

const unauthorizedResponse = (): ApiResponse => problemResponse(unauthorized());

const keptChanging = failure(409, 'Conflict', 'the object kept changing; please try again');

const isWrite = (request: ApiRequest): boolean =>
  request.method !== 'GET' && request.method !== 'HEAD' && !opensStreams(request);

/** Kubernetes' alphabet for generated names: no vowels, no look-alikes. */
const suffixAlphabet = 'bcdfghjklmnpqrstvwxz2456789';

function isUnavailable(outcome: SubmitOutcome): outcome is Exclude<SubmitOutcome, Outcome> {
  return !outcome.ok && outcome.refusal.reason === 'Unavailable';
}

function tooLarge(wanted: number, current: number): ApiResponse {
  return failure(504, 'Timeout', `Too large resource version: ${wanted}, current: ${current}`);
}
