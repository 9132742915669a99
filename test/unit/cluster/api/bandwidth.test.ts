// The warning for the bandwidth annotations, which Shoal ignores.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { warnOfBandwidth } from '../../../../cluster/api/admission/bandwidth.ts';
import { resources } from '../../../../cluster/objects/objects.ts';

const metadata = { annotations: { 'kubernetes.io/egress-bandwidth': '1M' } };

function warningsOf(resourceName, object, old = null) {
  const warnings = [];
  warnOfBandwidth({ writing: { route: { resourceName } }, object, old, warnings });
  return warnings;
}

test('a pod or a template that sets a bandwidth draws a warning, once', () => {
  const spec = { template: { metadata } };
  assert.equal(warningsOf(resources.pods, { metadata }), [
    "metadata.annotations[kubernetes.io/egress-bandwidth]: ignored; Shoal does not limit a pod's network bandwidth",
  ]);
  assert.match(warningsOf('deployments.apps', { spec })[0], /^spec\.template\.metadata\.annotations/);
  assert.is(warningsOf('cronjobs.batch', { spec: { jobTemplate: { spec } } }).length, 1);
  assert.equal(warningsOf('deployments.apps', { spec }, { spec }), []);
  assert.equal(warningsOf('configmaps', { metadata }), []);
});

test.run();
