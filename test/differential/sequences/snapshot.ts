// What a namespace holds, without what any two clusters disagree on: ids, hashes, times, addresses and wording.

import { collectionPath } from './steps.ts';
import type { Client, Step } from './steps.ts';

/** What controllers make of each kind. */
const products: Readonly<Record<string, readonly string[]>> = {
  Deployment: ['ReplicaSet', 'Pod'],
  ReplicaSet: ['Pod'],
  Job: ['Pod'],
  CronJob: ['Job', 'Pod'],
  Service: ['Endpoints', 'EndpointSlice'],
  StatefulSet: ['ControllerRevision', 'Pod', 'PersistentVolumeClaim'],
  DaemonSet: ['ControllerRevision', 'Pod'],
};

/** The kinds that these steps can affect. */
export const kindsOf = (steps: readonly Step[]): readonly string[] =>
  [...new Set(steps.flatMap(({ kind }) => [kind, ...(products[kind] ?? [])]))].filter(
    (kind) => !/^(Validating|Namespace)/.test(kind),
  );

const dropped = new Set([
  'uid',
  'resourceVersion',
  'namespace',
  'generateName',
  'fieldsType',
  'time',
  'lastProbeTime',
  'lastUpdateTime',
  'nodeName',
  'hostIP',
  'hostIPs',
  'podIPs',
  'clusterIP',
  'clusterIPs',
  'image',
  'imageID',
  'containerID',
  'endpoints.kubernetes.io/last-change-trigger-time',
]);

/** By kind and name. Objects with generated names are numbered in the order of their content. */
export async function snapshot(
  client: Client,
  namespace: string,
  kinds: readonly string[],
): Promise<Record<string, unknown>> {
  const lists = await Promise.all(
    kinds.map(async (kind) => {
      const { code, body } = await client.send('GET', collectionPath(kind, namespace));
      if (code !== 200) throw new Error(`listing ${kind} failed with ${code}: ${body.message}`);
      return body.items
        .map((item) => ({ ...item, kind }))
        .filter(({ metadata }) =>
          kind === 'PersistentVolume' ? metadata.name.startsWith(namespace) : metadata.name !== 'kube-root-ca.crt',
        );
    }),
  );
  const objects = lists.flat(),
    names = generatedNames(objects);
  const texts = objects
    .map((object) =>
      names.reduce((text, [from, to]) => text.replaceAll(from, to), JSON.stringify(summary(object), mask)),
    )
    .sort();
  const byName = Map.groupBy(
    texts.map((text) => JSON.parse(text)),
    ({ kind, metadata }) => `${kind}/${metadata.name}`,
  );
  return Object.fromEntries(
    [...byName].flatMap(([name, alike]) => alike.map((object, at) => [at === 0 ? name : `${name}#${at}`, object])),
  );
}

/** Random suffixes become `*`, and a template's hash becomes the number of its revision. */
function generatedNames(objects): [string, string][] {
  const suffixes = objects
    .filter(({ metadata: { name, generateName } }) => generateName && name.length === generateName.length + 5)
    .map(({ metadata: { name, generateName } }) => [name, `${generateName}*`]);
  const hashes = objects.flatMap(({ kind, revision, metadata: { name, annotations } }) => {
    const number = kind === 'ReplicaSet' ? annotations?.['deployment.kubernetes.io/revision'] : revision;
    return number === undefined ? [] : [[name.split('-').at(-1), `r${number}`]];
  });
  return [...suffixes, ...hashes];
}

function summary({ kind, apiVersion: _, data: _data, metadata: { managedFields = [], ...metadata }, ...rest }) {
  // Only objects that a client applied have owners that matter, and status is compared by value.
  const owners = !managedFields.some(({ operation }) => operation === 'Apply')
    ? []
    : managedFields
        .filter(({ subresource }) => subresource !== 'status')
        .map(({ manager, subresource = '', fieldsV1 }) => [`${manager}/${subresource}`, fieldsV1]);
  return { kind, metadata, ...rest, owners: Object.fromEntries(owners) };
}

function mask(key: string, value) {
  if (dropped.has(key)) return undefined;
  if (key === 'matchFields') return 'NODE';
  if (key.startsWith('k:{"uid"')) return undefined;
  if (key === 'conditions' && Array.isArray(value)) {
    return Object.fromEntries(value.map(({ type, status, reason = '' }) => [type, `${status} ${reason}`.trim()]));
  }
  if (key === 'endpoints' || key === 'addresses')
    return value?.toSorted((a, b) => (a.targetRef?.name < b.targetRef?.name ? -1 : 1));
  if (typeof value !== 'string') return value;
  return value
    .replace(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/, 'TIME')
    .replace(/[0-9a-f]{8}-[0-9a-f-]{27}/g, 'UID')
    .replace(/^\d+\.\d+\.\d+\.\d+$/, 'IP')
    .replace(/kube-api-access-\w+/, 'kube-api-access');
}
