// A busy engine takes seconds to list its containers, and can see a sandbox between its creation and its start.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { currentSandbox } from '../../../../actors/agents/pod/context.ts';
import { newContext, recordList, recordSandbox } from '../../../../actors/agents/pod/facts.ts';

const at = (nowMs) => ({ nowMs, wallMs: nowMs });
const sandbox = (running) => ({ id: 'a', attempt: 0, running });
const listed = (askedMs) => ({ askedMs, sandboxes: [sandbox(false)], containers: [] });
const newFacts = () =>
  newContext({ pod: { metadata: {}, spec: { containers: [] } }, sandboxes: [], containers: [], time: at(0) });

test('only a list that began after its start can report the death of a sandbox', () => {
  const facts = newFacts();
  recordSandbox(facts, sandbox(true), at(20));
  recordList(facts, listed(10), at(30));
  assert.is(currentSandbox(facts).fact.running, true);
  recordList(facts, listed(40), at(50));
  assert.is(currentSandbox(facts).fact.running, false);
});

test('a list that arrives during its creation does not hide its start', () => {
  const facts = { ...newFacts(), creatingSandbox: true };
  recordList(facts, listed(10), at(20));
  recordSandbox(facts, sandbox(true), at(30));
  assert.is(currentSandbox(facts).fact.running, true);
});

test.run();
