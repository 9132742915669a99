// Tests when a node waits for the room of the deleted data that it has erased.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isRoomComing, nextReading } from '../../../../actors/agents/deleted-volumes/shortage.ts';

const gibibyte = 2 ** 30;

test('a disk that is nearly out of inodes does not wait for erased bytes', () => {
  const erasure = { atMs: 0, bytes: 2 ** 20, freeBefore: 50 * gibibyte };
  function waits(free, capacity) {
    const room = {
      free: { bytes: erasure.freeBefore - gibibyte, inodes: free },
      capacity: { bytes: 100 * gibibyte, inodes: capacity },
      threshold: { bytes: 10 * gibibyte, inodes: capacity / 20 },
    };
    return isRoomComing(erasure, nextReading(null, room, 1_000));
  }
  assert.equal([waits(500_000, 1e6), waits(40_000, 1e6), waits(0, 0)], [true, false, true]);
});

test.run();
