// The order in which an operator's faults are tried.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { derivePlans } from '../../../../sim/operator/plans.ts';
import { newRun } from '../../../../sim/operator/records.ts';

const resource = 'example.com/databases';
const database = `${resource}/default/orders`;
const claim = 'core/persistentvolumeclaims/default/data-1';
const write = (stage, verb, key) => ({
  stage,
  verb,
  key,
  object: { metadata: {} },
  fields: verb === 'update' ? ['spec.replicas'] : [],
  isStatus: false,
});

test('after a scale-down and a scale-up, the views that asked for the deletion come first', () => {
  const run = {
    ...newRun(),
    changes: [write(1, 'create', database), write(2, 'update', database), write(3, 'update', database)],
    writes: [write(1, 'create', claim), write(2, 'delete', claim), write(3, 'create', claim)],
    cached: new Set([resource]),
  };
  const plans = derivePlans({ runs: [run], idOf: (key) => key, varies: () => false });
  const view = (viewAfter) => ({
    fault: { type: 'stale-view', stage: 3, resource, viewStage: 2, viewAfter },
    isCritical: true,
  });
  assert.equal(plans.slice(0, 2), [view(database), view(claim)], 'the first two faults');
});

test.run();
