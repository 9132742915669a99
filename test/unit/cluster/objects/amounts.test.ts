// How messages show amounts of bytes and of time.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { bytesText, durationText } from '../../../../cluster/objects/values/amounts.ts';

test('bytes get the largest unit that fits, and at most three digits where a fraction would add more', () => {
  const amounts = [0, 1023, 1024, 2 ** 20 - 1, 17.8 * 2 ** 20, 512.4 * 2 ** 20, 1.5 * 2 ** 30, 2 ** 51];
  const texts = ['0 B', '1023 B', '1 KiB', '1 MiB', '17.8 MiB', '512 MiB', '1.5 GiB', '2048 TiB'];
  assert.equal(amounts.map(bytesText), texts);
});

test('a time gets one unit, and days are never rounded up', () => {
  const seconds = [-5, 89, 90, 5_399, 5_400, 7_200, 110_000, 3.9 * 86_400];
  const texts = ['0 s', '89 s', '2 min', '90 min', '1.5 h', '2 h', '31 h', '3 d'];
  assert.equal(
    seconds.map((each) => durationText(each * 1000)),
    texts,
  );
});

test.run();
