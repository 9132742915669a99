// Which of a service's volumes the pod of `shoal compose run` gets.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runVolumesOf } from '../../../../../runtime/admin/compose/run-volumes.ts';
import { sourceAnnotation } from '../../../../../runtime/admin/deploy/translate/context.ts';

// The unnamed volume at /old has taken over the claim `rows`, which the file now mounts at /new.
const mounts = { '/new': 'rows', '/old': 'rows', '/cache': 'cache' };
const service = {
  volumes: [
    { type: 'volume', source: 'rows', target: '/new' },
    { type: 'volume', target: '/old' },
    { type: 'volume', target: '/cache' },
  ],
};
const claims = [
  { metadata: { name: 'rows' } },
  { metadata: { name: 'cache', annotations: { [sourceAnnotation]: 'anonymous:app:/cache' } } },
];
const spec = {
  volumes: ['rows', 'cache'].map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
  containers: [{ volumeMounts: Object.entries(mounts).map(([mountPath, name]) => ({ name, mountPath })) }],
};

function given(facts) {
  const { volumes, volumeMounts } = runVolumesOf({ spec: { template: { spec } } }, { claims, ...facts });
  return [
    volumes.map(({ name, emptyDir }) => (emptyDir ? `empty ${name}` : name)),
    volumeMounts.map(({ mountPath }) => mountPath),
  ];
}

test("the pod of `compose run` mounts only the service's named volumes", () => {
  assert.equal(given({ service }), [['rows'], ['/new']]);
});

test('in `compose run`, an unnamed volume that is seeded from the image is replaced with an emptyDir', () => {
  assert.equal(given({ service, isSeeded: true }), [
    ['rows', 'empty cache'],
    ['/new', '/cache'],
  ]);
});

test("without the compose file, `compose run` recognises unnamed volumes by their claims' annotations", () => {
  assert.equal(given({}), [['rows'], ['/new', '/old']]);
});

test.run();
