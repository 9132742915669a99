// Stand-ins that take a kind through the operations of its API. The originals differ in which ones they try, and
// `operate` tries them all. The objects are in test/data/conformance/operations.yaml.

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { expect } from './expect.ts';
import { namesOf, schedulableNodes } from './objects.ts';
import { resourceOf } from './session.ts';
import { standIn } from './stand-in.ts';

const text = readFileSync(new URL('../../data/conformance/operations.yaml', import.meta.url), 'utf8');

for (const document of parseAllDocuments(text)) {
  const { tests, ...subject } = document.toJS();
  for (const name of tests) standIn(name, (t) => operate(t, subject));
}

async function operate(t, subject) {
  const [node] = await schedulableNodes(t);
  const {
    resource,
    object,
    names,
    change = {},
    status,
  } = JSON.parse(JSON.stringify(subject).replaceAll('NODE', node.metadata.name));
  const { group, version, kind, namespaced } = resourceOf(resource);
  const type = { apiVersion: group === '' ? version : `${group}/${version}`, kind };
  await expectDiscovery(t, resource, status !== undefined);

  const selected = `${resource}?${t.selector}`;
  const everywhere = t.pathOf(selected, '');
  const watches = [await t.watch(selected), await t.watch(everywhere)];
  const create = (target, name) =>
    t.create(`${target}?fieldValidation=Strict`, {
      ...type,
      ...object,
      metadata: { ...(name ? { name } : { generateName: 'test-' }), labels: t.labels },
    });
  const made = [];
  for (let at = 0; at < 3; at++) made.push(await create(resource, names?.[at]));
  const { name, uid } = made[0].metadata;
  const own = `${resource}/${name}`;
  expect('a second create', await t.send('POST', resource, { ...object, metadata: { name } }), {
    body: { reason: 'AlreadyExists' },
  });
  expect('get', await t.get(own), { ...type, ...object, metadata: { uid, resourceVersion: /^[1-9]\d*$/ } });
  for (const target of [selected, everywhere]) expect(target, namesOf(await t.list(target)), namesOf(made));

  await write(t, own, { ...type, metadata: { name, uid } }, change);
  const updated = await t.update(own, (stored) => Object.assign(stored, object));
  expect('update', updated, object);
  if (status !== undefined) await writeStatus(t, `${own}/status`, { ...type, metadata: { name, uid } }, status);

  await t.delete(own);
  await t.disappears(own);
  expect('the list after a delete', namesOf(await t.list(selected)), namesOf(made.slice(1)));
  const elsewhere = namespaced ? [await create(t.pathOf(resource, await t.newNamespace()))] : [];
  await t.delete(selected);
  await t.eventually(
    'the list after deleting the collection',
    async () => namesOf(await t.list(everywhere)),
    namesOf(elsewhere),
  );
  for (const events of watches) await expectHistory(t, events, uid, type);
}

async function expectDiscovery(t, resource, hasStatus) {
  const { group, version } = resourceOf(resource);
  if (group !== '') {
    const listed = (await t.get('/apis')).groups.find(({ name }) => name === group);
    for (const { versions } of [listed, await t.get(`/apis/${group}`)]) {
      expect(
        `${group} has ${version}`,
        versions.some((each) => each.version === version),
        true,
      );
    }
  }
  const { resources } = await t.get(group === '' ? '/api/v1' : `/apis/${group}/${version}`);
  const wanted = hasStatus ? [resource, `${resource}/status`] : [resource];
  expect(
    'missing from discovery',
    wanted.filter((name) => !resources.some((each) => each.name === name)),
    [],
  );
}

const strict = (type) => `fieldValidation=Strict${type === 'apply' ? '&fieldManager=test&force=true' : ''}`;

/** Patches the object in all four ways, and updates it. Each write sets an annotation. */
async function write(t, target, identity, change) {
  let { resourceVersion } = (await t.get(target)).metadata;
  for (const type of ['merge', 'strategic', 'apply', 'json', 'update']) {
    const metadata = { annotations: { [type]: 'yes' } };
    const patch =
      type === 'json'
        ? [{ op: 'add', path: '/metadata/annotations/json', value: 'yes' }]
        : { ...identity, ...(type === 'apply' ? {} : change), metadata: { ...identity.metadata, ...metadata } };
    const written =
      type === 'update'
        ? await t.update(target, (stored) => (stored.metadata.annotations.update = 'yes'))
        : await t.patch(`${target}?${strict(type)}`, patch, type);
    expect(type, written, { ...change, metadata });
    expect(
      `${type} raises the resourceVersion`,
      Number(written.metadata.resourceVersion) > Number(resourceVersion),
      true,
    );
    ({ resourceVersion } = written.metadata);
  }
}

/** `initial`: the status as read. `patch` and `update` are written, the patch in each way that `types` names. */
async function writeStatus(t, target, identity, { initial, patch, update, types = ['merge'], annotates }) {
  expect('get status', await t.get(target), { ...identity, ...(initial && { status: initial }) });
  for (const type of types) {
    const metadata = { ...identity.metadata, ...(annotates && { annotations: { status: type } }) };
    const body =
      type === 'json' ? [{ op: 'add', path: '/status', value: patch }] : { ...identity, metadata, status: patch };
    expect(`${type} of the status`, await t.patch(`${target}?${strict(type)}`, body, type), {
      metadata,
      status: patch,
    });
  }
  expect('update of the status', await t.update(target, (stored) => (stored.status = update)), { status: update });
}

async function expectHistory(t, events, uid, type) {
  const own = () => events.filter(({ object }) => object.metadata.uid === uid);
  await t.eventually(
    'the events',
    () =>
      own()
        .map((event) => event.type)
        .join(' '),
    /^ADDED( MODIFIED){5,} DELETED$/,
  );
  await t.sees('the update', events, {
    type: 'MODIFIED',
    object: { ...type, metadata: { annotations: { update: 'yes' } } },
  });
  const revisions = own().map(({ object }) => Number(object.metadata.resourceVersion));
  expect(
    'the order of the events',
    revisions,
    revisions.toSorted((a, b) => a - b),
  );
}
