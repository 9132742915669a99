// Which architectures an image is built for, and what the user is told if it lacks one.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { witnessLabel } from '../../../../../cluster/objects/records/nodes/witness.ts';
import { planBuild } from '../../../../../runtime/admin/deploy/images/build-platforms.ts';
import { architectureFindingOf } from '../../../../../runtime/admin/deploy/images/image-decisions.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

function node(name, architecture, { memory = '4Gi', labels, spec } = {}) {
  const all = { 'kubernetes.io/hostname': name, 'kubernetes.io/arch': architecture, ...labels };
  const capacity = { cpu: '4', memory };
  return { metadata: { name, labels: all }, spec, status: { nodeInfo: { architecture }, capacity } };
}

const [a, b, pi] = [node('a', 'amd64'), node('b', 'amd64'), node('pi', 'arm64', { memory: '1Gi' })];
const onPi = { deploy: { placement: { constraints: ['node.hostname == pi'] } } };
const withData = { volumes: [{ type: 'volume', source: 'data', target: '/data' }] };

function unitsOf(services) {
  const surroundings = { imageOf: () => 'app', claims: new Map(), headless: new Map(), isDraft: true };
  return translate({ name: 'shop', services, volumes: { data: {} } }, surroundings).plan.units;
}

function plan({
  services = { web: {} },
  users = ['web'],
  running = [],
  own = 'arm64',
  keepsSeveral = false,
  ...facts
}) {
  const placement = { nodes: [a, b, pi], units: unitsOf(services), installed: [], pods: [], ...facts };
  return planBuild(users, running, { architecture: own, keepsSeveral }, placement);
}

const firstChoice = (options) => plan(options).attempts[0];

test('an image is built for the architecture of most nodes, whatever the laptop is', () => {
  for (const own of ['amd64', 'arm64']) assert.equal(firstChoice({ own }), ['amd64']);
  assert.equal(firstChoice({ own: 'amd64', nodes: [a, pi, node('pi-2', 'arm64')] }), ['arm64']);
});

test('among as many nodes, the architecture that runs wins, and then the one with more memory', () => {
  assert.equal(firstChoice({ nodes: [a, pi], running: ['arm64'] }), ['arm64']);
  assert.equal(firstChoice({ nodes: [a, node('large', 'arm64', { memory: '8Gi' })] }), ['arm64']);
});

test('a Docker that can keep several architectures tries all, then the best, then its own', () => {
  assert.equal(plan({ keepsSeveral: true }).attempts, [['amd64', 'arm64'], ['amd64'], ['arm64']]);
  assert.equal(plan({ keepsSeveral: true, nodes: [a, b] }).attempts, [['amd64']]);
});

test("a failed build doesn't move a running service to the laptop's architecture", () => {
  assert.equal(plan({ running: ['amd64'] }).attempts, [['amd64']]);
  assert.equal(plan({ running: ['arm64'] }).attempts, [['amd64'], ['arm64']]);
});

test("witnesses and nodes that can never run the service don't count, but cordoned ones do", () => {
  const attemptsOn = (nodes, web = {}) => plan({ keepsSeveral: true, nodes, services: { web } }).attempts;
  assert.equal(attemptsOn([a, node('pi', 'arm64', { labels: { [witnessLabel]: 'true' } })]), [['amd64']]);
  assert.equal(attemptsOn([a, b, pi], onPi), [['arm64']]);
  assert.equal(attemptsOn([a, pi], { deploy: { resources: { reservations: { memory: `${2 ** 31}` } } } }), [['amd64']]);
  const spec = { unschedulable: true, taints: [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }] };
  assert.equal(attemptsOn([node('a', 'amd64', { spec }), pi])[0], ['amd64', 'arm64']);
});

test('an image suits the node of a local volume, and that of the services which share a volume', () => {
  const annotations = {
    'volume.kubernetes.io/selected-node': 'pi',
    'volume.kubernetes.io/storage-provisioner': 'local.shoal.dev',
  };
  const services = { web: withData, cron: withData };
  const installed = [{ metadata: { name: 'data', annotations } }];
  assert.equal(plan({ services, installed, keepsSeveral: true }).attempts, [['arm64']]);
  assert.equal(firstChoice({ services: { ...services, cron: { ...withData, platform: 'linux/arm64' } } }), ['arm64']);

  const [web, cron] = unitsOf(services)
    .toSorted((x, y) => y.name.localeCompare(x.name))
    .map(({ workload: { spec } }) => ({ ...spec.template, spec: { ...spec.template.spec, nodeName: 'pi' } }));
  assert.equal(firstChoice({ services, pods: [web, cron] }), ['arm64']);
  assert.equal(firstChoice({ services, pods: [web] }), ['amd64']);
});

test('an image of several services suits them all', () => {
  assert.equal(firstChoice({ services: { web: {}, sensor: onPi }, users: ['web', 'sensor'] }), ['arm64']);
});

test('a running image is first rebuilt as it is, unless it no longer suits any node', () => {
  assert.equal(plan({ running: ['arm64'] }).current, ['arm64']);
  assert.equal(plan({ running: ['amd64'], keepsSeveral: true }).current, ['amd64']);
  assert.is(plan({ running: ['amd64'] }).current, null);
  assert.is(plan({ running: ['arm64'], nodes: [a, b] }).current, null);
  assert.is(plan({ running: ['amd64', 'arm64'] }).current, null);
});

test("Compose chooses for a user who can't list the nodes", () => {
  assert.equal(plan({ nodes: [] }), { current: null, attempts: [[]] });
});

test('an image that some nodes lack gets a warning, and a new one that suits none is refused', () => {
  const finding = (nodes, isNew = true) =>
    architectureFindingOf({ service: 'web', architecture: 'amd64', nodes, shortfall: 'one-per-image', isNew });
  assert.equal([finding([a, b]), finding([])], [null, null]);
  assert.match(finding([a, pi]).text, /only for amd64, so it can't run on pi \(arm64\)\. .*containerd image store/);
  const severities = [finding([a, pi]), finding([pi]), finding([pi], false)].map(({ severity }) => severity);
  assert.equal(severities, ['warning', 'refusal', 'warning']);
});

test.run();
