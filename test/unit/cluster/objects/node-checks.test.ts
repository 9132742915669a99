// The words of heartbeats are shared with released peers, so these tests spell them out.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checksIn, describeFinding, isStopping } from '../../../../cluster/objects/records/nodes/node-checks.ts';

const released = {
  disk: 'the disk is failing: why',
  engine: 'the container runtime is down: why',
  network: 'the pod network is broken: why',
  dns: 'cluster DNS is down: why',
  log: "the peer can't follow the log: why",
  agent: 'an agent keeps failing: why',
  descriptors: 'the peer is out of file descriptors: why',
};

test('failed checks are written and read in the words of released peers', () => {
  for (const [check, reason] of Object.entries(released)) {
    assert.is(describeFinding({ check, detail: 'why' }), reason);
    assert.equal(checksIn(reason), [check]);
  }
  assert.equal(checksIn(`${released.disk}; ${released.log}`), ['disk', 'log']);
  assert.equal(checksIn('node is shutting down'), []);
});

test('a released peer that is about to stop is recognised', () => {
  assert.ok(isStopping({ reason: 'the peer is stopping' }));
  assert.not.ok(isStopping({ reason: '' }));
});

test.run();
