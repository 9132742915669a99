// The manual's links lead somewhere, every page is listed, and the product names only pages that exist.

import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { splitAtGaps } from '../../manual/console-blocks.ts';
import { promisedWords, promiseFiles } from '../../runner/promises.ts';
import { tierOf } from '../../runner/tiers.ts';

const pages = globSync('docs/**/*.md');
const read = (path) => readFileSync(path, 'utf8');

const linksOf = (page) =>
  [...read(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)]+))?\)/g)].map(([, path, anchor]) => ({
    target: path === '' ? page : join(dirname(page), path),
    anchor,
  }));

const anchorsOf = (page) =>
  [...read(page).matchAll(/^#+ (.+)/gm)].map(([, heading]) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

test('every link leads to a file and a heading that exist', () => {
  const broken = [...pages, ...globSync('*.md')].flatMap((page) =>
    linksOf(page)
      .filter(({ target, anchor }) => !existsSync(target) || (anchor && !anchorsOf(target).includes(anchor)))
      .map(({ target, anchor = '' }) => `${page} links to ${target}#${anchor}`),
  );
  assert.equal(broken, []);
});

test('a block of code that names an example quotes that file', () => {
  const unindented = (text) => text.replace(/^ +/gm, '').trim();
  const outdated = [...pages, 'README.md'].flatMap((page) =>
    [...read(page).matchAll(/^```\w+ (examples\/\S+)\n([^]*?)^```/gm)].flatMap(([, file, code]) =>
      splitAtGaps(code.split('\n'))
        .filter((lines) => !unindented(read(file)).includes(unindented(lines.join('\n'))))
        .map((lines) => `${page} misquotes ${file} after: ${lines[0]}`),
    ),
  );
  assert.equal(outdated, []);
});

test('each listed promise is in the README, and `npm test` runs its tests', () => {
  const unsaid = promisedWords.filter((words) => !read('README.md').includes(words));
  const unrun = promiseFiles.filter((file) => !existsSync(file) || tierOf(file) !== 'basic');
  assert.equal([...unsaid, ...unrun], []);
});

test('the list of all pages names every page', () => {
  const listed = linksOf('docs/contents.md').map(({ target }) => target);
  const known = new Set(['docs/contents.md', ...listed]);
  assert.equal(
    pages.filter((page) => !known.has(page)),
    [],
  );
});

test('the first page stays a short guide', () => {
  const linked = new Set(linksOf('docs/README.md').map(({ target }) => target));
  linked.delete('docs/README.md');
  assert.ok(linked.size <= 30, `it links to ${linked.size} pages; list the others in docs/contents.md`);
});

test('messages, comments and examples name pages that exist', () => {
  const missing = globSync('{actors,cluster,runtime,sdk,sim,bench,examples}/**/*.{ts,tsx,yaml}').flatMap((file) =>
    (read(file).match(/(?<![\w/])docs\/[\w/-]+\.md/g) ?? [])
      .filter((page) => !existsSync(page))
      .map((page) => `${file} names ${page}`),
  );
  assert.equal(missing, []);
});

test("no page or example asks the npm registry for the name `shoal`, which isn't ours", () => {
  const byName = /\b(npx|npm (install|i|add|exec))( -[\w-]+)* shoal(?![\w.-])/;
  const files = [...pages, ...globSync('*.md'), ...globSync('examples/**/*.{md,yaml,ts,mts,mjs}')];
  assert.equal(
    files.filter((file) => byName.test(read(file))),
    [],
  );
});

test.run();
