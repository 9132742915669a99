// How the outputs in the manual are redrawn and compared.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { excerpt, redraw, withoutEvents, withoutFigures, withoutIds } from '../../manual/console-blocks.ts';

/** Each letter is a line. A small a, b or c would be taken for a node's name. */
const cut = (shown, actual) =>
  excerpt([...shown.toUpperCase()], [...actual.toUpperCase()])
    .join('')
    .toLowerCase();

test('every way to leave lines out of an output is redrawn unchanged', () => {
  const actual = 'abcdefgh';
  for (let kept = 0; kept < 2 ** actual.length; kept += 1) {
    const shown = actual.replace(/./g, (line, index) => (kept & (1 << index) ? line : '…')).replace(/…+/g, '…');
    assert.is(cut(shown, actual), shown);
  }
});

test('new lines appear unless they fall into a gap', () => {
  assert.is(cut('…bc…e', 'axbycdez'), '…byc…ez');
  assert.is(cut('', 'a'), 'a');
  assert.is(cut('a', ''), '');
});

test('if a line beside a gap is gone, the whole output is shown', () => {
  assert.is(cut('…bc…', 'abd'), 'abd');
  assert.is(cut('…c…a', 'abc'), 'abc');
});

test('only console blocks run, and a command may continue on the next line', async () => {
  const page = (first, second) => `    $ no\n\`\`\`console\n$ a \\\n b\n${first}$ c\n${second}\`\`\`\ntext\n`;
  const run = async (command) => `${command.length} characters\n`;
  assert.is(await redraw(page('old\n', ''), run), page('6 characters\n', '1 characters\n'));
});

test("figures and pods' names may differ, but no verdict", () => {
  for (const mask of [withoutFigures, withoutEvents, withoutIds]) {
    const line = mask('FAIL  1 run: web-6945b66f96-w4r8x at 501 ms');
    assert.is(mask('FAIL 12 runs: web-7c89b58fd5-c9gh6 at 1.3 s'), line);
    assert.is.not(mask('PASS  1 run: web-6945b66f96-w4r8x at 501 ms'), line);
    for (const text of ['', 'exits with ', 'exit code ', '2', 'Release ', 'shop/web:', 'survives '])
      assert.is.not(mask(`${text}0`), mask(`${text}1`));
    assert.is.not(mask('served by 2 nodes'), mask('served by 3 nodes'));
    assert.is.not(mask('0 findings'), mask('1 finding'));
  }
});

test.run();
