// The dashboard's timeline, and its statecharts of the real machines.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { containerMachine } from '../../../../actors/agents/pod/container-machine.ts';
import { podMachine } from '../../../../actors/agents/pod/machine.ts';
import { taskMachine } from '../../../../actors/agents/volume-tasks/machine.ts';
import { nodeMachine } from '../../../../actors/leader/node/machine.ts';
import { createTimeline } from '../../../../actors/member/replication/timeline.ts';
import { chartOf } from '../../../../actors/node-api/statecharts.ts';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { spansOf } from '../../../../runtime/dashboard/client/data/spans.ts';
import { contains, layOut, transitionsIn, triggerOf } from '../../../../runtime/dashboard/client/statechart/layout.ts';

const boxesIn = (box) => [box, ...box.children.flatMap(boxesIn)];

test('every state, and every transition to another state, is drawn once and without overlap', () => {
  for (const machine of [podMachine, containerMachine, taskMachine, nodeMachine(() => {})]) {
    const chart = chartOf(machine.root),
      boxes = boxesIn(layOut(chart, () => true));
    assert.is(boxes.filter(({ state }) => !state.path.endsWith('(any)')).length, machine.idMap.size);
    const sorted = (transitions) => transitions.map((each) => JSON.stringify(each)).sort();
    assert.equal(
      sorted(boxes.flatMap(({ edges }) => edges).flatMap(({ transitions }) => transitions)),
      sorted(transitionsIn(chart).filter(({ source, target }) => !contains(target, source))),
    );
    const isBefore = (a, b) => a.x + a.width <= b.x || a.y + a.height <= b.y;
    for (const { children } of boxes) {
      assert.ok(children.every((a) => children.every((b) => a === b || isBefore(a, b) || isBefore(b, a))));
    }
  }
});

test('transitions are named by their events, delays and guards', () => {
  const triggers = transitionsIn(chartOf(containerMachine.root)).map(triggerOf);
  for (const trigger of ['after crashBackOff', 'done', 'stop [shortensGrace]', '[not isWanted or isRunning]']) {
    assert.ok(triggers.includes(trigger), trigger);
  }
});

test('the timeline skips replayed membership, times outages, and is bounded', () => {
  let nowMs = 0;
  const now = () => nowMs;
  const timeline = createTimeline({ self: 'a', config: { name: 'a' }, now, ports: { clock: { wallMs: now } } });
  const members = (names) => [...names].map((name) => ({ id: name, name, voter: name !== 'd' }));
  timeline.members(members('abc'));
  timeline.caughtUp();
  const steps = [
    ['leader', 'b', 1],
    ['liveness', 'b', 'suspect'],
    ['leader', null, 1],
    ['liveness', 'b', 'dead'],
    ['liveness', 'c', 'dead'],
    ['liveness', 'b', 'alive'],
    ['leader', 'a', 2],
    ['members', members('abd')],
  ];
  for (const [method, ...args] of steps) {
    nowMs += 1;
    timeline[method](...args);
  }
  assert.equal(
    timeline.entries().map(({ kind, node, afterMs }) => [kind, node, afterMs].filter(Boolean).join(' ')),
    [
      'started a',
      'elected b',
      'suspect b',
      'leader-lost b',
      'dead b',
      'dead c',
      'quorum-lost',
      'alive b 4',
      'quorum-restored 1',
      'elected a',
      'joined d',
      'left c',
    ],
  );
  assert.equal(
    spansOf(timeline.entries(), 9).map(({ node, kind, fromMs, toMs }) => `${node} ${kind} ${fromMs}-${toMs}`),
    ['b elected 1-3', 'b suspect 2-4', 'b dead 4-6', 'c dead 5-8', ' quorum-lost 5-6', 'a elected 7-9'],
  );

  for (let term = 3; term <= 2000; term++) timeline.leader('a', term);
  assert.equal([timeline.entries().length, timeline.entries().at(-1).term], [dashboardLimits.timelineEntriesMax, 2000]);
});

test.run();
