// Tests the generation of the manual's statechart diagrams, and how transitions are identified for coverage.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createMachine } from 'xstate';
import { chartOf } from '../../../actors/node-api/statecharts.ts';
import { mermaidOf } from '../../../tools/reference/mermaid.ts';
import { describe, keyOf, transitionsOf } from '../../coverage/chart-transitions.ts';

const config = {
  id: 'door',
  initial: 'shut',
  on: { remove: '.gone' },
  states: {
    shut: { on: { push: [{ guard: 'isFree', target: 'open' }, { actions: 'rattle' }], pull: 'open' } },
    open: {
      type: 'parallel',
      after: { 1500: 'shut' },
      states: { light: { initial: 'on', states: { on: {} } }, bell: {} },
    },
    gone: { type: 'final' },
  },
};

test('a diagram nests states, separates regions, and joins the transitions between two states', () => {
  assert.equal(mermaidOf(chartOf(createMachine(config).root)).split('\n'), [
    'stateDiagram-v2',
    '  state "shut" as s_shut',
    '  state "open" as s_open {',
    '    state "light" as s_open_light {',
    '      state "on" as s_open_light_on',
    '      [*] --> s_open_light_on',
    '    }',
    '    --',
    '    state "bell" as s_open_bell',
    '  }',
    '  state "gone" as s_gone',
    '  [*] --> s_shut',
    '  s_gone --> [*]',
    '  state "any state" as s_',
    '  s_ --> s_gone: remove',
    '  s_shut --> s_open: push [isFree]<br>pull',
    '  s_open --> s_shut: after 1.5 s',
  ]);
});

test('coverage counts each guarded transition of an event separately, and counts a machine made with provide() as its original', () => {
  const transitions = transitionsOf(createMachine(config).root);
  assert.equal(transitions.map(describe), [
    '(any state): remove → gone',
    'shut: push [isFree] → open',
    'shut: push → (stays)',
    'shut: pull → open',
    'open: after 1.5 s → shut',
  ]);
  const keys = transitions.map(keyOf);
  assert.is(new Set(keys).size, 5);
  assert.equal(transitionsOf(createMachine(config).provide({}).root).map(keyOf), keys);
});

test.run();
