// Interrupts `shoal add --restore` at each of its steps. The week's judge checks that the shop and its rows come back.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { backup, rebuild } from '../week/draw-chores.ts';
import { runWeek } from '../week/run.ts';

const line = rebuild('you@a you@b');
const killedAt = (match) => ({ kind: 'kill', match });

test('a restore onto empty machines goes on after an interruption at each step', async () => {
  // Each attempt gets one step further than the one before it.
  const faults = [
    killedAt('SSH a release'),
    killedAt('SSH b release'),
    { kind: 'power', match: 'SSH a restore', machine: 'a', ms: 1_000 },
    killedAt('SSH a restore'),
    killedAt('SSH a install'),
    killedAt('POST .*/secrets'),
    killedAt('SSH b install'),
    killedAt('backup/schedule'),
  ];
  const attempts = faults.map((fault) => ({ line, faults: [fault] }));
  const { violation, story } = await runWeek({
    seed: 1,
    peers: 2,
    names: ['a', 'b'],
    first: { version: 1, layout: { storage: 'default' } },
    steps: [{ line: backup }, { event: 'disaster' }, ...attempts, { line }],
  });
  const told = story.join('\n');
  assert.is(violation, null, `${told}\n${violation?.message}`);
  assert.is(told.match(/ ! /g).length, faults.length, told);
  assert.is(told.match(/restoring the backup/g).length, 2, 'only the restore that lost its power is repeated');
  assert.match(told.slice(told.lastIndexOf('$ shoal')), 'It has no certificate', 'the domain never had one');
  assert.match(story.at(-1), '(exit 0)', told);
});

test.run();
