// The oracle of evictions: silent while a budget has some to spare, and speaking for one too many.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PodDisruptionBudget } from '../../cluster/api/verbs/budget.ts';
import { keyOf, resources } from '../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../cluster/objects/types.ts';
import { revision, term } from '../../cluster/ids.ts';
import type { Change, Command } from '../../cluster/state/types.ts';
import { createEvictionsOracle } from '../../sim/world/check/controllers/evictions.ts';
import type { OracleName } from '../../sim/world/check/oracle.ts';
import { a, podOf } from './stage.ts';

const byClient: Command = { id: { origin: a, incarnation: 1, sequence: 1 }, ops: [] };
const byController: Command = { ...byClient, fence: term(1) };

function change(object: KubeObject, previous: KubeObject | null): Change {
  const resource = object.kind === 'Pod' ? resources.pods : resources.podDisruptionBudgets;
  return { type: 'MODIFIED', key: keyOf(resource, object), revision: revision(7), object, previous };
}

function budget(generation: number, disruptionsAllowed: number): Change {
  const { metadata } = podOf('web', '');
  const object: PodDisruptionBudget = {
    apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata: { ...metadata, generation },
    spec: { selector: {} },
    status: { disruptionsAllowed, currentHealthy: 3, desiredHealthy: 2, expectedPods: 3 },
  };
  return change(object, null);
}

function eviction(name: string, ready: 'True' | 'False' = 'True'): Change {
  const pod = podOf(name, 'n'), conditions = [{ type: 'Ready', status: ready }] as const;
  const before: Pod = { ...pod, status: { phase: 'Running', conditions } };
  const told = { type: 'DisruptionTarget', status: 'True', reason: 'EvictionByEvictionAPI' } as const;
  return change({ ...pod, status: { phase: 'Running', conditions: [...conditions, told] } } as Pod, before);
}

test('evicts-within-budget: one pod more than the controller allowed, or before it has counted', () => {
  const said: OracleName[] = [], oracle = createEvictionsOracle((name) => { said.push(name); });
  oracle.applied(byController, [budget(1, 1)]);
  oracle.applied(byClient, [budget(1, 0), eviction('one')]);
  oracle.applied(byClient, [eviction('unwell', 'False')]);
  oracle.applied(byController, [budget(1, 1)]);
  oracle.applied(byClient, [eviction('two')]);
  assert.equal(said, []);
  oracle.applied(byClient, [eviction('three')]);
  assert.equal(said, ['evicts-within-budget']);
  oracle.applied(byController, [budget(1, 1)]);
  // Its owner wants more of it now.
  oracle.applied(byClient, [budget(2, 1)]);
  oracle.applied(byClient, [eviction('four')]);
  assert.is(said.length, 2);
});

test.run();
