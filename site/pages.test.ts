// Tests how a page's links are rewritten, and where Next leads. `npm run site` runs this first.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { guideSidebar, neighboursOf, referenceSidebar } from './.vitepress/navigation.ts';
import { withSiteLinks } from './pages.ts';

const staged = (text) => withSiteLinks(text, 'docs/tutorial.md', new Set());

test('a link leads to the page of its file, and a missing file fails the build', () => {
  assert.is(staged('`a` [`b`](../README.md#c) `d`'), '`a` [`b`](./project/overview.md#c) `d`');
  assert.throws(() => staged('[a](missing.md)'), /links to docs\/missing.md/);
});

test('code and addresses with a scheme stay as they are', () => {
  const texts = [
    'Call `handlers[name](request)`.',
    '```ts\nhandlers[name](request);\n```\n',
    '1. Write:\n\n   ```md\n   [a](../README.md)\n   ```\n',
    '[Write](mailto:you@example.com)',
  ];
  for (const text of texts) assert.is(staged(text), text);
});

test('Next leads through each path of the sidebar, from its first page to its last', () => {
  assert.is(guideSidebar[0].items[0].text, 'Your first site');
  for (const { items = [] } of [...guideSidebar, ...referenceSidebar])
    for (const [at, { link }] of items.entries())
      assert.equal(neighboursOf(link), { prev: items[at - 1] ?? false, next: items[at + 1] ?? false }, link);
});

test.run();
