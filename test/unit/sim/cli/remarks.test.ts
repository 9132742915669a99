// The summary of warnings and symptoms over a range of seeds.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { countRemarks } from '../../../../sim/cli/remarks.ts';

test('a warning or a symptom counts once for each seed, whatever its time', () => {
  const remarks = countRemarks();
  const missed = (at) => `there was no running pod app=typo to pause at ${at} s`;
  remarks.add({ seed: 4, warnings: [missed(1.5), missed(20)], symptoms: [] });
  remarks.add({
    seed: 5,
    warnings: [missed(3)],
    symptoms: [{ kind: 'exception', subject: 'web', message: 'web dies' }],
  });
  remarks.add({ seed: 6, warnings: [], symptoms: [] });
  assert.equal(remarks.lines(), [`Warning: ${missed(20)} (2 seeds, first 4)`, 'Symptom: web dies (1 seed, first 5)']);
});

test.run();
