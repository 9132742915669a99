// Scenarios in which a workload uses programs/shelf.mjs.

import * as assert from 'uvu/assert';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { runLoaded } from '../../sim/scenario/runner/run.ts';

export const login = [
  { call: 'http://shelf:8080/login', pick: { token: 'field token' } },
  { call: 'POST http://shelf:8080/login', form: { token: '{token}' } },
];

export const changeOf = (view, form = {}) => ({
  call: `POST http://shelf:8080/${view}/{key}`,
  form: { value: '{value}', ...form },
  status: 303,
  expect: '/lists/',
});

export const readOf = (view) => ({ call: `http://shelf:8080/${view}/{key}`, values: '.items[]' });

export const values = { login, add: changeOf('lists'), read: readOf('lists') };

export function shelf(mistake, workload = values, rest = {}) {
  const container = {
    name: 'shelf',
    image: 'shelf',
    args: [mistake],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const spec = { containers: [container], volumes: [{ name: 'data', hostPath: { path: '/srv' } }] };
  return {
    duration: '5s',
    nodes: [{ name: 'server' }],
    images: [{ program: 'test/sim/programs/shelf.mjs' }],
    manifests: [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'shelf' }, spec }],
    faults: [{ at: '1s', kill: 'node server', inPlace: true, for: '100ms', aim: 'none' }],
    workload,
    ...rest,
  };
}

export const run = async (scenario) => runLoaded(await loadScenario(scenario), {});
export const failuresOf = ({ expectations }) => expectations.filter(({ passed }) => !passed);
export const told = (result) => failuresOf(result).map(({ expected, actual }) => `${expected}: ${actual}`);
export const adapter = 'test/sim/programs/shelf-adapter.mjs';

export async function assertFails(scenario, ...patterns) {
  const found = told(await run(scenario));
  assert.ok(found.length === patterns.length && patterns.every((each, i) => each.test(found[i])), found.join('\n'));
}
