// Which compose files a deployer must name, and in which order, judged from the files alone.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { leftOutFiles, overruledFiles } from '../../../../../runtime/admin/deploy/sources/left-out.ts';
import { withLastFiles, withSources } from '../../../../../runtime/admin/deploy/sources/record.ts';
import { settingsIn } from '../../../../../runtime/admin/deploy/sources/settings.ts';

const directory = mkdtempSync(join(tmpdir(), 'shoal-left-out-'));
test.after(() => rmSync(directory, { recursive: true }));

const unit = { name: 'web', workload: { metadata: { name: 'web' } } };
const base = "services: {web: {ports: ['80:80', '5432:5432'], environment: {MODE: live, DEBUG: 'true'}}}";

function checkoutOf(...paths) {
  const files = paths.map((path) => ({ path, settings: settingsIn(join(directory, path)) }));
  return { directory, files, project: { services: { web: {} } }, profiles: [] };
}

function deployedWith(production) {
  writeFileSync(join(directory, 'base.yaml'), base);
  writeFileSync(join(directory, 'live.yaml'), production);
  return withSources(unit, checkoutOf('base.yaml', 'live.yaml'), []);
}

const keysIn = (files) => files.flatMap(({ path, keys }) => keys.map((key) => `${path} ${key}`));

for (const [key, production] of [
  ['ports', "services: {web: {ports: !override ['80:80']}}"],
  ['ports', 'services: {web: {ports: !reset []}}'],
  ['environment', 'services: {web: {environment: !override {MODE: live}}}'],
  ['ports', "x-live: &live {ports: !override ['80:80']}\nservices: {web: {<<: *live}}"],
])
  test(`a file that only takes something away is missed, or overruled: ${JSON.stringify(production)}`, () => {
    const deployed = [deployedWith(production)];
    const expected = [`live.yaml services.web.${key}`];
    assert.equal(keysIn(leftOutFiles(checkoutOf('base.yaml'), deployed)), expected);
    assert.equal(keysIn(overruledFiles(checkoutOf('live.yaml', 'base.yaml'), deployed)), expected);
    assert.equal(overruledFiles(checkoutOf('base.yaml', 'live.yaml'), deployed), []);
    writeFileSync(join(directory, 'renamed.yaml'), production);
    rmSync(join(directory, 'live.yaml'));
    assert.equal(leftOutFiles(checkoutOf('base.yaml', 'renamed.yaml'), deployed), []);
    assert.is(leftOutFiles(checkoutOf('base.yaml'), deployed).length, 1);
  });

test('a file that only repeats a setting may be left out', () => {
  const deployed = deployedWith("services: {web: {ports: ['80:80']}}");
  assert.equal(leftOutFiles(checkoutOf('base.yaml'), [deployed]), []);
});

test('a replacement may be left out once there is nothing to discard', () => {
  const deployed = deployedWith("services: {web: {ports: !override ['80:80']}}");
  writeFileSync(join(directory, 'base.yaml'), base.replace(", '5432:5432'", ''));
  assert.equal(leftOutFiles(checkoutOf('base.yaml'), [deployed]), []);
});

test('after a deployment that recorded no files, those of the last earlier one that worked count', () => {
  const recorded = deployedWith("services: {web: {environment: {DEBUG: 'false'}}}");
  const older = withSources(unit, checkoutOf('base.yaml'), []);
  const outcomes = ['succeeded', 'succeeded', 'failed', 'succeeded', 'succeeded'];
  const releases = [older, recorded, older, unit, older].map((each, at) => ({
    number: at + 1,
    outcome: outcomes[at],
    units: [each],
  }));
  const missed = leftOutFiles(checkoutOf('base.yaml'), [withLastFiles(unit, { releases, current: 4 })]);
  assert.equal(keysIn(missed), ['live.yaml services.web.environment.DEBUG']);
  assert.is(withLastFiles(older, { releases, current: 4 }), older);
});

test.run();
