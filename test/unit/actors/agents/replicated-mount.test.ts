// Tests which storage calls a node makes to mount a replicated volume, or for one that is already mounted.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { attachmentTasks } from '../../../../actors/agents/replicated/attachment-tasks.ts';
import { emptyMemory } from '../../../../actors/agents/replicated/view.ts';
import { newRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';

function commandsFor(choices, front) {
  const blank = newRecord('pvc-1', { sizeBytes: 1, wantedCopies: 1, requiredCopies: 1 }, { uid: 'u', nowWallMs: 0 });
  const attachment = { id: 'a1', node: 'here', pods: ['pod'], report: null, ...choices };
  const tasks = attachmentTasks({
    node: 'here',
    record: { ...blank, phase: 'open', epoch: 1, formattedBytes: 1, attachment },
    status: {
      store: null,
      writer: { epoch: 1, stalledMs: 0, tickMs: 0, writes: 0, failedNodes: [] },
      front: { attachment: 'a1', path: '/data', failure: null, ...front },
    },
    memory: emptyMemory,
    nowMs: 0,
    readsLocally: true,
  });
  return tasks.map(({ command }) => command);
}

const callsFor = (writeMode, front) => commandsFor({ writeMode }, front).map(({ call }) => call);

test('a node journals data unless the attachment says otherwise', () => {
  const skips = (choices) => commandsFor(choices, { path: null }).map((command) => command.skipsDataJournal);
  assert.equal([skips({}), skips({ skipsDataJournal: true })], [[undefined], [true]]);
});

test('a mounted volume that lacks the write-back daemon gets another mount call, to start the daemon', () => {
  assert.equal(callsFor('flush', { lacksWriteBack: false }), []);
  assert.equal(callsFor('flush', { lacksWriteBack: true }), ['mount']);
});

test("a node turns write barriers back on, without waiting for the leader, if its device can't skip flushes safely", () => {
  assert.equal(callsFor('through', { skipsFlushes: true }), []);
  assert.equal(callsFor('through', { skipsFlushes: true, writeThroughProblem: 'too old' }), ['restore-barriers']);
  assert.equal(callsFor('through', { skipsFlushes: false, writeThroughProblem: 'too old' }), []);
});

test.run();
