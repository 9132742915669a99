// A user that draws a kind from the registry and takes one object through its life, with verbs, subresources and
// request options drawn too. Every write sets a label, and every read must show the last label that was stored.

import type { Resource } from '../../../cluster/api/model/resource.ts';
import { listAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Random } from '../../../cluster/random.ts';
import type { Report } from '../../world/check/oracle.ts';
import { attempting, isAnswered, messageOf, tidyUp } from './client.ts';
import type { Call, Result, UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { sampledResources, sampleNamespace, sampleOf } from './samples.ts';

/** Yields requests and gets their answers. Returns what was wrong, or null. */
type Script = Generator<Call, string | null, Result>;

export function startExplorer(client: UserClient, report: Report, options: UserOptions): void {
  const { random } = client;
  let made = 0;

  function explore(): void {
    if (options.nowMs() >= options.untilMs) return;
    const resource = pick(random, sampledResources),
      number = (made += 1);
    const path = `${collectionOf(resource)}/${sampleOf(resource, number).metadata.name}`;
    const script = lifeOf(resource, number, random);
    function advance(step: IteratorResult<Call, string | null>): void {
      if (step.done === true) return step.value === null ? rest() : report('finds-its-own', `${path}: ${step.value}`);
      client.call(step.value, (result) => {
        const isStale = step.value.method === 'GET' && result?.warning !== null;
        if (isAnswered(result) && !isStale) return advance(script.next(result));
        // The object's state is unknown from here on, so it is only cleaned up.
        const leftMs = Math.max(0, options.untilMs - options.nowMs());
        client.later(leftMs, () => tidyUp(client, { method: 'DELETE', path }, options));
        rest();
      });
    }
    advance(script.next());
  }

  const rest = (): void => client.later(random.between(500, 6_000), explore);
  const body = { metadata: { name: sampleNamespace } };
  attempting(client, options)({ method: 'POST', path: '/api/v1/namespaces', body }, rest);
}

function collectionOf({ group, version, resource, namespaced }: Resource): string {
  const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  return namespaced ? `${root}/namespaces/${sampleNamespace}/${resource}` : `${root}/${resource}`;
}

export function* lifeOf(resource: Resource, number: number, random: Random): Script {
  const sample = sampleOf(resource, number),
    collection = collectionOf(resource);
  const path = `${collection}/${sample.metadata.name}`;
  const labelled = (object: { readonly metadata: object }, step: string): object => ({
    ...object,
    metadata: { ...object.metadata, labels: { step } },
  });
  let stored: KubeObject | null = null;

  for (let round = 0; round < 4 || stored === null; round++) {
    const step = `${number}-${round}`,
      body = labelled(sample, step);
    const apply: Call = { method: 'PATCH', patch: 'apply', path, body, query: 'force=true' };
    const write: Call = pick<Call>(
      random,
      stored === null
        ? [apply, { method: 'POST', path: collection, body }]
        : [
            apply,
            { method: 'PUT', path, body: labelled(stored, step) },
            { method: 'PATCH', patch: 'merge', path, body: { metadata: { labels: { step } } } },
            { method: 'PATCH', patch: 'strategic', path, body: { metadata: { labels: { step } } } },
            {
              method: 'PATCH',
              patch: 'json',
              path,
              body: [{ op: 'replace', path: '/metadata/labels/step', value: step }],
            },
          ],
    );
    const dryRun = random.chance(1, 4);
    const result: Result = yield { ...write, query: writeQuery(random, write, dryRun) };
    // A controller may have written the status since.
    if (result.status === 409 && stored !== null) continue;
    if (result.status >= 300 || stepOf(result.object) !== step) return unexpected(write, result);
    if (!dryRun) stored = result.object;

    const read = drawRead(resource, sample.metadata.name, stored, random);
    const found = yield read;
    const object =
      read.path === collection ? (listAt(found.object, 'items')[0] as KubeObject | undefined) : found.object;
    if (stepOf(object) !== stepOf(stored)) {
      return `${unexpected(read, found)}: it shows step ${stepOf(object)}; expected step ${stepOf(stored)}`;
    }
  }
  return yield* deletionOf(resource, stored, random);
}

const stepOf = (object: KubeObject | null | undefined): string => object?.metadata.labels?.['step'] ?? 'none';

const unexpected = ({ method, patch, query }: Call, result: Result): string =>
  [method, patch, query, 'on', result.peer, 'got the unexpected status', result.status, messageOf(result)]
    .filter(Boolean)
    .join(' ');

function writeQuery(random: Random, { query }: Call, dryRun: boolean): string {
  const params = new URLSearchParams(query);
  params.set('fieldManager', pick(random, ['first', 'second']));
  params.set('fieldValidation', pick(random, ['Strict', 'Warn', 'Ignore']));
  if (dryRun) params.set('dryRun', 'All');
  return params.toString();
}

function drawRead(resource: Resource, name: string, stored: KubeObject | null, random: Random): Call {
  const collection = collectionOf(resource),
    params = new URLSearchParams();
  if (stored !== null && random.chance(1, 3)) params.set('resourceVersion', stored.metadata.resourceVersion);
  if (random.chance(1, 2)) {
    const subresource = resource.subresources.includes('status') && random.chance(1, 2) ? '/status' : '';
    return { method: 'GET', path: `${collection}/${name}${subresource}`, query: params.toString() };
  }
  if (params.has('resourceVersion')) params.set('resourceVersionMatch', 'NotOlderThan');
  const selectors = [`metadata.name=${name}`];
  const fields = Object.entries(resource.fields);
  if (fields.length > 0) selectors.push(`${pick(random, fields)[0]}!=no-such-value`);
  params.set('fieldSelector', selectors.join());
  if (random.chance(1, 2)) params.set('labelSelector', `step in (${stepOf(stored)})`);
  if (random.chance(1, 2)) params.set('limit', '500');
  return { method: 'GET', path: collection, query: params.toString() };
}

function* deletionOf(resource: Resource, { metadata: { name, uid } }: KubeObject, random: Random): Script {
  const collection = collectionOf(resource),
    path = `${collection}/${name}`;
  const inert: Call = {
    method: 'DELETE',
    path,
    body: pick(random, [{ dryRun: ['All'] }, { preconditions: { uid: 'other' } }]),
  };
  const propagationPolicy = pick(random, ['Background', 'Foreground']);
  const real: Call =
    resource.verbs.includes('deletecollection') && random.chance(1, 3)
      ? {
          method: 'DELETE',
          path: collection,
          query: `fieldSelector=metadata.name%3D${name}`,
          body: { propagationPolicy },
        }
      : { method: 'DELETE', path, body: { propagationPolicy, preconditions: { uid } } };
  for (const call of [inert, real]) {
    const result = yield call;
    const { status, object } = yield { method: 'GET', path };
    const isLive = status === 200 && object.metadata.deletionTimestamp === undefined;
    if (isLive !== (call === inert)) {
      return (
        `${unexpected(call, result)} to ${JSON.stringify(call.body)}, and the object is ` +
        `${isLive ? 'still there' : 'deleted'}`
      );
    }
  }
  return null;
}
