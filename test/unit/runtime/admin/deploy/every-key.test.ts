// Tests that no key of a compose file is silently ignored: each changes the generated objects or causes a warning,
// unless the source lists it as having no effect.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { handled, withoutEffect } from '../../../../../runtime/admin/deploy/translate/keys.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const project = parse(readFileSync(new URL('every-key.yaml', import.meta.url), 'utf8'));
const surroundings = {
  imageOf: () => 'app:1',
  configOf: () => ({ volumes: [], ports: [], user: '', healthcheck: { test: ['CMD', 'own'] } }),
  directory: '/shop',
  absolutePaths: new Set(['/mnt', '/mnt1']),
  read: () => [{ path: '', data: Buffer.from('text'), isExecutable: false }],
  variable: () => 'value',
  claims: new Map([['old', { className: 'local', size: '1Gi' }]]),
  headless: new Map(),
  level: 12,
};
const translated = (file) => translate({ name: 'shop', ...file }, surroundings);

/** Keys that are applied before the translation, by Compose itself, when the project is read, or when images are resolved. */
const appliedEarlier =
  /^(name|version|jobs|networks\.\*\.name|services\.\*\.(image|build|profiles|env_file|label_file|pre_start))$/;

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

function covers(pattern, path) {
  const keys = path.filter((key) => !/^\d+$/.test(key));
  return pattern.split('.').every((key, at) => key === '*' || key === keys[at]);
}

test('the sample project uses every compose key that is listed as handled or without effect', () => {
  const isInSample = (pattern) => leavesOf(project).some((path) => covers(pattern, path));
  assert.equal(
    [...handled, ...withoutEffect].filter((pattern) => !appliedEarlier.test(pattern) && !isInSample(pattern)),
    [],
  );
  assert.equal(translated(project).refusals, []);
});

test("removing any one key from the compose file changes the deployment's plan or its warnings, unless it is listed", () => {
  const whole = JSON.stringify(translated(project));
  const idle = leavesOf(project).filter((path) => JSON.stringify(translated(without(project, path))) === whole);
  assert.equal(
    idle,
    leavesOf(project).filter((path) => [...withoutEffect].some((pattern) => covers(pattern, path))),
  );
});

test('the manual names each key without effect', () => {
  const page = readFileSync(new URL('../../../../../docs/reference/deploying.md', import.meta.url), 'utf8');
  const [section] = /^### Keys without effect\n.*?^#/ms.exec(page);
  const spelled = (pattern) => pattern.replace('services.*.', '').replace('*', 'NAME');
  assert.equal(
    [...withoutEffect].filter((pattern) => !section.includes(`\`${spelled(pattern)}\``)),
    [],
  );
});

test.run();
