// When a service with both `image` and `build` is built, and which image a service of another profile gets later.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { imageInspectedReason } from '../../../../../cluster/objects/records/projects/compose-annotations.ts';
import { readReleases } from '../../../../../runtime/admin/deploy/releases/release-store.ts';
import { resolveImages } from '../../../../../runtime/admin/deploy/resolve-images.ts';
import { managedByLabel, manager, serviceLabel } from '../../../../../runtime/admin/deploy/translate/context.ts';

const [published, built] = ['a', 'b'].map((digit) => `sha256:${digit.repeat(64)}`);
const service = (tag, more) => ({ image: `registry.invalid/chat:${tag}`, build: {}, ...more });
const pulled = { images: { app: `${service('1').image}@${published}` }, published: { 'registry.invalid/chat': true } };

async function draftWith(client, facts, units) {
  return { facts, plan: { units }, storedImages: [], releases: await readReleases(client, 'chat') };
}

async function digestFor(app, choices, build = true) {
  const compose = {
    build: async () => true,
    digestOf: async (image) => (image.endsWith(':2') ? published : Promise.reject(new Error('not found'))),
  };
  const client = { get: async () => null, list: async () => ({ items: [] }), request: async () => ({ items: [] }) };
  const project = { name: 'chat', services: { app } };
  const request = { compose, project, namespace: 'chat', services: ['app'], build, push: async () => [built] };
  const { images } = await resolveImages(
    client,
    request,
    await draftWith(client, { installed: [], pods: [], nodes: [], choices }, []),
  );
  return images.get('app').image.split('@')[1];
}

test('once it has been pulled, it comes from the registry, and so do its later tags', async () => {
  assert.is(await digestFor(service('1'), pulled), published);
  assert.is(await digestFor(service('2'), pulled), published);
});

test('it is built if it was never pulled, if the user asks, or if the registry lacks its tag', async () => {
  assert.is(await digestFor(service('2'), {}), built);
  assert.is(await digestFor(service('1'), pulled, 'always'), built);
  assert.is(await digestFor(service('1', { pull_policy: 'build' }), pulled), built);
  assert.is(await digestFor(service('mine'), pulled), built);
});

/** A fake client for an empty cluster, in which every Job that inspects an image succeeds. */
function clusterThatReadsImages() {
  const pods = [];
  async function create({ metadata: { name } }) {
    const waiting = { reason: imageInspectedReason, message: JSON.stringify({ config: {} }) };
    const metadata = { ownerReferences: [{ kind: 'Job', name, controller: true }] };
    pods.push({ metadata, status: { containerStatuses: [{ state: { waiting } }] } });
  }
  const nothing = async () => null;
  return {
    create,
    get: nothing,
    delete: nothing,
    list: async () => ({ items: pods }),
    request: async () => ({ items: [] }),
  };
}

test('a service of an inactive profile later gets the digest that was pinned for another service with the same tag', async () => {
  const image = 'registry.invalid/chat:1';
  const services = { app: { image }, tool: { image } };
  const client = clusterThatReadsImages();
  async function resolve(name, newest, choices) {
    const compose = {
      digestOf: async () => newest,
      allServices: async () => Object.keys(services),
      read: async () => ({ name: 'chat', services }),
    };
    const project = { name: 'chat', services: { [name]: services[name] } };
    const request = { compose, project, namespace: 'chat', services: [name], push: async () => [built], step() {} };
    const units = [{ name, workload: { metadata: { name } } }];
    const facts = { installed: [], pods: [], nodes: [], choices };
    return resolveImages(client, request, await draftWith(client, facts, units));
  }
  const { choices } = await resolve('app', published, {});
  const { images } = await resolve('tool', `sha256:${'c'.repeat(64)}`, choices);
  assert.is(images.get('tool').image, `${image}@${published}`);
});

test('a one-off that a rollback has left behind does not bring its newer image into the next deployment', async () => {
  const image = 'registry.invalid/chat:1';
  const newer = `sha256:${'c'.repeat(64)}`;
  const labels = { [managedByLabel]: manager, [serviceLabel]: 'migrate' };
  const jobOf = (digest) => ({
    kind: 'Job',
    metadata: { name: 'migrate', namespace: 'chat', labels },
    spec: {
      template: { metadata: { labels }, spec: { containers: [{ name: 'migrate', image: `${image}@${digest}` }] } },
    },
  });
  async function digestWith(fields) {
    const history = { current: [{ name: 'migrate', workload: jobOf(published), network: [] }], ...fields };
    const get = async ({ kind }) => (kind === 'ConfigMap' ? { data: { history: JSON.stringify(history) } } : null);
    const project = { name: 'chat', services: { migrate: { image } } };
    const compose = { digestOf: async () => newer, allServices: async () => ['migrate'] };
    const request = {
      compose,
      project,
      namespace: 'chat',
      services: ['migrate'],
      push: async () => [built],
      step() {},
    };
    const facts = { installed: [jobOf(newer)], pods: [], choices: {} };
    const client = { ...clusterThatReadsImages(), get };
    const draft = await draftWith(client, facts, [{ name: 'migrate', workload: jobOf(newer) }]);
    const { images } = await resolveImages(client, request, draft);
    return images.get('migrate').image.split('@')[1];
  }
  assert.is(await digestWith({}), published);
  assert.is(await digestWith({ isUnfinished: true }), newer, 'an unfinished deployment goes on with its own image');
});

test.run();
