// `shoal check` warns of a claim that Kubernetes hides behind an image's VOLUME.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rehearsed } from '../../sim/check/judge.ts';

function causesFor(image) {
  const containers = [{ name: 'db', image, volumeMounts: [{ name: 'data', mountPath: '/var/lib/postgresql' }] }];
  const metadata = { namespace: 'default', name: 'db' };
  const objects = [
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec: { template: { spec: { containers } } } },
  ];
  const applications = [{ id: 'default/StatefulSet/db', replicas: 1, ready: 1 }];
  return rehearsed({ applications, trials: [] }, { objects }).map(({ severity, cause }) => `${severity} ${cause.kind}`);
}

test("a claim above PostgreSQL's VOLUME is a warning up to version 17", () => {
  assert.equal([causesFor('postgres:17'), causesFor('postgres:18')], [['warning hidden-volume'], []]);
});

test.run();
