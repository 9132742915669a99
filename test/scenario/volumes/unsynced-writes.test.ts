// Tests that writes survive although the program never syncs them. The simulator fails a scenario if a remounted volume
// lacks a write that was made at least two seconds before the fault.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { database } from './replicated.ts';

/** The faults to inject, by name. The pod that writes runs on peer 2. */
const failures = {
  'a cut': (scene) => scene.strike({ kind: 'partition', a: [2], b: [1, 3], direction: 'both', forMs: 60_000 }),
  'a power loss of all nodes': (scene) => scene.strike({ kind: 'power', peers: [1, 2, 3], forMs: 3_000 }),
  'a power loss while the peer is stopped': (scene) => {
    scene.world.crash(2, false);
    scene.pass(5_000);
    scene.world.machine(2).engine.powerOff();
  },
};

function failOver(fail) {
  const scene = database({ prepare: ({ world }) => world.replication.addUnsyncedFiles() });
  scene.pass(10_000);
  const { id } = scene.record().attachment;
  fail(scene);
  const isMountedAgain = () => {
    const { attachment } = scene.record();
    return attachment?.id !== id && attachment?.report?.state === 'mounted';
  };
  scene.until('the next mount', isMountedAgain, 60_000);
}

for (const [name, fail] of Object.entries(failures)) {
  test(`an unsynced write that is two seconds old survives ${name}`, () => {
    assert.not.throws(() => failOver(fail));
  });
}

test("the simulator detects lost unsynced writes if the write-back delay is raised to Linux's default of 30 s", () => {
  const { writeBackMs } = volumeEngineLimits;
  volumeEngineLimits.writeBackMs = 30_000;
  try {
    assert.throws(
      () => failOver(failures['a cut']),
      /unsynced-writes-survive: .* had cached write \d+ for two seconds/,
    );
  } finally {
    volumeEngineLimits.writeBackMs = writeBackMs;
  }
});

test.run();
