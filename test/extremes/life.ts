// Takes cases of one subject through their life in one cluster, each in a namespace of its own. Throws on a fault.

import { collectionOf, member, pathOf, startCluster, worker } from './cluster.ts';
import { ask, backUp, podsOf, readEverything, readPods } from './reading.ts';

const restMs = 5_000;
/** Per case. A Job that fails, or a pod that crashes, causes a few. */
const writesAtRestMax = 20;

export function live(cases) {
  const cluster = startCluster();
  const { subject } = cases[0];
  if (subject.bystanders !== undefined) return changeInTurn(cluster, cases);
  const all = cases.map((one, at) => instanceOf(one, `case-${at}`));
  const read = (ms) => {
    cluster.pass(ms);
    readEverything(cluster, all[0].objects);
  };
  const writeStatuses = () => ask(cluster, all.flatMap(statusWrite));

  create(cluster, all);
  cluster.pass(2_000);
  // The status is read at once too, because its owner soon overwrites it.
  if (writeStatuses().length > 0) read(0);
  read(subject.runMs ?? 3_000);
  readPods(cluster);
  rest(cluster, cases.length);

  writeStatuses();
  ask(
    cluster,
    all.flatMap(({ objects, id }) => subject.use?.(objects, id) ?? []),
  );
  ask(
    cluster,
    all.map(({ path }) => ({ method: 'PATCH', path, body: subject.update })),
  );
  read(3_000);
  backUp(cluster);

  writeStatuses();
  cluster.world.crash(member);
  cluster.world.crash(worker, true);
  cluster.world.start(member);
  read(subject.outageMs ?? 5_000);
  cluster.world.start(worker);
  cluster.pass(3_000);

  writeStatuses();
  ask(cluster, podsOf(cluster).map(evictionOf));
  cluster.pass(2_000);
  writeStatuses();
  ask(
    cluster,
    all.map(({ path }) => ({ method: 'DELETE', path })),
  );
  cluster.pass(1_000);
  ask(
    cluster,
    all.map(({ id }) => ({ method: 'DELETE', path: `/api/v1/namespaces/${id}` })),
  );
  read(3_000);
}

/** For an object that the cluster has only once: each case changes it, and is undone before the next. */
function changeInTurn(cluster, cases) {
  const objects = cases[0].subject.bystanders('bystanders');
  create(cluster, [{ id: 'bystanders', objects }]);
  cluster.pass(2_000);
  for (const one of cases) {
    const [object] = one.objects('bystanders');
    const path = pathOf(object, object.metadata.namespace);
    const before = JSON.parse(ask(cluster, [{ path }])[0].body);
    ask(cluster, [writeOf(one, 'bystanders')]);
    ask(cluster, podsOf(cluster).slice(0, 1).map(evictionOf));
    cluster.pass(2_000);
    readEverything(cluster, [object]);
    const body = { ...before, metadata: { ...before.metadata, resourceVersion: undefined } };
    ask(cluster, [{ method: 'PUT', path: one.isStatus ? `${path}/status` : path, body }]);
  }
  rest(cluster, 1);
}

/** Leaves the ladders' first values that validation accepts. */
export function accepted(ladders) {
  const cluster = startCluster();
  const ids = new Map();
  function idOf(one) {
    if (one.subject.bystanders !== undefined) return 'default';
    if (!ids.has(one.plain)) {
      const id = `plain-${ids.size}`;
      const [object, ...others] = one.plain(id);
      const [refused] = create(cluster, [{ id, objects: [object, ...others] }]).filter(({ status }) => status >= 400);
      if (refused !== undefined) throw new Error(`a plain ${object.kind} is refused: ${refused.body}`);
      ids.set(one.plain, id);
    }
    return ids.get(one.plain);
  }
  function isAccepted(one) {
    const request = writeOf(one, idOf(one));
    const [{ status }] = ask(cluster, [{ ...request, path: `${request.path}?dryRun=All` }]);
    // The name is taken only once the rest has been found valid.
    return status < 300 || status === 409;
  }
  return ladders.flatMap((ladder) => ladder.find(isAccepted) ?? []);
}

function instanceOf(one, id) {
  const objects = one.isStatus ? one.plain(id) : one.objects(id);
  return { one, id, objects, path: pathOf(objects[0], id) };
}

function writeOf(one, id) {
  const [object = {}] = one.objects(id);
  const [plain] = one.plain(id);
  const path = pathOf(plain, plain.metadata.namespace ?? id);
  if (one.isStatus) return { method: 'PATCH', path: `${path}/status`, body: { status: object.status ?? null } };
  if (one.subject.bystanders !== undefined) return { method: 'PATCH', path, body: object };
  return { method: 'POST', path: collectionOf(plain, id), body: object };
}

const statusWrite = ({ one, id }) => (one.isStatus ? [writeOf(one, id)] : []);

/** Pods and workloads come last, because admission looks for the other objects. */
function create(cluster, all) {
  const post = (object, id) => ({
    method: 'POST',
    path: collectionOf(object, object.metadata?.namespace ?? id),
    body: object,
  });
  ask(
    cluster,
    all.map(({ id }) => post({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: id } })),
  );
  const answers = [];
  for (const isLate of [false, true]) {
    cluster.pass(300);
    const requests = all.flatMap(({ id, objects }) =>
      objects.filter((object) => isLate === runsPods(object)).map((object) => post(object, id)),
    );
    answers.push(...ask(cluster, requests));
  }
  return answers;
}

const runsPods = ({ kind, spec }) => kind === 'Pod' || spec?.template !== undefined;

function rest(cluster, count) {
  const { revision } = cluster.state();
  cluster.pass(restMs);
  const writes = cluster.state().revision - revision;
  if (writes > writesAtRestMax * count) throw new Error(`the cluster doesn't come to rest: ${writes} writes`);
}

function evictionOf(pod) {
  const { name, namespace } = pod.metadata;
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
  return { method: 'POST', path: `${pathOf(pod, namespace)}/eviction`, body };
}
