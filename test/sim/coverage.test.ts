// How `npm run sim:coverage` counts lines.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { codeLines } from '../coverage/lines.ts';

const source = `// A comment.
import {
  one,
} from './one.ts';
interface Options { readonly url: string }
export function choose(options: Options): string {
  /** Another. */
  if (one) return 'http://a';
  return 'b';
}
`;

const range = (from: string, to: string, count: number) => ({
  startOffset: source.indexOf(from),
  endOffset: source.indexOf(to) + to.length,
  count,
});

test('comments, imports, types and braces are not code', () => {
  assert.equal(
    codeLines(source, []).map(({ number, reached }) => [number, reached]),
    [
      [6, false],
      [8, false],
      [9, false],
    ],
  );
});

test('a line with a branch that never ran is reached, but not in full', () => {
  const ranges = [range('// A', "'b';\n}", 1), range("return 'http", "a';", 0)];
  const [, line] = codeLines(source, [{ functionName: '', isBlockCoverage: true, ranges }]);
  assert.equal(line, { number: 8, reached: true, complete: false, text: "if (one) «return 'http://a';»" });
});

test.run();
