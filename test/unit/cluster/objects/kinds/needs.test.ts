// Tests how many ready replicas a workload needs to stay available, and whether an annotation, a disruption budget or
// the image determines that number.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { needsOf } from '../../../../../cluster/objects/kinds/needs.ts';

const annotated = (value) => ({ annotations: value === undefined ? {} : { 'shoal.dev/needs-replicas': value } });

function needs({ kind = 'StatefulSet', image = 'app', replicas = 5, own, template, pod, budgetMinimums }) {
  const spec = { containers: [{ image }] };
  const object = {
    apiVersion: 'apps/v1',
    kind,
    metadata: annotated(own),
    spec: { template: { metadata: annotated(template), spec } },
  };
  return needsOf({ kind, object, pods: [{ metadata: annotated(pod), spec }], replicas, budgetMinimums });
}

const cases = [
  ['one replica is enough by default', {}, 1, 'default'],
  ["the workload's annotation wins over its template's", { own: '2', template: '3' }, 2, 'annotation'],
  ["the template's annotation wins over a pod's", { template: '3', pod: '4' }, 3, 'annotation'],
  ["a pod's needs-replicas annotation applies to its workload", { pod: ' majority ' }, 3, 'annotation'],
  ['needs-replicas wins over a disruption budget', { own: '2', budgetMinimums: [4] }, 2, 'annotation'],
  ['the strictest budget wins over a guess from the image', { image: 'etcd', budgetMinimums: [1, 4] }, 4, 'budget'],
  ['a disruption budget with a minimum of 0 is ignored', { budgetMinimums: [0] }, 1, 'default'],
  ['etcd is guessed to need a majority', { image: 'example.com/etcd:3' }, 3, 'image'],
  ['no majority is assumed for Kafka, whose quorum depends on its settings', { image: 'kafka' }, 1, 'image'],
  ['no quorum is assumed for a Deployment', { kind: 'Deployment', image: 'etcd' }, 1, 'default'],
  ['no quorum is assumed for a single replica', { image: 'etcd', replicas: 1 }, 1, 'default'],
];

for (const [title, workload, replicas, source] of cases)
  test(title, () => assert.equal(needs(workload), { replicas, source }));

test('a needs-replicas annotation with an invalid value is ignored, and reported', () => {
  for (const own of ['0', '-1', '1.5', 'most', ''])
    assert.equal(needs({ own }), { replicas: 1, source: 'default', invalid: own });
});

test.run();
