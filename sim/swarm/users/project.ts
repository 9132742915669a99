// A user's own namespace, and the ways in which users change what is in it.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Random } from '../../../cluster/random.ts';
import { lifetimeLabel } from '../../world/check/audits/scratch.ts';
import { attempting } from './client.ts';
import type { Attempt, Call, UserClient, UserOptions } from './client.ts';

export interface Project {
  readonly attempt: Attempt;
  /** The path of a resource in the namespace: `pods/web`, or `statefulsets` of the group `apps/v1`. */
  path(resource: string, group?: string): string;
  /** Makes a call from `next` every so often, one at a time, until the faults end. */
  repeat(msMin: number, msMax: number, next: () => Call): void;
}

/** A scratch namespace stays this long after the faults, so that the audits see its pods in a healthy cluster. */
const lingerMs = 30_000;

/** Creates the namespace, and then calls `start`. A `kept` one must hold only what settles. */
export function inProject(
  client: UserClient,
  options: UserOptions,
  name: string,
  lifetime: 'kept' | 'scratch',
  start: (project: Project) => void,
  /** A scratch namespace stays until this holds. */
  isDone = (): boolean => options.isRead?.(name) ?? true,
): void {
  const attempt = attempting(client, options),
    own = `/api/v1/namespaces/${name}`;
  function repeat(msMin: number, msMax: number, next: () => Call): void {
    client.later(client.random.between(msMin, msMax), () => attempt(next(), () => repeat(msMin, msMax, next)));
  }
  const path: Project['path'] = (resource, group) =>
    `${group === undefined ? '/api/v1' : `/apis/${group}`}/namespaces/${name}/${resource}`;
  const body = { metadata: { name, labels: { [lifetimeLabel]: lifetime } } };
  attempt(post('/api/v1/namespaces', body), () => start({ attempt, path, repeat }));
  const leave = (): void => (isDone() ? insist(client, remove(own)) : client.later(1_000, leave));
  if (lifetime === 'scratch') client.later(options.untilMs - options.nowMs() + lingerMs, leave);
}

/** Repeats a call until it is answered, also after the faults. */
export function insist(client: UserClient, call: Call): void {
  client.call(call, (result) => {
    if (result === null || result.status === 429 || result.status >= 500) {
      client.later(1_000, () => insist(client, call));
    }
  });
}

/** Patches the version that it has read, so that a patch which arrives late changes nothing. `change` may decline. */
export function update<T extends KubeObject>(
  client: UserClient,
  path: string,
  change: (object: T) => object | null,
  done: (object: T | null) => void,
): void {
  const again = (): void => client.later(1_000, () => update(client, path, change, done));
  client.call({ method: 'GET', path }, (read) => {
    if (read?.status === 404) return done(null);
    if (read?.status !== 200 || read.warning !== null) return again();
    const object = read.object as T,
      changes = change(object);
    if (changes === null) return done(object);
    client.call(
      patch(path, { ...changes, metadata: { resourceVersion: object.metadata.resourceVersion } }),
      (result) => {
        if (result?.status === 200) done(result.object as T);
        else again();
      },
    );
  });
}

export interface Variation {
  readonly path: string;
  /** A patch for the time of the faults, and the one that ends them all. */
  next(): object;
  readonly final: object;
}

/** A creation that was never answered may take effect up to a minute late. */
const lateLooks = 6,
  lookEveryMs = 10_000;

/** Patches an object now and then. After the faults it makes the final patch, and passes the result to `done`. */
export function vary<T extends KubeObject>(
  client: UserClient,
  { untilMs, nowMs }: UserOptions,
  { path, next, final }: Variation,
  done?: (object: T) => void,
): void {
  function finish(looks: number): void {
    update<T>(
      client,
      path,
      () => final,
      (object) => {
        if (object !== null) done?.(object);
        else if (looks > 0) client.later(lookEveryMs, () => finish(looks - 1));
      },
    );
  }
  function step(): void {
    if (nowMs() >= untilMs) return finish(lateLooks);
    const waitMs = Math.min(client.random.between(10_000, 50_000), untilMs - nowMs() + 1);
    client.later(waitMs, () => update(client, path, () => (nowMs() < untilMs ? next() : null), step));
  }
  step();
}

export const post = (path: string, body: object): Call => ({ method: 'POST', path, body });
export const patch = (path: string, body: object): Call => ({ method: 'PATCH', patch: 'merge', path, body });
export const remove = (path: string): Call => ({ method: 'DELETE', path });

/** The fields, in one of `oneIn` draws. */
export const maybe = (random: Random, fields: object, oneIn = 2): object => (random.chance(1, oneIn) ? fields : {});

export const someOf = <T>(random: Random, choices: readonly T[]): readonly T[] =>
  choices.filter(() => random.chance(1, 2));

export const environment = (values: Readonly<Record<string, string | number>>): readonly object[] =>
  Object.entries(values).map(([name, value]) => ({ name, value: String(value) }));
