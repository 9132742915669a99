// The search that can pause finds what re2js finds.

import { RE2JS } from 're2js';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { compile, evaluate } from '../../../../cluster/api/cel/compile.ts';
import { search } from '../../../../cluster/api/cel/long-search.ts';
import { Meter } from '../../../../cluster/api/cel/meter.ts';
import { evaluating, PausingMeter } from '../../../../cluster/api/cel/pausing.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { kubernetesFunctions } from '../../../../cluster/api/cel/library/kubernetes.ts';

function finish(work) {
  for (let slices = 0; ; slices++) {
    const { done, value } = work.next();
    if (done) return { value, slices };
  }
}

test('on random patterns and texts, from any position', () => {
  const random = createRandom(1);
  const pick = (choices) => choices[random.below(choices.length)];
  const atoms = [
    'a',
    'b',
    'É',
    '😀',
    '.',
    '(?s:.)',
    '[^a]',
    '\\w',
    '\\pL',
    '(?i:é)',
    '\\n',
    '^',
    '$',
    '(?m:^)',
    '(?m:$)',
    '\\b',
    '\\B',
    '',
  ];
  const repeats = ['*', '+', '?', '*?', '+?', '??', '{2}', '{1,3}'];
  const pattern = (depth) =>
    depth === 0
      ? pick(atoms)
      : pick([
          () => pattern(depth - 1) + pattern(depth - 1),
          () => `(${pattern(depth - 1)}|${pattern(depth - 1)})`,
          () => `(${pattern(depth - 1)})${pick(repeats)}`,
        ])();
  let matches = 0;
  for (let round = 0; round < 3_000; round++) {
    const source = pattern(random.below(5));
    const letters = Array.from({ length: random.below(9) }, () => pick(['a', 'a', 'b', 'é', 'É', '😀', ' ', '\n']));
    const text = letters.join('');
    const from = letters.slice(0, random.below(3)).join('').length;
    const compiled = RE2JS.compile(source);
    const matcher = compiled.matcher(text);
    const expected = matcher.find(from) ? { start: matcher.start(), end: matcher.end() } : null;
    assert.equal(finish(search(compiled, text, from)).value, expected, JSON.stringify({ source, text, from }));
    if (expected !== null) matches += 1;
  }
  assert.ok(matches > 1_000 && matches < 2_900, `${matches} matches`);
});

test('a long search pauses, and gives the value and the cost of an unpaused one', () => {
  const random = createRandom(2);
  const text = `${Array.from({ length: 4_000 }, () => 'ab'[random.below(2)]).join('')}c😀`;
  const large = '(a|b)*a(a|b){200}';
  for (const expression of [
    `['c', 'd'].map(end, '${text}'.matches('${large}' + end))`,
    `size('${text}'.find('${large}'))`,
    `'${text}'.findAll('${large}|x*').map(each, size(each))`,
  ]) {
    const program = compile(expression, { variables: {}, functions: kubernetesFunctions });
    // The first evaluation also pays for compiling the pattern.
    const expected = evaluate(program, {}, new Meter());
    const [whole, paused] = [new Meter(), new PausingMeter()];
    const { value, slices } = finish(evaluating(program, {}, paused));
    evaluate(program, {}, whole);
    assert.is(expected.message, undefined);
    assert.equal(value.all?.() ?? value, expected.all?.() ?? expected);
    assert.is(paused.cost, whole.cost);
    assert.is(paused.steps, whole.steps);
    assert.ok(slices > 10, `${slices} slices`);
  }
});

test.run();
