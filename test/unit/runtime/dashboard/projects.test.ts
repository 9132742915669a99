// Tests what the dashboard's project page says of the project's domains and backups.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { summaryOf } from '../../../../runtime/dashboard/client/data/project-summary.ts';
import { shownProject } from '../../../../runtime/dashboard/client/data/projects.ts';

const bare = { namespace: 'shop', services: [], addresses: [], claims: [], problems: [] };

function shown(domain) {
  const view = {
    applications: [{ namespace: 'shop', service: 'web', tone: 'good' }],
    workloads: {},
    claims: [],
    problems: [],
  };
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

test("a project's backup is called complete only if it is on time and has the project's data", () => {
  const hourMs = 3_600_000;
  const claims = ['data', 'cache'].map((name) => ({ name, status: 'Healthy' }));
  const project = { ...bare, claims };
  const last = { outcome: 'complete', startedAtMs: 0 };
  const backups = [{ owner: null, last, completeAtMs: 0, nextAtMs: 6 * hourMs }];
  for (const [hours, unsaved, expected] of [
    [6.5, {}, ['Complete', 'good']],
    [7, {}, ['Overdue', 'warn']],
    [1, { excludedClaims: ['cache'] }, ['Complete', 'good']],
    [1, { excludedClaims: ['cache', 'data'] }, ['Without data', 'idle']],
    [1, { newerClaims: ['data'] }, ['Not yet complete', 'warn']],
    [1, { isNewerThanBackup: true }, ['None yet', 'warn']],
  ]) {
    const view = { cluster: { backups }, nowMs: hours * hourMs };
    const { status, tone } = summaryOf(project, { deployments: null, ...unsaved }, view).Backups;
    assert.equal([status, tone], expected);
  }
});

test('the release tile gives the time of a rollback, and not the first deployment', () => {
  const minuteMs = 60_000;
  const first = { number: 1, status: 'current', atMs: 0, currentAtMs: minuteMs, user: 'ada' };
  const second = { number: 2, status: 'replaced', atMs: 20 * minuteMs };
  const tileOf = (...releases) =>
    summaryOf(bare, { deployments: [], releases }, { nowMs: 40 * minuteMs }).Release.detail;
  assert.is(tileOf(first), '39 min ago, by ada');
  assert.is(tileOf({ ...second, status: 'rolled back' }, first), '39 min ago, by ada');
  assert.is(tileOf(second, { ...first, currentAtMs: 30 * minuteMs }), 'rolled back to it 10 min ago');
});

test.run();
