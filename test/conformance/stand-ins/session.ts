// What one stand-in works with: a namespace of its own, requests, watches and waits. It deletes what it has created.

import { resourceTable } from '../../../cluster/api/routing/builtin.ts';
import { expect, fits } from './expect.ts';

export interface Cluster {
  /** A body that is a string is sent as it is. An answer that is not JSON comes as `{ answer }`. */
  send(method: string, path: string, body: unknown, headers: object): Promise<{ code: number; body: object }>;
  /** Resolves once the stream is open, with the function that closes it. */
  stream(path: string, take: (line: string) => void): Promise<() => void>;
  sleep(ms: number): Promise<void>;
  nowMs(): number;
  /** A name that no earlier run has left behind. */
  newName(): string;
  /** Serves a webhook, and returns its `clientConfig`. */
  webhook(answer: (request: object) => object): { url: string; caBundle: string };
  /** BusyBox, under any tag. */
  readonly image: string;
  /** Missing where containers are simulated. */
  exec?(namespace: string, pod: string, container: string, command: readonly string[]): Promise<string>;
}

export type Session = ReturnType<typeof createSession>;

export const patchTypes = {
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
  json: 'application/json-patch+json',
  apply: 'application/apply-patch+yaml',
};

const patienceMs = 180_000;
const conflictsMax = 20;

/** A target is a path, or a built-in resource in the session's namespace: `pods/web/status`, `nodes?limit=1`. */
export function createSession(cluster: Cluster) {
  const namespace = cluster.newName();
  const cleanups: (() => unknown)[] = [];

  /** With an empty namespace, the path covers all of them. */
  function pathOf(target: string, within = namespace): string {
    if (target.startsWith('/')) return target;
    const { group, version, namespaced } = resourceOf(target);
    const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
    return `${root}${namespaced && within !== '' ? `/namespaces/${within}` : ''}/${target}`;
  }

  const send = (method: string, target: string, body?: unknown, headers = {}) =>
    cluster.send(method, pathOf(target), body, headers);

  async function ok(method: string, target: string, body?: unknown, headers = {}) {
    const answer = await send(method, target, body, headers);
    if (answer.code >= 300) throw new Error(`${method} ${target}: ${answer.code} ${answer.body.message}`);
    return answer.body;
  }

  const get = (target: string, headers = {}) => ok('GET', target, undefined, headers);

  async function create(target: string, object: object) {
    const made = await ok('POST', target, object);
    const path = `${pathOf(target).split('?')[0]}/${made.metadata.name}`;
    if (!/\/namespaces\/[^/]+\//.test(path)) cleanups.push(() => send('DELETE', path));
    return made;
  }

  /** Reads the object, edits it and puts it back, again after a conflict. Returns the last answer. */
  async function tryUpdate(target: string, edit: (object: object) => unknown) {
    for (let tries = 1; ; tries++) {
      const object = await get(target);
      edit(object);
      const answer = await send('PUT', target, object);
      if (answer.code !== 409 || tries === conflictsMax) return answer;
    }
  }

  /** Looks less often the longer it has waited. Returns what it saw. */
  async function eventually(what: string, look: () => unknown, expected: unknown = true, withinMs = patienceMs) {
    for (const startMs = cluster.nowMs(); ;) {
      const seen = await look();
      const waitedMs = cluster.nowMs() - startMs;
      if (fits(seen, expected)) return seen;
      if (waitedMs > withinMs) expect(`${what} after ${withinMs / 1_000} s`, seen, expected);
      await cluster.sleep(Math.max(200, waitedMs / 10));
    }
  }

  const becomes = (target: string, expected: unknown, withinMs?: number) =>
    eventually(target, async () => (await send('GET', target)).body, expected, withinMs);

  async function newNamespace(name = cluster.newName()): Promise<string> {
    await create('namespaces', { metadata: { name, labels: { test: name } } });
    await becomes(pathOf('serviceaccounts/default', name), { kind: 'ServiceAccount' });
    return name;
  }

  return {
    cluster,
    namespace,
    /** Labels that only this session uses, and the query that selects them. */
    labels: { test: namespace },
    selector: `labelSelector=test%3D${namespace}`,
    pathOf,
    send,
    ok,
    get,
    create,
    tryUpdate,
    eventually,
    becomes,
    newNamespace,
    list: async (target: string) => (await get(target)).items,
    delete: (target: string, options?: object) => ok('DELETE', target, options),
    disappears: (target: string) => becomes(target, { kind: 'Status', code: 404 }),
    patch: (target: string, patch: unknown, type: keyof typeof patchTypes = 'merge') =>
      ok('PATCH', target, patch, { 'content-type': patchTypes[type] }),
    async update(target: string, edit: (object: object) => unknown) {
      const { code, body } = await tryUpdate(target, edit);
      if (code !== 200) throw new Error(`PUT ${target}: ${code} ${body.message}`);
      return body;
    },
    /** Returns the list that the events are added to. It starts with the next change. */
    async watch(target: string) {
      const { resourceVersion } = (await get(target)).metadata;
      const events = [];
      const path = `${pathOf(target)}${target.includes('?') ? '&' : '?'}watch=true&resourceVersion=${resourceVersion}`;
      cleanups.push(await cluster.stream(path, (line) => events.push(JSON.parse(line))));
      return events;
    },
    sees: (what: string, events: readonly object[], expected: object) =>
      eventually(`a watch event for ${what}`, () => events.some((event) => fits(event, expected))),
    exec: (pod: string, container: string, ...command: string[]) => cluster.exec(namespace, pod, container, command),
    logs: async (pod: string, container = 'main') => (await get(`pods/${pod}/log?container=${container}`)).answer,
    defer: (cleanup: () => unknown) => void cleanups.push(cleanup),
    begin: () => newNamespace(namespace),
    async end() {
      for (const cleanup of cleanups.toReversed()) await cleanup();
    },
  };
}

export function resourceOf(target: string) {
  const [plural] = target.split(/[/?]/);
  const found = resourceTable.find(({ resource }) => resource === plural);
  if (found === undefined) throw new Error(`no built-in resource is named ${plural}`);
  return found;
}
