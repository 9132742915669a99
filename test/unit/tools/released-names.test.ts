// Every command, flag, choice and export of the last release is still there, or has its upgrade step in the changelog.
// After a release, renew the list with `npx node tools/names/main.ts > test/data/released-names.txt`.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** Maps each command or entry point to its flags or exports. */
function parseNames(text) {
  const owners = new Map();
  for (const [, owner, words] of text.matchAll(/^(.+?):(.*)$/gm)) {
    owners.set(owner, [...(owners.get(owner) ?? []), ...(words.match(/\S+/g) ?? [])]);
  }
  return owners;
}

/** What stands in backticks under "What to do" in the changelog's newest release. */
function namesInUpgradeSteps(changelog) {
  const [, newest] = changelog.split(/^## /m);
  const steps = newest.split(/^### /m).find((section) => section.startsWith('What to do')) ?? '';
  return [...steps.matchAll(/`([^`]+)`/g)].map(([, name]) => name);
}

function goneWithoutStep(releasedText, currentText, changelog) {
  const current = parseNames(currentText);
  const named = namesInUpgradeSteps(changelog);
  return [...parseNames(releasedText)].flatMap(([owner, words]) => {
    // The step for a command covers its flags and subcommands.
    const isCovered = (name) => !current.has(name) && `${owner} `.startsWith(`${name} `);
    if (!current.has(owner))
      return named.some(isCovered) || named.includes(owner.replace(/^import /, '')) ? [] : [owner];
    return words
      .filter((word) => !current.get(owner).includes(word))
      .map((word) => word.replace(/=$/, ''))
      .filter((word) => !named.includes(word) && !named.includes(`${owner} ${word}`))
      .map((word) => `${owner} ${word}`);
  });
}

test("each of the last release's names still exists, or the changelog's upgrade steps name it in backticks", () => {
  const released = readFileSync('test/data/released-names.txt', 'utf8');
  for (const pattern of [/^shoal sim run:.* --seeds=/m, /^import shoal\/sim:.* runScenario /m])
    assert.match(released, pattern);
  const current = execFileSync(process.execPath, ['tools/names/main.ts'], { encoding: 'utf8' });
  assert.equal(goneWithoutStep(released, current, readFileSync('CHANGELOG.md', 'utf8')), []);
});

test('only an upgrade step of the newest release excuses a name, and only the name that it gives', () => {
  const released = 'shoal a: --x= --y\nshoal b: --z\nshoal b c:\nimport shoal: one two';
  const gone = (text) =>
    goneWithoutStep(released, 'shoal:\nshoal a: --y\nimport shoal: one', `# Changelog\n\n## 2\n\n${text}`);
  const all = ['shoal a --x', 'shoal b', 'shoal b c', 'import shoal two'];
  const steps = '`shoal a --x`, `shoal b` and `two` are gone.';
  assert.equal(gone(`### What to do\n\n${steps}`), []);
  assert.equal(gone(`### Added\n\n${steps}`), all);
  assert.equal(gone(`## 1\n\n### What to do\n\n${steps}`), all);
  assert.equal(gone('### What to do\n\nRun `shoal`, `shoal a` or `shoal b --z`.'), all);
});

test.run();
