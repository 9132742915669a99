// Which requests wait for the status of a large cluster.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readsStatus } from '../../../../../actors/member/serving/status-readers.ts';

const waiting = (paths) => paths.filter((path) => readsStatus({ method: 'GET', path }));
const dashboard = (...names) => names.map((name) => `/shoal/v1/dashboard/${name}`);

test('the status, the domains, the metrics and the views of peers wait', () => {
  const paths = [
    '/shoal/v1/status',
    '/shoal/v1/domains',
    '/shoal/v1/domains/shop',
    '/metrics',
    '/metrics/',
    ...dashboard('overview', 'usage', 'history', 'pod-actors', 'node-actors', 'node-lifecycle', 'controllers'),
  ];
  assert.equal(waiting(paths), paths);
});

test('requests that need no status are served at once', () => {
  const views = dashboard('project', 'memory', 'events', 'images', 'node-history', 'unknown');
  assert.equal(waiting(['/api/v1/pods', '/metrics/slis', '/shoal/v1/volumes', ...views]), []);
});

test.run();
