// Tests the status that the dashboard's project page shows for each of the project's domains.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { shownProject } from '../../../../runtime/dashboard/client/data/projects.ts';

function shown(domain) {
  const view = { applications: [{ namespace: 'shop', service: 'web', tone: 'good' }], workloads: {}, claims: [] };
  return shownProject(view, { namespace: 'shop', domains: [{ host: 'shop.test', message: '', ...domain }] });
}

test('the dashboard never shows a site as up while the status reports its outage', () => {
  for (const [outage, expected] of [
    [undefined, ['Running', 'Answers']],
    ['partial', ['Needs attention', 'May be failing']],
    ['down', ['Failing', 'Fails']],
  ]) {
    const { status, addresses } = shown({ state: 'Serving', outage });
    assert.equal([status, addresses[0].status], expected);
  }
});

test('a failing domain shows its own error message instead of the general outage message', () => {
  assert.is(
    shown({ state: 'Failing', outage: 'down', message: 'no certificate' }).addresses[0].cause,
    'no certificate',
  );
});

test.run();
