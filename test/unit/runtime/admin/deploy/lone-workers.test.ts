// Which services of a compose file are lone workers.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { thisRelease } from '../../../../../cluster/release.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const surroundings = {
  imageOf: () => 'app:1',
  directory: '/shop',
  read: () => [],
  claims: new Map(),
  headless: new Map(),
  level: thisRelease.maxLevel,
};

function workloadOf(clock, changes = {}, others = {}) {
  const { plan, refusals } = translate(
    { name: 'shop', services: { clock, ...others } },
    { ...surroundings, ...changes },
  );
  assert.equal(refusals, []);
  return plan.units[0].workload;
}

const needsClock = { depends_on: { clock: { condition: 'service_started' } } };
const scaledByHand = { kind: 'Deployment', metadata: { name: 'clock' }, spec: { replicas: 2 } };
const exposing = { configOf: () => ({ ports: ['8000/tcp'], volumes: [] }) };
const web = { image: 'shop:2', expose: ['8000'] };
const beat = { image: 'shop:2', command: ['celery', 'beat'] };
const build = { context: '/shop', dockerfile: 'Dockerfile' };

for (const [what, expected, ...given] of [
  ['a service without a port', true, {}],
  ['one that depends on another', true, { depends_on: { db: {} } }, {}, { db: {} }],
  ['one that stops first anyway', true, { deploy: { update_config: { order: 'stop-first' } } }],
  ['one that starts first', false, { deploy: { update_config: { order: 'start-first' } } }],
  ['one with two replicas', false, { deploy: { replicas: 2 } }],
  ['one that was scaled by hand', false, {}, { workloads: [scaledByHand] }],
  ['one that exposes a port', false, { expose: ['53/udp'] }],
  ['one whose image exposes a port', false, {}, { configOf: () => ({ ports: ['6379/tcp'], volumes: [] }) }],
  ["a command in a server's image", true, beat, exposing, { web }],
  ["an entrypoint in a server's image", true, { image: 'shop:2', entrypoint: ['cron'] }, exposing, { web }],
  ["a command in another version of a server's image", true, { ...beat, image: 'shop:1' }, exposing, { web }],
  ["a command in a server's build", true, { build, command: ['cron'] }, exposing, { web: { build } }],
  ["a command in the image of another profile's server", true, beat, { ...exposing, otherServices: { web } }],
  ["a server's image without a command", false, { image: 'shop:2' }, exposing, { web }],
  ["a command in a server's image, with `expose`", false, { ...beat, expose: ['9000'] }, exposing, { web }],
  ['one in a variable of its peer', false, beat, exposing, { web: { ...web, environment: { WS: 'ws://clock/' } } }],
  [
    'one that its peer calls by the name of its container',
    false,
    { ...beat, container_name: 'shop-clock' },
    exposing,
    { web: { ...web, environment: { WS: 'ws://shop-clock/' } } },
  ],
  ["one in its peer's command", false, beat, exposing, { web: { ...web, command: ['--join=clock:2380'] } }],
  ["one named like its peer's subcommand", true, beat, exposing, { web: { ...web, command: ['run', 'clock'] } }],
  ['a server with flags, alone in its image', false, { image: 'redis', command: ['--save', ''] }, exposing, { web }],
  [
    'a command in a build of its own',
    false,
    { build, command: ['a'] },
    exposing,
    { web: { build: { context: '/b' } } },
  ],
  ['one with a domain', false, { 'x-shoal': { domain: 'example.com', port: 80 } }],
  ['one that another depends on', false, {}, {}, { web: needsClock }],
  ['one that a service of another profile depends on', false, {}, { otherServices: { web: needsClock } }],
  ['a one-off', false, { restart: 'no' }],
  ['a service of a test template', false, {}, { isAsUnderDocker: true }],
  ['a service during an upgrade', false, {}, { level: 11 }],
])
  test(`${what} is ${expected ? 'a' : 'no'} lone worker`, () => {
    assert.is(workloadOf(...given).metadata.annotations['shoal.dev/lone'], expected ? 'true' : undefined);
  });

test('the mark leaves the spec as it is, so it restarts nothing', () => {
  assert.equal(workloadOf({}).spec, workloadOf({}, {}, { web: needsClock }).spec);
});

test('on Kubernetes, a lone worker has the strategy Recreate', () => {
  const { metadata, spec } = workloadOf({}, { isPortable: true });
  assert.equal([spec.strategy, metadata.annotations['shoal.dev/lone']], [{ type: 'Recreate' }, undefined]);
});

test.run();
