// Sizes of a terminal: however long a runtime takes for one, the last that was told is the last that is set.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createSizer } from '../../../../runtime/streams/flows/sizer.ts';

test('one size is set at a time; of those told meanwhile, the last; a failure holds up none', async () => {
  const log: string[] = [];
  let finish = (_fails: boolean): void => { throw new Error('none is being set'); };
  const resize = createSizer((columns, rows) => new Promise((resolve, reject) => {
    log.push(`${columns}x${rows}`);
    finish = (fails) => { if (fails) reject(new Error('gone')); else resolve(null); };
  }));
  const settle = (): Promise<void> => new Promise((resolve) => { setImmediate(resolve); });
  resize(80, 24);
  resize(81, 24);
  resize(82, 25);
  assert.equal(log, ['80x24']);
  finish(true);
  await settle();
  assert.equal(log, ['80x24', '82x25']);
  finish(false);
  await settle();
  resize(90, 30);
  assert.equal(log, ['80x24', '82x25', '90x30']);
});

test.run();
