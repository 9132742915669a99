// Scenarios in which a workload uses programs/shelf.mjs.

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
