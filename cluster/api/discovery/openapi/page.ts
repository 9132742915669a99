// The OpenAPI pages: an index with a hash for each group and version, one document for each (v3), and one for
// all of them (v2), which old clients of Go take as protobuf.
//
// What always holds: the hash of a document changes whenever the document does, and is known without making
// it.
// Source: Kubernetes, "OpenAPI V3"; kube-openapi's handlers.

import { hashText, hexOf } from '../../../random.ts';
import type { State } from '../../../state/state.ts';
import { documentUrls } from '../../aggregation/documents.ts';
import { aggregatedIn } from '../../resources/apiservices.ts';
import { isWanted } from '../../../protocol/call.ts';
import { rowsText } from '../../kinds/table.ts';
import { coversJson, headersOf, plainJson, ranked, respond } from '../../output/output.ts';
import type { Query } from '../../model/query.ts';
import type { Resource } from '../../model/resource.ts';
import type { GroupVersion, Registry } from '../../routing/registry.ts';
import type { ApiContext, ApiRequest, ApiResponse, Descriptions, Slices } from '../../../protocol/request.ts';
import { methodNotAllowed, notAcceptable } from '../../../protocol/status.ts';
import type { Problem } from '../../../protocol/status.ts';
import { customDefinitions } from './custom.ts';
import { makingEdition } from './definitions.ts';
import { documentV2, documentV2Binary, documentV3, info } from './documents.ts';
import { pathOf } from './paths.ts';

/** The page of this path; null where there is none here. */
export function openapiPage(
  parts: readonly string[], request: ApiRequest, query: Query, context: ApiContext, registry: Registry,
  state: State,
): ApiResponse | Problem | null {
  const [root, generation, ...rest] = parts;
  if (root !== 'openapi' || (generation !== 'v2' && generation !== 'v3')) return null;
  const isIndex = generation === 'v3' && rest.length === 0, path = rest.join('/');
  const each = isIndex || generation === 'v2' ? null
    : registry.groupVersions().find((one) => pathOf(one).slice(1) === path) ?? null;
  if (each === null && !isIndex && !(generation === 'v2' && rest.length === 0)) return null;
  if (request.method !== 'GET' && request.method !== 'HEAD') return methodNotAllowed();
  const descriptions = context.descriptions ?? null, offers = generation === 'v2' ? protobufAsked : [];
  const taken = ranked(request.headers['accept'])
    .find(({ type }) => coversJson(type) || offers.includes(type))?.type;
  if (taken === undefined) return notAcceptable('application/json');
  if (each !== null) return documentPage(each, query.get('hash') ?? '', request, context);
  const hashes = registry.groupVersions().map((one) => hashOf(one, descriptions));
  const others = isIndex ? documentUrls([...aggregatedIn(state).values()], state, context.answers) : [];
  if (isWanted(others)) return others;
  const isBinary = offers.includes(taken);
  const edition = [generation, hashes, ...others, ...isBinary ? ['protobuf'] : []];
  const headers = { etag: `"${digest(JSON.stringify(edition))}"`, vary: 'Accept' };
  if (request.headers['if-none-match'] === headers.etag) return { status: 304, headers, body: '' };
  if (isBinary) {
    const type = { 'content-type': protobufGiven, 'cache-control': 'no-cache, private' };
    return { status: 200, headers: { ...type, ...headers }, body: '', rest: documentV2Binary(registry, descriptions) };
  }
  if (!isIndex) return documentResponse(documentV2(registry, descriptions), registry.all(), descriptions, headers);
  const answer = respond(200, index(registry, others, descriptions), plainJson);
  return { ...answer, headers: { ...answer.headers, ...headers } };
}

/** As Kubernetes: who asks for what a hash names may keep it; who asks with an old one is sent to the new. */
function documentPage(
  each: GroupVersion, asked: string, request: ApiRequest, context: ApiContext,
): ApiResponse {
  const descriptions = context.descriptions ?? null;
  const hash = hashOf(each, descriptions), etag = `"${hash}"`;
  if (asked !== '' && asked !== hash) {
    return { status: 301, headers: { location: urlOf(each, hash), vary: 'Accept' }, body: '' };
  }
  const kept = asked === '' ? {} : {
    'cache-control': 'public, immutable', expires: new Date(context.nowWallMs + yearMs).toUTCString(),
  };
  const headers = { etag, vary: 'Accept', ...kept };
  if (request.headers['if-none-match'] === etag) return { status: 304, headers, body: '' };
  return documentResponse(documentV3(each, descriptions), each.kinds, descriptions, headers);
}

/** Custom kinds and descriptions are what takes long. Without them, a document is sent in one piece. */
function documentResponse(
  slices: Slices, kinds: readonly Resource[], descriptions: Descriptions | null, headers: ApiResponse['headers'],
): ApiResponse {
  const head = { status: 200, headers: { ...headersOf(plainJson), ...headers } };
  const isLarge = descriptions !== null || kinds.filter(({ custom }) => custom === true).length > 1;
  return isLarge ? { ...head, body: '', rest: slices } : { ...head, body: [...slices].join('') };
}

const yearMs = 365 * 24 * 3_600_000;

function digest(text: string): string {
  const words = [0x811c9dc5, 0x9e3779b9, 0x85ebca6b, 0xc2b2ae35].map((seed) => hashText(text, seed));
  return words.map(hexOf).join('').toUpperCase();
}

const urlOf = (each: GroupVersion, hash: string): string => `/openapi/v3${pathOf(each)}?hash=${hash}`;

// ── hashes ───────────────────────────────────────────────────────────────────────────────────────────────

const hashesMade = new WeakMap<GroupVersion, { readonly edition: string; readonly hash: string }>();
let tablesDigest = '';

/** Of all that the document is made from. */
function hashOf(each: GroupVersion, descriptions: Descriptions | null): string {
  const edition = descriptions?.edition ?? '', known = hashesMade.get(each);
  if (known?.edition === edition) return known.hash;
  tablesDigest ||= digest(rowsText());
  const kinds = each.kinds.map((resource) => {
    const { kind, resource: plural, namespaced, verbs, subresources } = resource;
    return [kind, plural, namespaced, verbs, subresources, resource.published?.revision ?? customDefinitions(resource, 3, descriptions)];
  });
  const made = JSON.stringify([info, makingEdition, tablesDigest, edition, each.group, each.version, kinds]);
  const hash = digest(made);
  hashesMade.set(each, { edition, hash });
  return hash;
}

/** `others`: of aggregated APIs, which come in the place of what the cluster would serve itself. */
function index(
  registry: Registry, others: readonly (readonly [string, string])[], descriptions: Descriptions | null,
): string {
  const own = registry.groupVersions().map((each) =>
    [pathOf(each).slice(1), urlOf(each, hashOf(each, descriptions))] as const);
  const paths = [...own, ...others].map(([path, url]) => [path, { serverRelativeURL: url }] as const);
  return JSON.stringify({ paths: Object.fromEntries(paths) });
}

/** As its clients ask for it, and by a name that is a media type. */
const protobufGiven = 'application/com.github.proto-openapi.spec.v2.v1.0+protobuf';
const protobufAsked = [protobufGiven, 'application/com.github.proto-openapi.spec.v2@v1.0+protobuf'];
