// Reads a cluster as its users and their tools do, and throws if an answer is an internal error or nonsense.

import { conform } from '../../cluster/api/decoding/decode.ts';
import { resourceByKind } from '../../cluster/api/routing/builtin.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { everything, list } from '../../cluster/state/query.ts';
import { decodeState } from '../../cluster/state/snapshot.ts';
import { obstacles } from '../../runtime/admin/backup/obstacles.ts';
import { restoredState } from '../../runtime/admin/backup/restored-state.ts';
import { collectionOf, pathOf } from './cluster.ts';

/** What JavaScript prints for a value that was never meant to be printed. */
const nonsense = /\bNaN\b|\bInfinity|(?<!true or )\bundefined\b|\[object Object\]|\[native code\]|Invalid Date/;
const formats = ['application/json;as=Table;v=v1;g=meta.k8s.io', 'application/vnd.kubernetes.protobuf'];
const kubeletPages = ['metrics', 'metrics/cadvisor', 'metrics/probes', 'metrics/resource', 'stats/summary'];
const checked = new WeakSet();

export function readEverything(cluster, objects) {
  const kinds = new Set([...objects.map((object) => collectionOf(object)), '/api/v1/pods']);
  const paths = [
    ...['status', 'volumes', 'certificates'].map((page) => `/shoal/v1/${page}`),
    ...['overview', 'events', 'usage', 'controllers'].map((page) => `/shoal/v1/dashboard/${page}`),
    ...['peer-1', 'peer-2'].flatMap((node) => kubeletPages.map((page) => `/api/v1/nodes/${node}/proxy/${page}`)),
    ...['pods', 'nodes'].map((kind) => `/apis/metrics.k8s.io/v1beta1/${kind}`),
    '/metrics',
    '/apis',
  ];
  ask(cluster, [
    ...paths.map((path) => ({ path })),
    ...[...kinds].flatMap((path) => formats.map((accept) => ({ path, accept }))),
  ]);
  checkStored(cluster.state());
}

export function readPods(cluster) {
  const paths = podsOf(cluster).flatMap((pod) => {
    const { namespace, name } = pod.metadata;
    return [`${pathOf(pod, namespace)}/log`, `/shoal/v1/dashboard/pod-actors?namespace=${namespace}&name=${name}`];
  });
  ask(
    cluster,
    paths.map((path) => ({ path })),
  );
}

export const podsOf = (cluster) => list(cluster.state(), resources.pods);

export function backUp(cluster) {
  const [{ status, body }] = cluster.send([{ path: '/shoal/v1/backup' }]);
  if (status !== 200) throw new Error(`the backup is refused: ${body}`);
  const saved = decodeState(typeof body === 'string' ? new TextEncoder().encode(body) : body);
  if ('refusal' in saved) throw new Error(`the backup can't be read: ${saved.refusal}`);
  obstacles(saved);
  restoredState(saved, []);
}

/** A refusal is a fair answer to any of these requests. */
export function ask(cluster, requests) {
  const answers = cluster.send(requests);
  answers.forEach(({ status, body }, at) => {
    const what = `${requests[at].method ?? 'GET'} ${requests[at].path.slice(0, 100)}`;
    if (status === 500 && !/webhook|budget/i.test(body)) throw new Error(`${what} fails: ${body.slice(0, 300)}`);
    if (typeof body === 'string') checkText(body, what);
  });
  return answers;
}

function checkText(text, what) {
  const found = nonsense.exec(text);
  if (found !== null) throw new Error(`${what} has ${text.slice(Math.max(0, found.index - 100), found.index + 60)}`);
}

/** One object that a typed client can't decode breaks every list of its kind. */
function checkStored(state) {
  if ('polluted' in {}) throw new Error('Object.prototype has been changed');
  for (const { key, object } of everything(state)) {
    if (checked.has(object)) continue;
    const text = JSON.stringify(object, (_, value) =>
      Number.isFinite(value) || typeof value !== 'number' ? value : `${value}`,
    );
    checkText(text, key.slice(0, 100));
    const schema = resourceByKind(object.apiVersion, object.kind)?.schema;
    const decoded = schema && conform({ value: JSON.parse(text), duplicates: [] }, schema, object.kind, 'v1');
    if (decoded?.problem) throw new Error(`${key.slice(0, 100)} can't be decoded: ${decoded.problem.message}`);
    checked.add(object);
  }
}
