// Random objects of every kind come back unchanged from protobuf.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { writeProtobuf } from '../../../../cluster/api/decoding/protobuf/objects.ts';
import { readProtobuf } from '../../../../cluster/api/decoding/protobuf/read.ts';
import { definitionNames, definitionOf } from '../../../../cluster/api/kinds/table.ts';
import { createRandom } from '../../../../cluster/random.ts';

const random = createRandom(14);
const pick = (values) => values[random.below(values.length)];
const scalars = {
  string: ['a', 'Größe ✓'],
  bool: [true],
  int32: [1, -2_000_000_000],
  int64: [300, -1, 2 ** 52],
  double: [0.5, -3],
  bytes: [btoa('\0\xff')],
  time: ['2026-02-03T04:05:06Z'],
  'micro-time': ['2026-02-03T04:05:06.000789Z'],
  quantity: ['100Mi'],
  'int-or-string': [8080, 0, '25%'],
};

function sample(type, depth) {
  if (type.is === 'scalar') return pick(scalars[type.scalar]);
  if (type.is === 'map') return { one: sample(type.of, depth), two: sample(type.of, depth) };
  if (type.is !== 'definition') return [sample(type.of, depth), sample(type.of, depth)];
  const definition = definitionOf(type.name);
  const alternatives = {
    JSONSchemaPropsOrBool: [true, false],
    JSONSchemaPropsOrArray: [[{ type: 'string' }]],
    JSONSchemaPropsOrStringArray: [['a']],
  };
  if (definition.as !== null) return pick([{ type: 'object' }, ...(alternatives[definition.type] ?? [])]);
  return Object.assign(
    {},
    ...definition.fields
      .filter(({ number }) => number !== null && random.chance(3, 3 + depth * depth))
      .map(({ name, type: of }) => (name === '...' ? sample(of, depth) : { [name]: sample(of, depth + 1) })),
  );
}

function write(object) {
  const writing = writeProtobuf(object);
  for (;;) {
    const { done, value } = writing.next();
    if (done) return value;
  }
}

test('every kind survives the round trip', () => {
  const kinds = definitionNames()
    .map(definitionOf)
    .filter(({ place }) => place !== null);
  assert.ok(kinds.length > 50);
  for (const { name, group, version, type } of kinds) {
    const apiVersion = group === '' ? version : `${group}/${version}`;
    for (const suffix of definitionOf(`${name}List`) === null ? [''] : ['', 'List']) {
      const object = { ...sample({ is: 'definition', name: name + suffix }, 0), apiVersion, kind: type + suffix };
      assert.equal(readProtobuf(write(object)), object);
    }
  }
});

test('custom resources and Tables have no message', () => {
  assert.is(write({ apiVersion: 'example.test/v1', kind: 'Thing' }), null);
  assert.is(write({ apiVersion: 'meta.k8s.io/v1', kind: 'Table' }), null);
});

test.run();
