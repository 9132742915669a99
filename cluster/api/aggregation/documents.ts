// What the servers of aggregated APIs say of themselves: which kinds there are, and where OpenAPI documents
// them.
//
// They are asked when a client asks for what all of the API has, and what they said counts for a while. Each
// must answer `/apis/GROUP/VERSION`; the aggregated form of discovery is made of it here, as Kubernetes does
// for servers that don't have it.
// What always holds: a server that is not heard costs a client no more than its own kinds.
// Source: kube-aggregator pkg/apiserver/handler_discovery.go, pkg/controllers/openapiv3; apiserver
// endpoints/installer.go (ConvertGroupVersionIntoToDiscovery).

import { limits } from '../../limits.ts';
import type { State } from '../../state/state.ts';
import { Wanted } from '../../protocol/call.ts';
import type { Answers, Callout, CalloutAnswer } from '../../protocol/call.ts';
import { parseJson } from '../decoding/json.ts';
import type { UserInfo } from '../../protocol/request.ts';
import { isProblem } from '../../protocol/status.ts';
import { remoteHeaders, serverOf } from './proxy.ts';
import { isAvailable } from '../resources/apiservices.ts';
import type { Aggregated } from '../resources/apiservices.ts';
import { isObject } from '../../objects/values/json.ts';
import type { Json, JsonObject } from '../../objects/values/json.ts';

/** Whom it is asked for: it may see everything. */
export const aggregator: UserInfo = { name: 'system:kube-aggregator', groups: ['system:masters'] };

/** A question about the server itself; null: there is nobody to ask. */
export function questionTo(service: Aggregated, path: string, state: State): Callout | null {
  const { addresses, unresolved, request } = serverOf(service, state);
  const { name, uid, resourceVersion } = service.metadata;
  return unresolved !== '' ? null : {
    // Whatever becomes of the registration, it is asked anew.
    key: `${path} of ${name} ${uid} @${resourceVersion}`, uid: '', addresses,
    request: {
      ...request, method: 'GET', path, body: null, timeoutMs: limits.aggregatedCheckMs,
      headers: { accept: 'application/json', ...remoteHeaders(aggregator) },
    },
  };
}

export interface Described {
  /** As in an APIGroupDiscoveryList. */
  readonly resources: readonly JsonObject[];
  /** The server was heard just now. */
  readonly fresh: boolean;
}

export const pathOfVersion = ({ spec: { group = '', version = '' } }: Aggregated): string =>
  `/apis/${group}/${version}`;

/** Of each what its server says. */
export function described(
  services: readonly Aggregated[], state: State, answers: Answers | undefined,
): ReadonlyMap<Aggregated, Described> | Wanted {
  const heard = hear(services, pathOfVersion, state, answers);
  if (heard instanceof Wanted) return heard;
  return new Map(services.map((service) => {
    const found = heard.get(service), list = found === undefined ? null : objectIn(found);
    const resources = list === null ? [] : entriesOf(list, service);
    return [service, { resources, fresh: list !== null && found?.old !== true }] as const;
  }));
}

/** Of each where its document is: `/openapi/v3/apis/GROUP/VERSION?hash=…`; nothing where it has none. */
export function documentUrls(
  services: readonly Aggregated[], state: State, answers: Answers | undefined,
): readonly (readonly [path: string, url: string])[] | Wanted {
  const heard = hear(services, () => '/openapi/v3', state, answers);
  if (heard instanceof Wanted) return heard;
  return services.flatMap((service) => {
    const found = heard.get(service), paths = found === undefined ? null : objectIn(found)?.['paths'];
    const path = pathOfVersion(service).slice(1), one = isObject(paths) ? paths[path] : undefined;
    const url = isObject(one) ? one['serverRelativeURL'] : undefined;
    return typeof url === 'string' && url.startsWith(`/openapi/v3/${path}`) ? [[path, url] as const] : [];
  });
}

function hear(
  services: readonly Aggregated[], path: (service: Aggregated) => string, state: State,
  answers: Answers | undefined,
): ReadonlyMap<Aggregated, CalloutAnswer> | Wanted {
  const heard = new Map<Aggregated, CalloutAnswer>(), missing: Callout[] = [];
  for (const service of services) {
    const call = isAvailable(service) ? questionTo(service, path(service), state) : null;
    if (call === null) continue;
    const answer = answers?.(call.key) ?? null;
    if (answer === null) missing.push({ ...call, keep: true });
    else heard.set(service, answer);
  }
  return missing.length > 0 ? new Wanted(missing) : heard;
}

function objectIn({ result }: CalloutAnswer): JsonObject | null {
  if (!result.ok || result.status !== 200) return null;
  const parsed = parseJson(new TextDecoder().decode(result.body));
  return !isProblem(parsed) && isObject(parsed.value) ? parsed.value : null;
}

// ── from an APIResourceList ──────────────────────────────────────────────────────────────────────────────

const textOf = (value: Json | undefined): string => typeof value === 'string' ? value : '';
const listOf = (value: Json | undefined): readonly Json[] => Array.isArray(value) ? value as Json[] : [];

function entriesOf(list: JsonObject, { spec }: Aggregated): readonly JsonObject[] {
  const { group = '', version = '' } = spec;
  const entries = new Map<string, Record<string, Json>>();
  for (const one of listOf(list['resources']).filter(isObject)) {
    const [name = '', below] = textOf(one['name']).split('/', 2);
    const scope = one['namespaced'] === true ? 'Namespaced' : 'Cluster', kind = textOf(one['kind']);
    const responseKind = {
      group: textOf(one['group']) || group, version: textOf(one['version']) || version, kind,
    };
    const verbs = listOf(one['verbs']);
    if (below === undefined) {
      const { shortNames, categories } = one, before = entries.get(name) ?? {};
      entries.set(name, {
        resource: name, responseKind, scope, singularResource: textOf(one['singularName']), verbs,
        ...shortNames === undefined ? {} : { shortNames }, ...categories === undefined ? {} : { categories },
        ...before['subresources'] === undefined ? {} : { subresources: before['subresources'] },
      });
      continue;
    }
    // A kind may have nothing but subresources.
    const parent = entries.get(name) ?? { resource: name, scope, singularResource: '', verbs: [] };
    const subresource = { subresource: below, ...kind === '' ? {} : { responseKind }, verbs };
    entries.set(name, { ...parent, subresources: [...listOf(parent['subresources']), subresource] });
  }
  return [...entries.values()];
}
