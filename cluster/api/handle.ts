// The API server as a function: a request and the state in; an answer, a command or a stream out.
//
// What always holds: nothing here changes the state, waits, or looks at anything but its arguments;
// whatever a client sends, it gets a well-formed answer.

import { revision as asRevision } from '../ids.ts';
import { limits } from '../limits.ts';
import type { State } from '../state/state.ts';
import { permitted } from './access/access.ts';
import { openidPage } from './access/oidc.ts';
import { reviewOf } from './access/reviews.ts';
import { requestToken } from './verbs/tokenrequest.ts';
import { reviewToken } from './access/tokenreview.ts';
import { aggregatedAt, proxied } from './aggregation/proxy.ts';
import { applyObject, isApply } from './verbs/apply.ts';
import { parseBody } from './decoding/body.ts';
import { isWanted, remembered } from '../protocol/call.ts';
import { createObject } from './verbs/create.ts';
import { conversionsOf, goOn } from './custom/conversion.ts';
import type { Conversions } from './custom/conversion.ts';
import { withDeprecation } from './output/deprecation.ts';
import { discoveryPage } from './discovery/discovery.ts';
import { evict } from './verbs/eviction.ts';
import { imageRequest, isBetweenNodes } from './verbs/images.ts';
import { imageApi } from '../protocol/image-store.ts';
import { podLogs } from './verbs/logs.ts';
import { openapiPage } from './discovery/openapi/page.ts';
import { inForm, negotiate, plainJson, respond, warnedResponse } from './output/output.ts';
import { flag, parseQuery } from './model/query.ts';
import type { Query } from './model/query.ts';
import { timeoutProblem } from './verbs/timeout.ts';
import { proxy } from './verbs/proxy.ts';
import { pastExpiredRevision } from './verbs/expired-list.ts';
import { getObject, listObjects, pinnedRevision } from './verbs/read.ts';
import { deleteCollection, deleteObject } from './verbs/remove.ts';
import { registryOf } from './routing/registry.ts';
import type {
  ApiContext, ApiRequest, ApiResponse, ApiResult, Freshness, Slices, WatchRequest,
} from '../protocol/request.ts';
import { route } from './routing/route.ts';
import { isProblem, methodNotAllowed, noSuchPath, problem, problemResponse } from '../protocol/status.ts';
import type { Problem } from '../protocol/status.ts';
import { podStreams } from './verbs/streams.ts';
import { bind, finalize, scale } from './verbs/subresources.ts';
import { patchObject, updateObject } from './verbs/update.ts';
import { measuredObjects } from './verbs/usage.ts';
import { withinGrant } from './access/observers.ts';
import { watchObjects } from './verbs/watching.ts';
import type { ResourceRoute, Writing } from './model/writing.ts';
import { kubeletPortPage } from './verbs/kubelet-pages.ts';
import { finish } from '../protocol/computations.ts';
import type { Passes } from '../protocol/passes.ts';

/**
 * How fresh the state must be for this request. Reads are linearizable unless the client settles for less
 * with a `resourceVersion`, and so are writes that depend on what is there; a create
 * depends on nothing, for `apply` decides.
 */
export function freshness(request: ApiRequest, state: State): Freshness {
  if (isBetweenNodes(request.path)) return { type: 'local' };
  const query = parseQuery(request.query);
  if (aggregatedAt(request.path, state) !== null) {
    const settles = isRead(request) && !isProblem(query) && (query.get('resourceVersion') ?? '') !== '';
    return { type: settles ? 'local' : 'linearizable' };
  }
  const found = route(request.path, registryOf(state));
  if (!isProblem(found) && found.type === 'review') return { type: 'linearizable' };
  // Another peer may have heard of a kind that this one is still to learn of.
  if (isProblem(found) && request.path.startsWith('/apis/')) return { type: 'linearizable' };
  if (isProblem(found) || found.type !== 'resource' || isProblem(query)) return { type: 'local' };
  const creates = request.method === 'POST' && found.name === '' && found.resource.kind !== 'Binding';
  if (creates) return { type: 'local' };
  if (!isRead(request) || found.subresource === 'proxy') return { type: 'linearizable' };
  const token = query.get('continue') ?? '', wanted = query.get('resourceVersion') ?? '';
  // Subresources other than these ignore a resourceVersion, so it can't stand for the client's consent.
  const isVersioned = ['', 'status', 'scale'].includes(found.subresource);
  if ((wanted === '' && token === '') || !isVersioned) return { type: 'linearizable' };
  const known = token === '' ? Number(wanted) : pinnedRevision(token) ?? 0;
  // Whatever revision will do, but some state there must be: nothing is not the cluster's state at any time,
  // and what is told as of revision 0 can't be watched from.
  return Number.isSafeInteger(known) && known >= 0
    ? { type: 'at-least', revision: asRevision(Math.max(1, known)) } : { type: 'local' };
}

export function handle(request: ApiRequest, state: State, context: ApiContext): ApiResult {
  return finish(handling(request, state, context));
}

/** `handle`, for a caller that can pause a large write. The state may move on meanwhile. */
export function* handling(request: ApiRequest, state: State, context: ApiContext): Passes<ApiResult> {
  const audit = new Map<string, string>(), result = yield* answer(request, state, context, audit);
  const end = ended(request, result);
  return audit.size === 0 ? end : { ...end, audit };
}

function ended(request: ApiRequest, result: Answer): ApiResult {
  if (isWanted(result)) return { type: 'calls', calls: result.calls };
  if (isProblem(result)) return told(request, warnedResponse(problemResponse(result), result.warnings));
  if (!('type' in result)) return told(request, result);
  if (result.type !== 'command') return result.type === 'response' ? told(request, result.response) : result;
  const { render, beaten } = result.pending;
  return {
    ...result, pending: {
      ...result.pending,
      render(outcome) {
        const response = render(outcome);
        return typeof response === 'string' ? response : refusalInForm(request, response);
      },
      ...beaten === undefined ? {} : { beaten: refusalInForm(request, beaten) },
    },
  };
}

function told(request: ApiRequest, response: ApiResponse): ApiResult {
  return { type: 'response', response: refusalInForm(request, response) };
}

/** A refusal is a Status in the form that the client asked for, where it asked for one that there is. */
function refusalInForm(request: ApiRequest, response: ApiResponse): ApiResponse {
  if (response.status < 400 || request.headers['accept'] === undefined) return response;
  const parsed = parseQuery(request.query), form = isProblem(parsed) ? parsed : negotiate(request, parsed);
  return isProblem(form) ? response : inForm(response, form);
}

type Watching = Extract<ApiResult, { type: 'watch' }>;
type Answer = ApiResult | ApiResponse | Problem;

const isRead = ({ method }: ApiRequest): boolean => method === 'GET' || method === 'HEAD';
const isWatch = (query: Query): boolean => flag(query, 'watch');

function* answer(
  sent: ApiRequest, state: State, context: ApiContext, audit: Map<string, string>,
): Passes<Answer> {
  const query = parseQuery(sent.query);
  if (isProblem(query)) return query;
  const request = permitted(sent, query, state);
  if (isProblem(request)) return request;
  const badTimeout = timeoutProblem(request, query);
  if (badTimeout !== null) return badTimeout;
  if (request.path.startsWith(imageApi)) return imageRequest({ request, query, state, context });
  const elsewhere = proxied(request, query, state);
  if (elsewhere !== null) return elsewhere;
  const registry = registryOf(state), found = route(request.path, registry);
  if (isProblem(found)) return kubeletPortPage(request, state) ?? found;
  if (found.type === 'page') {
    return discoveryPage(found.parts, request, query, context, registry, state)
      ?? openapiPage(found.parts, request, query, context, registry, state)
      ?? openidPage(found.parts, request, state, context) ?? noSuchPath();
  }
  if (found.type === 'resource' && found.subresource === 'proxy') {
    // The Accept header is meant for the backend.
    return proxy({ request, route: found, query, form: plainJson, state, context, audit });
  }
  const form = negotiate(request, query, found.type !== 'review');
  if (isProblem(form)) return form;
  if (found.type === 'review') {
    if (request.method !== 'POST') return methodNotAllowed();
    const body = parseBody(request.body, request.headers['content-type']);
    if (isProblem(body)) return body;
    const { kind, namespace } = found, { user } = request;
    const review = kind === 'TokenReview' ? reviewToken(body, state, context.nowWallMs, request.reviewed)
      : reviewOf({ kind, namespace, user, state }, body, context.nowWallMs);
    return isProblem(review) ? review : respond(201, JSON.stringify(review), form);
  }
  return yield* converting({ request, route: found, query, form, state, context, audit });
}

/** Gone through until all conversions are known that it needs; of most kinds that is once. */
function* converting(writing: Writing): Passes<Answer> {
  const { state, context, audit, route: { resource } } = writing;
  const conversions = conversionsOf(resource, state);
  if (conversions === null) return yield* atResource(writing);
  const draws = remembered(context), target = { ...writing.route, resource: conversions.resource(resource) };
  for (let round = 0; round < limits.conversionRoundsMax; round++) {
    const again = draws.again(), noted = new Map<string, string>();
    const result = whole(yield* atResource({ ...writing, route: target, context: again, audit: noted }));
    const wanted = conversions.missing(context.answers, again.uid);
    if (wanted === null) {
      for (const [name, text] of noted) audit.set(name, text);
      return 'type' in result && result.type === 'watch' ? convertingLater(result, conversions) : result;
    }
    if (wanted !== goOn) return wanted;
  }
  return problem(500, '', 'the object needs too many conversions');
}

/** Nothing is left to be made later, from objects that are not converted by then. */
function whole(result: Answer): Answer {
  if (isProblem(result)) return result;
  const answered = (response: ApiResponse): ApiResponse =>
    response.rest === undefined ? response : { ...response, rest: slices([...response.rest]) };
  if (!('type' in result)) return answered(result);
  if (result.type === 'response') return { ...result, response: answered(result.response) };
  if (result.type !== 'watch' || result.watch.initial === null) return result;
  return { ...result, watch: { ...result.watch, initial: slices([...result.watch.initial]) } };
}

function* slices<T>(made: readonly T[]): Slices<T> { yield* made; }

/** What changes is converted as it comes, one change after the other. */
function convertingLater(result: Watching, conversions: Conversions): ApiResult {
  // `later` must not refer to the watch, whose initial events hold every object.
  const { watch } = result, { encode } = watch;
  conversions.forget();
  const later: WatchRequest['later'] = (change, context) => {
    for (let round = 0; round < limits.conversionRoundsMax; round++) {
      const lines = encode(change, context.nowWallMs);
      const wanted = conversions.missing(context.answers, context.uid);
      if (wanted === goOn) continue;
      conversions.forget();
      return wanted ?? lines;
    }
    return problem(500, '', 'the object needs too many conversions');
  };
  // What the stored object has says nothing of what the converted one will have.
  return { ...result, watch: { ...watch, later, only: null } };
}

function* atResource(writing: Writing): Passes<Answer> {
  const { resource } = writing.route;
  return verbAllowed(writing) ? withDeprecation(yield* toResource(writing), resource) : refusedVerb(writing);
}

/** A custom kind that goes takes nothing new. */
function refusedVerb({ request, route: target }: Writing): Problem {
  return target.resource.custom !== true || request.method !== 'POST' ? methodNotAllowed()
    : problem(405, 'MethodNotAllowed', 'create not allowed while custom resource definition is terminating');
}

/** Whether the kind has this verb at all; subresources have verbs of their own. */
function verbAllowed({ request, route: target, query }: Writing): boolean {
  const { resource, subresource, name } = target;
  const verb = verbOf(request.method, name === '', isWatch(query));
  // Finalizers of what is left of a custom kind can be taken away, though discovery does not say so.
  const lastWrite = resource.custom === true && (verb === 'update' || verb === 'patch');
  return subresource !== '' || lastWrite || resource.verbs.includes(verb);
}

function verbOf(method: string, collection: boolean, watches: boolean): string {
  switch (method) {
    case 'GET': case 'HEAD': return watches ? 'watch' : collection ? 'list' : 'get';
    case 'POST': return collection ? 'create' : '';
    case 'PUT': return collection ? '' : 'update';
    case 'PATCH': return collection ? '' : 'patch';
    case 'DELETE': return collection ? 'deletecollection' : 'delete';
    default: return '';
  }
}

function* toResource(writing: Writing): Passes<Answer> {
  const { request, route: target } = writing, { method } = request;
  const replaces = method === 'PUT' || method === 'PATCH', creates = method === 'POST';
  switch (target.subresource) {
    case '':
      if (target.resource.measured === true) return measuredObjects(writing);
      return target.name === '' ? yield* toCollection(writing, target) : yield* toObject(writing);
    case 'status': case 'approval': case 'ephemeralcontainers': case 'resize':
      return isRead(request) || replaces ? yield* toObject(writing) : methodNotAllowed();
    case 'scale': return isRead(request) || replaces ? scale(writing) : methodNotAllowed();
    case 'binding': return creates ? bind(writing) : methodNotAllowed();
    case 'finalize': return method === 'PUT' ? finalize(writing) : methodNotAllowed();
    case 'eviction': return creates ? evict(writing) : methodNotAllowed();
    case 'token': return creates ? requestToken(writing) : methodNotAllowed();
    case 'log': return isRead(request) ? podLogs(writing) : methodNotAllowed();
    case 'exec': case 'attach': case 'portforward':
      return creates || method === 'GET' ? podStreams(writing, target.subresource) : methodNotAllowed();
    default: return noSuchPath();
  }
}

function read(asked: Writing, once: (writing: Writing) => Answer): Answer {
  const writing = withinGrant(asked);
  if (isProblem(writing)) return writing;
  return isWatch(writing.query) ? watchObjects(writing) : once(writing);
}

function* toCollection(writing: Writing, { resource }: ResourceRoute): Passes<Answer> {
  switch (writing.request.method) {
    case 'GET': case 'HEAD': return read(writing, (asked) => pastExpiredRevision(asked, listObjects(asked)));
    case 'POST': return resource.kind === 'Binding' ? bind(writing) : yield* createObject(writing);
    case 'DELETE':
      // There is no such thing over all namespaces: who forgot to name one would lose them all.
      if (!resource.namespaced || writing.route.namespace !== '') return deleteCollection(writing);
      return resource.custom === true ? noSuchPath() : methodNotAllowed();
    default: return methodNotAllowed();
  }
}

function* toObject(writing: Writing): Passes<Answer> {
  switch (writing.request.method) {
    case 'GET': case 'HEAD': return read(writing, getObject);
    case 'PUT': return yield* updateObject(writing);
    case 'PATCH': return isApply(writing) ? yield* applyObject(writing) : yield* patchObject(writing);
    case 'DELETE': return deleteObject(writing);
    default: return methodNotAllowed();
  }
}
