// Tests which images a deployment builds, which digests it records for a tag, and which images it refuses.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  buildActionOf,
  choicesForTag,
  findingOf,
  soleArchitecture,
} from '../../../../../runtime/admin/deploy/images/image-decisions.ts';

test('an image is built if the user asks, or if it is missing everywhere and building is allowed', () => {
  const cases = [
    // Columns: build, isLocal, isKnown, expected action.
    [true, true, true, 'build'],
    ['always', false, true, 'build'],
    ['missing', true, true, 'push'],
    ['missing', false, true, 'keep'],
    ['missing', false, false, 'build'],
    [false, true, false, 'push'],
    [false, false, true, 'keep'],
    [false, false, false, 'push'],
  ];
  for (const [build, isLocal, isKnown, action] of cases)
    assert.is(buildActionOf({ build, isLocal, isKnown }), action, `${build} ${isLocal} ${isKnown}`);
});

/**
 * Returns the services for which a digest is remembered. `web` and `cron` are being deployed, and `tool` is in an
 * inactive profile. All three share a tag.
 */
function rememberedFor({ oneOff, toolRuns = [], ...facts }) {
  const { images = {} } = choicesForTag({
    service: 'web',
    tag: 'app:1',
    pinned: 'app:1@new',
    isPulled: false,
    isNewFromRegistry: true,
    services: { web: { image: 'app:1' }, cron: { image: 'app:1' }, tool: { image: 'app:1' }, db: { image: 'db:1' } },
    request: { services: ['web', 'cron'], oneOff },
    ownImagesOf: (name) => (name === 'tool' ? toolRuns : []),
    ...facts,
  });
  assert.ok(Object.values(images).every((image) => image === 'app:1@new'));
  return Object.keys(images);
}

const tagCases = [
  ["a new image is remembered for an inactive profile's service with the same tag", {}, ['tool']],
  ['a service that has a digest for the tag keeps it', { toolRuns: ['app:1@old'] }, []],
  ['a service that last ran another tag gets the new digest', { toolRuns: ['app:0@old'] }, ['tool']],
  ['a one-off command leaves no workload, so its image is remembered', { oneOff: 'web' }, ['web', 'tool']],
  ['no digest is remembered for an image that already runs or is in the store', { isNewFromRegistry: false }, []],
  [
    'a pull updates the digest for all services that use the tag',
    { isPulled: true, toolRuns: ['app:1@old'] },
    ['web', 'cron', 'tool'],
  ],
];

for (const [title, facts, services] of tagCases) test(title, () => assert.equal(rememberedFor(facts), services));

const findingCases = [
  ["a new image that can't be read is refused", { problem: 'gone' }, { isNew: true }, 'refusal', 'image: gone'],
  ["a running image that can't be read gets a warning", { problem: 'gone' }, {}, 'warning', 'are not checked: gone'],
  ['a dry run says that it built nothing', { config: {} }, { skipsBuild: true }, 'warning', 'builds nothing'],
  ['an image without a digest gets a warning', { image: 'app:1', config: {} }, {}, 'warning', 'it has no digest'],
];

for (const [title, found, facts, severity, text] of findingCases) {
  test(title, () => {
    const finding = findingOf({ service: 'web', found: { image: 'app:1@new', ...found }, ...facts });
    assert.is(finding.severity, severity);
    assert.match(finding.text, text);
  });
}

test('an image that is pinned by digest and can be pulled gets no warning or error', () => {
  assert.is(findingOf({ service: 'web', found: { image: 'app:1@new', config: {} }, isNew: true }), null);
});

test('an image is tied to an architecture only if it supports exactly one', () => {
  const cases = [['linux/arm64/v8', 'unknown/unknown'], ['linux/amd64', 'linux/arm64'], []];
  assert.equal(cases.map(soleArchitecture), ['arm64', undefined, undefined]);
});

test.run();
