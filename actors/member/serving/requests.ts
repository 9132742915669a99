// What this peer's clients ask of it, counted: by verb and kind, with the codes of the answers and the time
// that they took; and what is under way.
//
// What always holds: a request is counted once, when it is answered or its stream is over; kinds that there
// are not have no figures of their own, and whatever clients ask for, there are `requestSeriesMax` at most.
// Source: apiserver pkg/endpoints/metrics (names, labels, buckets, how verbs and scopes are told apart).

import { isOfResource } from '../../../cluster/api/access/attributes.ts';
import type { Attributes, ResourceAttributes } from '../../../cluster/api/access/attributes.ts';
import { registryOf } from '../../../cluster/api/routing/registry.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import { reviews } from '../../../cluster/api/routing/route.ts';
import type { RequestId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { newDistribution, observe } from '../../../cluster/metrics.ts';
import type { Distribution, Family, Labels } from '../../../cluster/metrics.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Core } from '../../core/core.ts';

export interface RequestFigures {
  /** It is known who it is by and what it is about. */
  received(request: ApiRequest, attributes: Attributes): void;
  /** A stream of its answer begins. */
  started(id: RequestId): void;
  /** The status of its answer; null: its stream is over, or the client went away. */
  completed(id: RequestId, status: number | null): void;
  families(): readonly Family[];
}

interface Series {
  readonly labels: Labels;
  readonly codes: Map<number, number>;
  readonly seconds: Distribution;
  /** Clients that went away before they had an answer. */
  aborts: number;
}

interface Open {
  readonly series: Series;
  readonly kind: 'mutating' | 'readOnly';
  readonly sinceMs: number;
  streams: boolean;
}

const buckets = [
  0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60,
];

export function createRequestFigures(
  core: Core, seriesMax: number = limits.requestSeriesMax,
): RequestFigures {
  const all = new Map<string, Series>(), open = new Map<RequestId, Open>();
  const newSeries = (labels: Labels): Series =>
    ({ labels, codes: new Map(), seconds: newDistribution(buckets), aborts: 0 });
  /** Of all for which there is no room. */
  const others = newSeries({});

  function seriesOf(request: ApiRequest, attributes: Attributes): Series {
    const about = isOfResource(attributes) && isKnown(attributes, core.state) ? attributes : null;
    const verb = verbOf(request, attributes), dryRun = request.query.includes('dryRun=All') ? 'All' : '';
    const scope = about === null ? '' : scopeOf(about);
    const { group = '', version = '', resource = '', subresource = '' } = about ?? {};
    const key = [verb, dryRun, group, version, resource, subresource, scope].join(' ');
    const known = all.get(key);
    if (known !== undefined) return known;
    if (all.size >= seriesMax) return others;
    const made = newSeries({
      component: 'apiserver', dry_run: dryRun, group, resource, scope, subresource, verb, version,
    });
    all.set(key, made);
    return made;
  }

  const counted = (): readonly Series[] => [...all.values(), others];
  const underWay = (kind: Open['kind']): number =>
    [...open.values()].filter((one) => !one.streams && one.kind === kind).length;

  /** By what is asked, as the gauges of Kubernetes have it. */
  const about = ({ labels: { component: _c, dry_run: _d, ...labels } }: Series): Labels => labels;

  function streaming(): Family['samples'] {
    const found = new Map<Series, number>();
    for (const { streams, series } of open.values()) {
      if (streams) found.set(series, (found.get(series) ?? 0) + 1);
    }
    return [...found].map(([series, value]) =>
      ({ labels: { component: 'apiserver', ...about(series) }, value }));
  }

  return {
    received(request, attributes) {
      const kind = request.method === 'GET' || request.method === 'HEAD' ? 'readOnly' : 'mutating';
      const series = seriesOf(request, attributes);
      open.set(request.id, { series, kind, sinceMs: core.now(), streams: false });
    },
    started(id) {
      const one = open.get(id);
      if (one !== undefined) one.streams = true;
    },
    completed(id, status) {
      const one = open.get(id);
      if (one === undefined) return;
      open.delete(id);
      const { series, sinceMs, streams } = one, code = status ?? (streams ? 200 : null);
      if (code === null) {
        series.aborts += 1;
        return;
      }
      series.codes.set(code, (series.codes.get(code) ?? 0) + 1);
      observe(series.seconds, (core.now() - sinceMs) / 1000);
    },
    families: () => [
      { name: 'apiserver_request_total', type: 'counter', help: 'Completed API requests, by status code.',
        samples: counted().flatMap(({ labels, codes }) =>
          [...codes].map(([code, value]) => ({ labels: { code: String(code), ...labels }, value }))) },
      { name: 'apiserver_request_duration_seconds', type: 'histogram', help: 'API request latency, in seconds.',
        samples: counted().filter(({ seconds }) => seconds.count > 0)
          .map(({ labels, seconds }) => ({ labels, value: seconds })) },
      { name: 'apiserver_request_sli_duration_seconds', type: 'histogram',
        help: 'API request latency without dry runs and watches, in seconds. Time in webhooks is included.',
        samples: counted().filter(({ labels, seconds }) => seconds.count > 0 && isObjective(labels))
          .map((series) => ({ labels: { component: 'apiserver', ...about(series) }, value: series.seconds })) },
      { name: 'apiserver_request_aborts_total', type: 'counter', help: 'Requests aborted by the client.',
        samples: counted().filter(({ aborts }) => aborts > 0)
          .map((series) => ({ labels: about(series), value: series.aborts })) },
      { name: 'apiserver_current_inflight_requests', type: 'gauge', help: 'API requests in progress.',
        samples: (['mutating', 'readOnly'] as const)
          .map((kind) => ({ labels: { request_kind: kind }, value: underWay(kind) })) },
      { name: 'apiserver_longrunning_requests', type: 'gauge', help: 'Open watches and other streams.',
        samples: streaming() },
    ],
  };
}

/** Whether Kubernetes' latency objectives cover these requests. */
const isObjective = ({ dry_run: dryRun, verb }: Labels): boolean => dryRun === '' && verb !== 'WATCH' && verb !== 'CONNECT';

function isKnown({ group, version, resource, subresource }: ResourceAttributes, state: State): boolean {
  const found = registryOf(state).find(group, version, resource);
  if (found !== null) return subresource === '' || found.subresources.some((one) => one === subresource);
  return version === 'v1' && reviews.some((each) => each.group === group && each.resource === resource);
}

const connects: readonly string[] = ['attach', 'exec', 'portforward', 'proxy'];

function verbOf({ method, headers }: ApiRequest, attributes: Attributes): string {
  if (!isOfResource(attributes)) return methods.includes(method) ? method : 'other';
  if (connects.includes(attributes.subresource)) return 'CONNECT';
  switch (attributes.verb) {
    case 'list': case 'watch': case 'deletecollection': return attributes.verb.toUpperCase();
    case 'patch': return headers['content-type']?.startsWith('application/apply-patch') === true ? 'APPLY'
      : 'PATCH';
    default: return methods.includes(method) ? method : 'other';
  }
}

const methods: readonly string[] = ['DELETE', 'GET', 'HEAD', 'OPTIONS', 'PATCH', 'POST', 'PUT'];

function scopeOf({ name, namespace, verb }: ResourceAttributes): string {
  return name !== '' || verb === 'create' ? 'resource' : namespace !== '' ? 'namespace' : 'cluster';
}
