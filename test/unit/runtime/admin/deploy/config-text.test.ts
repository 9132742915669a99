// Tests the parsing of the output of `docker compose config`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseConfig } from '../../../../../runtime/admin/deploy/compose/config-text.ts';
import { seededPicker } from '../../../../file-trees.ts';

const noJson = () => assert.unreachable('Compose was started again');

test('numbers stay numbers, and strings that would overflow as numbers stay strings', async () => {
  const pick = seededPicker(1);
  const digits = (count, base) => Array.from({ length: count }, () => (1 + pick(base - 1)).toString(base)).join('');
  for (let round = 0; round < 50; round++) {
    const texts = [
      `${digits(4, 10)}e${309 + pick(690)}`,
      `-1.5e+${309 + pick(690)}`,
      `0x${digits(40, 16)}`,
      `0o${digits(30, 8)}`,
      digits(400, 10),
    ];
    for (const text of texts) assert.equal(await parseConfig(`${text}:\n  - ${text}\n`, noJson), { [text]: [text] });
    for (const number of [pick(65_536), -1 - pick(9), pick(1000) / 8, (1 + pick(9)) * 1e-9])
      assert.equal(await parseConfig(`a: ${number}\n`, noJson), { a: number });
  }
});

test("strings that Compose's YAML output corrupts are read from its JSON output, and extension keys from the YAML", async () => {
  const yaml = "a: 'x\u2028  y'\nb: |\n  x\n\u2029  $$y\nc:\n  - |-\n\n     x\n    y\nx-shoal:\n  port: 80\n";
  const json = JSON.stringify({ a: 'x\u2028y', b: 'x\n\u2029$$y\n', c: ['\n x\ny'] });
  assert.equal(await parseConfig(yaml, async () => json), {
    a: 'x\u2028y',
    b: 'x\n\u2029$y\n',
    c: ['\n x\ny'],
    'x-shoal': { port: 80 },
  });
});

test.run();
