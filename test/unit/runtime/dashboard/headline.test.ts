// The front page's headline, when the status has shortened a long list of problems.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { abridged } from '../../../../actors/member/status/abridged.ts';
import { brokenNow, hasUncounted } from '../../../../runtime/dashboard/client/data/problems.ts';

function viewOf({ lost, crashing }) {
  const nodes = Array.from({ length: 400 }, (_, at) => ({
    name: `n${at}`,
    status: at < lost ? 'Unreachable' : 'Ready',
  }));
  const problemOf = (reason, subject) => ({ reason, subject, message: `${subject}: ${reason}` });
  const { problems } = abridged({
    problems: [
      ...nodes.slice(0, lost).map(({ name }) => problemOf('Unreachable', `node/${name}`)),
      ...Array.from({ length: crashing }, (_, at) => problemOf('CrashLoop', `deployment/default/app${at}`)),
    ],
  });
  const cluster = { problems: problems.map(({ message }) => message), problemIds: problems };
  return { nodes, applications: [], problems: [], cluster };
}

test('a few unreachable nodes are named', () => {
  assert.equal(brokenNow(viewOf({ lost: 2, crashing: 0 })), ['n0 is unreachable', 'n1 is unreachable']);
});

test('many unreachable nodes are counted, also those that the status leaves out', () => {
  const view = viewOf({ lost: 300, crashing: 1 });
  assert.equal(brokenNow(view), ['300 nodes are unreachable', 'app0 is crashing in a loop']);
  assert.not(hasUncounted(view));
});

test('the count of other problems is only a lower bound once their list is shortened', () => {
  assert.not(hasUncounted(viewOf({ lost: 0, crashing: 11 })));
  assert.ok(hasUncounted(viewOf({ lost: 0, crashing: 12 })));
});

test('nodes that are only suspected so far count as unreachable, as they do in the status', () => {
  const view = viewOf({ lost: 300, crashing: 0 });
  for (const node of view.nodes.slice(0, 200)) node.status = 'Suspect';
  assert.equal(brokenNow(view), ['300 nodes are unreachable']);
});

test('shortened advice leaves the count exact', () => {
  const view = viewOf({ lost: 0, crashing: 12 });
  for (const id of view.cluster.problemIds) id.reason = 'SinglePointOfFailure';
  assert.not(hasUncounted(view));
});

test.run();
