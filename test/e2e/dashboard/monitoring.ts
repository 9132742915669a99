// Compares the Grafana dashboard and the alert rules with what peers serve at /metrics.

import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { createHttpTransport } from '../../../runtime/client/transport.ts';

const read = (name) => parse(readFileSync(new URL(`../../../examples/monitoring/${name}`, import.meta.url), 'utf8'));
/** Prometheus adds these itself. */
const scraped = 'up{job="shoal",instance="peer"} 1';
const selector = /(\w+)\{([^}]*)\}/g,
  grouping = /\b(?:by|on) \(([^)]*)\)/g;

/** Uses the credentials that access.yaml creates, as Prometheus would. */
export async function scrape(peers) {
  const { data } = await peers[0].api.json('GET', '/api/v1/namespaces/kube-system/secrets/shoal-metrics');
  const credentials = () => ({ ca: atob(data['ca.crt']), token: atob(data.token) });
  const answers = await Promise.all(
    peers.map(({ api }) =>
      createHttpTransport({ servers: [api.server], credentials }).request({ method: 'GET', path: '/metrics' }),
    ),
  );
  return answers.map(({ body }) => body);
}

export function assertMetricsAreServed(pages) {
  const samples = [scraped, ...pages.join('\n').split('\n')];
  const queries = [
    ...read('alerts.yaml').groups.flatMap(({ rules }) => rules),
    ...read('grafana.json').panels.flatMap(({ targets = [] }) => targets),
  ];
  assert.ok(queries.length > 25);
  for (const { expr, legendFormat = '' } of queries) {
    const rest = expr
      .replace(selector, '')
      .replace(grouping, '')
      .replace(/\[.*?\]|\w+ *\(|and|offset \w+|group_left/g, '');
    assert.not.match(rest, /[a-z]/, `every metric needs a job selector: ${expr}`);
    let used = scraped;
    for (const [, name, matchers] of expr.matchAll(selector)) {
      const own = samples.filter((line) => line.split(/[{ ]/)[0] === name).join('\n');
      assert.ok(own, `${name} is not served`);
      for (const [matcher, label, operator] of matchers.matchAll(/(\w+)([=!~]+)"[^"]*"/g)) {
        if (label !== 'job')
          assert.ok(own.includes(operator === '=' ? matcher : `${label}="`), `${name} has no ${matcher}`);
      }
      used += own;
    }
    const labels = [...expr.matchAll(grouping), ...legendFormat.matchAll(/\{\{(\w+)/g)].flatMap(([, list]) =>
      list.split(', '),
    );
    for (const label of labels) assert.ok(used.includes(`${label}="`), `no label ${label} in ${expr}`);
  }
}
