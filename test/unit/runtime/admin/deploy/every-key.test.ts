// Tests that no key of a compose file is silently ignored: each changes the generated objects or causes a warning.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { handled } from '../../../../../runtime/admin/deploy/translate/keys.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const project = parse(readFileSync(new URL('every-key.yaml', import.meta.url), 'utf8'));
const surroundings = {
  imageOf: () => 'app:1',
  configOf: () => ({ volumes: [], ports: [], user: '', healthcheck: { test: ['CMD', 'own'] } }),
  directory: '/shop',
  read: () => [{ path: '', data: Buffer.from('text'), isExecutable: false }],
  variable: () => 'value',
  claims: new Map([['old', { className: 'local', size: '1Gi' }]]),
  headless: new Map(),
};
const translated = (file) => translate({ name: 'shop', ...file }, surroundings);

/** Keys that are applied before the translation, by Compose itself or when images are resolved. */
const appliedEarlier = /^(name|version|networks\.\*\.name|services\.\*\.(image|build|profiles|env_file|label_file))$/;

/** The path of each key that has no keys below it. */
function leavesOf(value, path = []) {
  const isLeaf = value === null || typeof value !== 'object' || typeof value[0] === 'string';
  return isLeaf ? [path] : Object.entries(value).flatMap(([key, inner]) => leavesOf(inner, [...path, key]));
}

/** Copies `value` without the key at a path. A required key is changed instead, and an emptied section is deleted. */
function without(value, [key, ...rest]) {
  const copy = structuredClone(value);
  if (rest.length > 0) copy[key] = without(value[key], rest);
  else if (['source', 'target', 'type'].includes(key)) copy[key] += 1;
  else delete copy[key];
  if (['healthcheck', 'update_config', 'develop'].includes(key) && leavesOf(copy[key]).length === 0) delete copy[key];
  return copy;
}

test('the sample project uses every compose key that is listed as handled', () => {
  const paths = leavesOf(project).map((path) => path.filter((key) => !/^\d+$/.test(key)));
  const isInSample = (pattern) =>
    paths.some((path) => pattern.split('.').every((key, at) => key === '*' || key === path[at]));
  assert.equal(
    [...handled].filter((pattern) => !appliedEarlier.test(pattern) && !isInSample(pattern)),
    [],
  );
  assert.equal(translated(project).refusals, []);
});

test("removing any one key from the compose file changes the deployment's plan or its warnings", () => {
  const whole = JSON.stringify(translated(project));
  const idle = leavesOf(project).filter((path) => JSON.stringify(translated(without(project, path))) === whole);
  assert.equal(
    idle.map((path) => path.join('.')),
    [],
  );
});

test.run();
