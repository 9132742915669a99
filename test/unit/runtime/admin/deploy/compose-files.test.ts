// The edits to a compose file that let Compose read it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import {
  edited,
  withOptionalEnvFiles,
  withoutChecks,
} from '../../../../../runtime/admin/deploy/compose/compose-files.ts';
import { seededPicker } from '../../../../file-trees.ts';

const optional = withOptionalEnvFiles((path) => path === '.env');
const absent = { path: '.env', required: false };

test('an env_file becomes optional in any style, and the rest keeps its meaning', () => {
  const below = seededPicker(1);
  const pick = (list) => list[below(list.length)];
  for (let round = 0; round < 300; round++) {
    const [given, expected] = pick([
      ['.env', [absent]],
      [
        ['a.env', '.env'],
        [{ path: 'a.env' }, absent],
      ],
      [[{ path: '.env', required: true, format: 'raw' }], [{ ...absent, format: 'raw' }]],
      [['a.env'], ['a.env']],
    ]);
    const rest = pick([{}, { image: 'a', environment: { env_file: '.env' } }]);
    const fileWith = (envFile) => ({ services: { a: { env_file: envFile, ...rest }, b: { env_file: envFile } } });
    const style = {
      collectionStyle: pick(['block', 'flow']),
      indentSeq: pick([true, false]),
      indent: pick([2, 4]),
      defaultStringType: pick(['PLAIN', 'QUOTE_DOUBLE']),
    };
    const lines = stringify(fileWith(given), style).replaceAll('\n', pick(['\n', ' # note\n', '\r\n', '\n\n']));
    const text = pick(['', '\uFEFF']) + pick([lines, lines.trimEnd()]);
    assert.equal(parse(edited(text, optional)), fileWith(expected), text);
  }
});

test("a checked key with a variable becomes an extension, but a user's own key doesn't", () => {
  const text = 'web:\n  scale: ${N}\n  init: true\n  mode: 0755\n  environment: {scale: $N}\n';
  assert.is(edited(text, withoutChecks), text.replace('scale', '"x-scale"'));
});

test.run();
