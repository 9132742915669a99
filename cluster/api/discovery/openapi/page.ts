// The OpenAPI pages: an index with a hash for each group and version, one document for each (v3), and one for
// all of them (v2), which old clients of Go take as protobuf.
//
// What always holds: the hash of a document changes whenever the document does, and is known without making
// it; a document is made when it is first asked for, and again only when its kinds have changed.
// Source: Kubernetes, "OpenAPI V3"; kube-openapi's handlers.

import { concatBytes } from '@noble/hashes/utils.js';
import { limits } from '../../../limits.ts';
import { hashText, hexOf } from '../../../random.ts';
import type { State } from '../../../state/state.ts';
import { documentUrls } from '../../aggregation/documents.ts';
import { aggregatedIn } from '../../resources/apiservices.ts';
import { isWanted } from '../../../protocol/call.ts';
import { definitionOf, rowsText } from '../../kinds/table.ts';
import { coversJson, plainJson, ranked, respond } from '../../output/output.ts';
import type { Query } from '../../model/query.ts';
import type { GroupVersion, Registry } from '../../routing/registry.ts';
import type { ApiContext, ApiRequest, ApiResponse, Descriptions, Slices } from '../../../protocol/request.ts';
import { methodNotAllowed, notAcceptable } from '../../../protocol/status.ts';
import type { Problem } from '../../../protocol/status.ts';
import { versionInfo } from '../../model/version.ts';
import { documentPart } from './binary.ts';
import { customDefinitions, customTexts } from './custom.ts';
import { definitionsOf, makingEdition } from './definitions.ts';
import type { Document, Generation } from './definitions.ts';
import { namesOfPaths, pathOf, pathsOf } from './paths.ts';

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
    return { status: 200, headers: { ...type, ...headers }, body: '', rest: binary(registry, descriptions) };
  }
  const text = isIndex ? index(registry, others, descriptions) : secondGeneration(registry, descriptions);
  const answer = respond(200, text, plainJson);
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
  const answer = respond(200, documentText(each, descriptions), plainJson);
  return { ...answer, headers: { ...answer.headers, ...headers } };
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
    return [kind, plural, namespaced, verbs, subresources, customDefinitions(resource, 3, descriptions)];
  });
  const made = JSON.stringify([info, makingEdition, tablesDigest, edition, each.group, each.version, kinds]);
  const hash = digest(made);
  hashesMade.set(each, { edition, hash });
  return hash;
}

// ── documents ────────────────────────────────────────────────────────────────────────────────────────────

interface Made { readonly edition: string; readonly text: string }

const documents = new WeakMap<GroupVersion, Made>(), seconds = new WeakMap<Registry, Made>();

function documentText(each: GroupVersion, descriptions: Descriptions | null): string {
  return once(documents, each, descriptions, () => {
    const head = JSON.stringify({ openapi: '3.0.0', info }).slice(0, -1), paths = pathsText(each, 3);
    const schemas = asObject(allDefinitions([each], 3, descriptions)), schemes = JSON.stringify(security);
    return `${head},"paths":{${paths}},"components":{"schemas":${schemas},"securitySchemes":${schemes}}}`;
  });
}

const pathsMade = { 2: new WeakMap<GroupVersion, string>(), 3: new WeakMap<GroupVersion, string>() };

/** The members of `paths`, as JSON. */
function pathsText(each: GroupVersion, generation: Generation): string {
  const made = pathsMade[generation], known = made.get(each);
  if (known !== undefined) return known;
  const text = JSON.stringify(Object.fromEntries(pathsOf(each, generation))).slice(1, -1);
  made.set(each, text);
  return text;
}

function once<K extends object>(
  kept: WeakMap<K, Made>, key: K, descriptions: Descriptions | null, make: () => string,
): string {
  const edition = descriptions?.edition ?? '', known = kept.get(key);
  if (known?.edition === edition) return known.text;
  const text = make();
  kept.set(key, { edition, text });
  return text;
}

type Member = readonly [name: string, text: string];

/** By name, sorted, as JSON. */
function allDefinitions(
  groups: readonly GroupVersion[], generation: Generation, descriptions: Descriptions | null,
): readonly Member[] {
  const own = new Map(groups.flatMap(({ kinds }) => kinds.flatMap((resource) =>
    customTexts(resource, generation, descriptions))));
  const names = groups.flatMap(namesOfPaths).filter((name) => !own.has(name));
  const built = definitionsOf([...new Set(names)], generation, descriptions);
  return [...built, ...own].sort(([a], [b]) => (a < b ? -1 : 1));
}

const asObject = (members: readonly Member[]): string =>
  `{${members.map(([name, text]) => `${JSON.stringify(name)}:${text}`).join(',')}}`;

/** `others`: of aggregated APIs, which come in the place of what the cluster would serve itself. */
function index(
  registry: Registry, others: readonly (readonly [string, string])[], descriptions: Descriptions | null,
): string {
  const own = registry.groupVersions().map((each) =>
    [pathOf(each).slice(1), urlOf(each, hashOf(each, descriptions))] as const);
  const paths = [...own, ...others].map(([path, url]) => [path, { serverRelativeURL: url }] as const);
  return JSON.stringify({ paths: Object.fromEntries(paths) });
}

function secondGeneration(registry: Registry, descriptions: Descriptions | null): string {
  const groups = registry.groupVersions();
  return once(seconds, registry, descriptions, () => {
    const paths = groups.map((each) => pathsText(each, 2)).filter((text) => text !== '').join(',');
    const definitions = asObject(allDefinitions(groups, 2, descriptions));
    return `${JSON.stringify(headOf2).slice(0, -1)},"paths":{${paths}},"definitions":${definitions}}`;
  });
}

const info = { title: 'Kubernetes', version: versionInfo.gitVersion };
const security = { BearerToken: { type: 'apiKey', name: 'authorization', in: 'header' } };
const headOf2 = { swagger: '2.0', info, securityDefinitions: security, security: [{ BearerToken: [] }] };

// ── as protobuf ──────────────────────────────────────────────────────────────────────────────────────────

/** As its clients ask for it, and by a name that is a media type. */
const protobufGiven = 'application/com.github.proto-openapi.spec.v2.v1.0+protobuf';
const protobufAsked = [protobufGiven, 'application/com.github.proto-openapi.spec.v2@v1.0+protobuf'];

const pathsBinary = new WeakMap<GroupVersion, Uint8Array>();
/** By name, of the definitions of the tables: what their JSON was, and its bytes. */
const definitionsBinary = new Map<string, { readonly text: string; readonly bytes: Uint8Array }>();

/** Each part is made when it is asked for; a kind that is added makes none of the others be made again. */
function* binary(registry: Registry, descriptions: Descriptions | null): Slices<Uint8Array> {
  yield documentPart(headOf2);
  const groups = registry.groupVersions();
  for (const each of groups) {
    const paths = pathsBinary.get(each)
      ?? documentPart({ paths: JSON.parse(`{${pathsText(each, 2)}}`) as Document });
    pathsBinary.set(each, paths);
    yield paths;
  }
  let parts: Uint8Array[] = [], size = 0;
  for (const member of allDefinitions(groups, 2, descriptions)) {
    const part = definitionPart(member);
    parts.push(part);
    size += part.length;
    if (size < limits.sliceCharsMax) continue;
    yield concatBytes(...parts);
    parts = [];
    size = 0;
  }
  yield concatBytes(...parts);
}

function definitionPart([name, text]: Member): Uint8Array {
  const known = definitionsBinary.get(name);
  if (known?.text === text) return known.bytes;
  const bytes = documentPart({ definitions: { [name]: JSON.parse(text) as Document } });
  if (definitionOf(name) !== null) definitionsBinary.set(name, { text, bytes });
  return bytes;
}
