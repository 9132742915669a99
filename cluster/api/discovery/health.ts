// The pages that say whether this peer is healthy: /healthz, /livez and /readyz, and the same as metrics.

import { limits } from '../../limits.ts';
import { metricsText, metricsType } from '../../metrics.ts';
import type { ApiContext, ApiResponse } from '../../protocol/request.ts';
import type { Query } from '../model/query.ts';
import { plainText } from '../output/output.ts';

/** Which checks each page makes. `ping` and `log` hold as long as this answers at all. */
const checks = {
  healthz: ['ping', 'log'],
  livez: ['ping', 'log'],
  readyz: ['ping', 'log', 'quorum', 'disk', 'engine', 'network', 'dns'],
} as const;

export function health(
  page: keyof typeof checks,
  below: readonly string[],
  query: Query,
  context: ApiContext,
): ApiResponse | null {
  const [single, ...more] = below;
  const all: readonly string[] = checks[page];
  if (more.length > 0 || (single !== undefined && !all.includes(single))) return null;
  const excluded = query.get('exclude') ?? '';
  const run = (single === undefined ? all : [single]).filter((name) => name !== excluded);
  const reasons = failures(context);
  const fails = (name: string): boolean => reasons.has(name);
  const ok = !run.some(fails);
  if (ok && !query.has('verbose')) return plainText(200, 'ok');
  const reason = (name: string): string => reasons.get(name)?.slice(0, limits.healthReasonCharsMax) ?? '';
  const lines = run.map((name) => (fails(name) ? `[-]${name} failed: ${reason(name)}` : `[+]${name} ok`));
  return plainText(ok ? 200 : 500, `${[...lines, `${page} check ${ok ? 'passed' : 'failed'}`].join('\n')}\n`);
}

/** /metrics/slis of the API. */
export function healthMetrics(context: ApiContext): ApiResponse {
  const reasons = failures(context);
  return checkMetrics(
    Object.entries(checks).flatMap(([type, names]) =>
      names.map((name) => ({ type, name, passes: !reasons.has(name) })),
    ),
  );
}

export function checkMetrics(results: readonly { type: string; name: string; passes: boolean }[]): ApiResponse {
  const samples = results.map(({ type, name, passes }) => ({ labels: { name, type }, value: Number(passes) }));
  const body = metricsText([
    { name: 'kubernetes_healthcheck', type: 'gauge', help: '1 if the check passes.', samples },
  ]);
  return { status: 200, headers: { 'content-type': metricsType }, body };
}

/** The reason of each check that fails. */
function failures(context: ApiContext): ReadonlyMap<string, string> {
  const { ready, notReadyReason, findings = [] } = context.peer;
  // The check of the replicated log is `quorum` here. Kubernetes' `log` is about logging.
  const reasons = new Map<string, string>(
    findings.map(({ check, detail }) => [check === 'log' ? 'quorum' : check, detail]),
  );
  if (!ready) reasons.set('quorum', notReadyReason);
  return reasons;
}
