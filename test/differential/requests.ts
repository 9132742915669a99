// The requests that both API servers get for one sample object. Each function returns answers by step name.

import { mergePatch } from '../../cluster/api/patch/merge.ts';

const asTable = { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' };
const patchType = (type) => ({ 'content-type': `application/${type}` });
const merge = patchType('merge-patch+json');
const conflictRetriesMax = 10;

export const groupPath = (apiVersion) => (apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`);

/** `resource` is the kind's entry in discovery, with the names of its subresources. */
export async function exercise(client, sample, resource, namespace) {
  const scope = resource.namespaced ? `/namespaces/${namespace}` : '';
  const collection = `${groupPath(sample.object.apiVersion)}${scope}/${resource.name}`;
  if (!resource.verbs.includes('get')) return { review: await client.send('POST', collection, sample.object) };

  const name = sample.names?.[0] ?? `${namespace}-a`;
  const local = JSON.parse(
    JSON.stringify(sample.object).replaceAll('"namespace":"default"', `"namespace":"${namespace}"`),
  );
  const object = mergePatch(local, { metadata: { name } });
  const target = { collection, object, path: `${collection}/${name}`, byName: `fieldSelector=metadata.name=${name}` };
  const answers = await dryRuns(client, sample, target);
  answers.create = await client.send('POST', collection, object);
  // Never change or delete an object that was there before.
  if (answers.create.code !== 201) return answers;
  return { ...answers, ...(await lifecycle(client, sample, resource, target)) };
}

async function dryRuns({ send }, sample, { collection, object, path }) {
  const create = (body, headers) => send('POST', `${collection}?dryRun=All`, body, headers);
  const answers = {
    'get missing': await send('GET', path),
    'update missing': await send('PUT', `${path}?dryRun=All`, object),
    table: await create(object, asTable),
    'unknown field': await create({ ...object, unknown: 1 }),
    'odd name': await create(mergePatch(object, { metadata: { name: 'Odd_Name' } })),
    'dotted name': await create(mergePatch(object, { metadata: { name: 'a.b' } })),
  };
  if (sample.refused) answers.invalid = await create(mergePatch(object, sample.refused));
  const { apiVersion, kind, metadata, ...fields } = object;
  for (const [field, rest] of omissions(fields)) {
    answers[`without ${field}`] = await create({ apiVersion, kind, metadata, ...rest });
  }
  return answers;
}

/** The value with each of its fields left out in turn. This finds defaults and required fields. */
function* omissions(value) {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, child] of Object.entries(value)) {
    if (!Array.isArray(value)) yield [key, { ...value, [key]: undefined }];
    for (const [path, rest] of omissions(child)) {
      yield [`${key}.${path}`, Array.isArray(value) ? value.with(Number(key), rest) : { ...value, [key]: rest }];
    }
  }
}

async function lifecycle({ send, watch }, sample, { subresources }, { collection, object, path, byName }) {
  const label = (value) => ({ metadata: { labels: { step: value } } });
  const answers = {
    'create again': await send('POST', collection, object),
    get: await send('GET', path),
    list: await send('GET', `${collection}?${byName}`),
    'bad selector': await send('GET', `${collection}?fieldSelector=no.such=field`),
    apply: await send('PATCH', `${path}?fieldManager=differential&force=true`, object, patchType('apply-patch+yaml')),
    'strategic patch': await send('PATCH', path, label('strategic'), patchType('strategic-merge-patch+json')),
    'JSON patch': await send(
      'PATCH',
      path,
      [{ op: 'remove', path: '/metadata/labels/step' }],
      patchType('json-patch+json'),
    ),
    'stale update': await send('PUT', path, mergePatch(object, { metadata: { resourceVersion: '1' } })),
    'merge patch': await send('PATCH', path, sample.change ?? label('merge'), merge),
  };
  for (let tries = 0; tries < conflictRetriesMax && (answers.update?.code ?? 409) === 409; tries++) {
    answers.update = await send('PUT', path, mergePatch((await send('GET', path)).body, label('update')));
  }
  for await (const event of watch(
    `${collection}?watch=true&timeoutSeconds=5&resourceVersion=${answers.get.body.metadata.resourceVersion}&${byName}`,
  )) {
    if (event.type !== 'ERROR' && event.object.metadata.labels?.step !== 'update') continue;
    answers.watch = { code: event.type, warnings: [], body: event.object };
    break;
  }
  if (sample.frozen) answers.immutable = await send('PATCH', path, sample.frozen, merge);
  if (subresources.includes('scale')) answers.scale = await send('GET', `${path}/scale`);
  if (subresources.includes('status')) {
    answers.status = await send('PATCH', `${path}/status?dryRun=All`, { status: sample.status ?? {} }, merge);
  }
  answers['delete collection'] = await send('DELETE', `${collection}?dryRun=All&${byName}`);
  answers.delete = await send('DELETE', path);
  return answers;
}
