// Seeded objects of shapes that take far more heap than JSON. As a program, it stores each shape and prints what the
// state charged and what it really took.

import { place } from '../../../../cluster/state/indexes.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { createRandom } from '../../../../cluster/random.ts';

const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));
const things = 'example.test/things';

/** For each shape, its resource and a function that gives an object's fields and metadata. */
export function shapesFrom(seed) {
  const random = createRandom(seed);
  const word = (length = 6) => times(length, () => String.fromCharCode(97 + random.below(26))).join('');
  const keyed = (count, value, key = word) => Object.fromEntries(times(count, () => [key(), value()]));
  const nested = (depth) => (depth === 0 ? 1 : { [word()]: nested(depth - 1) });
  const some = (most) => 1 + random.below(most);
  const managed = (fieldsV1) => ({ managedFields: [{ manager: word(), operation: 'Apply', fieldsV1 }] });
  const step = () => `f:${word()}`;
  const empty = () => '';
  const leaf = () => ({});
  return {
    'small keys': [things, () => [{ report: times(some(2_000), () => keyed(1, () => keyed(1, () => 0.5))) }]],
    'small custom resources': [things, () => [{ spec: keyed(some(4), () => keyed(1, word)) }]],
    'deep nesting': [things, () => [{ spec: times(some(40), () => nested(60)) }]],
    'nested lists': [things, () => [{ spec: times(some(4_000), () => [[[]], [word(1)]]) }]],
    'keys at the top level': [things, () => [keyed(some(400), () => keyed(1, empty))]],
    'numbered keys': [things, () => [keyed(some(100), () => keyed(1, empty, () => `${random.below(40)}`))]],
    'short strings': ['core/pods', () => [{ spec: { containers: [{ args: times(some(3_000), () => word(4)) }] } }]],
    'empty items': ['core/pods', () => [{ spec: { tolerations: times(some(2_000), () => ({ key: word(1) })) } }]],
    'wide characters': ['core/configmaps', () => [{ data: { text: `€${word(100).repeat(some(500))}` } }]],
    'wide annotations': ['core/configmaps', () => [{}, { annotations: { a: `€${word(100).repeat(some(500))}` } }]],
    'data keys': ['core/configmaps', () => [{ data: keyed(some(300), empty) }]],
    labels: ['core/configmaps', () => [{}, { labels: keyed(some(200), empty) }]],
    'managed fields': [
      'core/services',
      () => [{ spec: {} }, managed(keyed(some(99), () => keyed(2, leaf, step), step))],
    ],
    'tiny objects': ['core/configmaps', () => [{ data: keyed(1, word) }, managed({ 'f:data': keyed(1, leaf, step) })]],
  };
}

export function objectOf([fields, metadata], name) {
  const identity = { name, namespace: 'a', uid: name.padEnd(36, '-'), creationTimestamp: '2026-01-01T00:00:00Z' };
  return { apiVersion: 'v1', kind: 'Thing', metadata: { ...identity, resourceVersion: '1', ...metadata }, ...fields };
}

function memoryUsed() {
  gc();
  gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function measure(resource, make) {
  const made = { ...emptyContents('10.96.0.0/16') };
  const before = memoryUsed();
  for (let n = 0; made.usage.bytes < 2 ** 20; n++) {
    place(made, `${resource}/a/o${n}`, JSON.parse(JSON.stringify(objectOf(make(), `o${n}`))));
  }
  return (memoryUsed() - before) / made.usage.bytes;
}

if (import.meta.main) {
  const shapes = Object.entries(shapesFrom(Number(process.argv[2])));
  console.log(JSON.stringify(shapes.map(([name, [resource, make]]) => [name, measure(resource, make)])));
}
