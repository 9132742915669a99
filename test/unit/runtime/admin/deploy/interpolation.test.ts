// Compose's syntax for variables.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { interpolate, namesIn } from '../../../../../runtime/admin/deploy/translate/interpolation.ts';

test('variables are filled in as Compose does', () => {
  const values = { A: 'a', EMPTY: '', PRICE: '$A' };
  for (const [template, expected] of [
    ['$A-${A}$B', 'a-a'],
    ['$$A $$$A $ $1', '$A $a $ $1'],
    ['${EMPTY:-x}|${EMPTY-x}|${B-x}', 'x||x'],
    ['${EMPTY:+x}|${EMPTY+x}|${B+x}', '|x|'],
    ['${B:-${C:-${A}}}}', 'a}'],
    ['${B:-{"k":1}}', '{"k":1}'],
    ['${A:?needed} $PRICE $constructor', 'a $A '],
  ])
    assert.is(interpolate(template, values), expected, template);
});

test('names are found in defaults too, but not after an escaped dollar', () => {
  assert.equal(namesIn('${A:-$B} $$C $A'), ['A', 'B', 'A']);
});

test.run();
