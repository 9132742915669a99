// A user that reads and writes a ConfigMap which others read and write too, and remembers what it was told:
// the evidence for linearizability. Every write carries a mark of its own.

import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Begun, ClientsOracle } from '../../world/check/api/clients.ts';
import type { Operation } from '../../world/check/api/linearizability.ts';
import { isFinal } from './client.ts';
import type { Call, Result, UserClient, UserOptions } from './client.ts';

export interface RegistrarOptions extends UserOptions {
  /** Names of the ConfigMaps that it shares with others. */
  readonly registers: readonly string[];
  readonly oracle: ClientsOracle;
}

const path = '/api/v1/namespaces/default/configmaps';
const thinkMsMin = 20, thinkMsMax = 2_500, lookMsMax = 1_000;

export function startRegistrar(client: UserClient, options: RegistrarOptions): void {
  const { registers, untilMs, nowMs, oracle } = options;
  const { random, name: who } = client;
  let writes = 0;

  function next(): void {
    if (nowMs() >= untilMs) return;
    client.later(random.between(thinkMsMin, thinkMsMax), act);
  }

  function act(): void {
    const register = registers[random.below(registers.length)] ?? 'register';
    const what = random.below(10);
    if (what < 5) read(register, next);
    else if (what < 7) write(register, null);
    else if (what < 8) patch(register);
    else if (random.chance(1, 8)) remove(register, null);
    else {
      read(register, (seen) => {
        if (seen === null) next();
        else if (random.chance(1, 8)) {
          client.later(random.between(0, lookMsMax), () => remove(register, seen));
        } else write(register, seen);
      });
    }
  }

  function read(register: string, done: (seen: KubeObject | null) => void): void {
    const begun = oracle.begin(keyOf(register));
    client.call({ method: 'GET', path: `${path}/${register}` }, (result) => {
      // A peer without a quorum says how old its answer is: that is no linearizable read.
      if (result === null || result.warning !== null) return done(null);
      const found = result.status === 200 ? result.object : null;
      if (found !== null || result.status === 404) {
        oracle.read(begun, found, said(result));
        oracle.ended(begun, { op: 'read', value: markerOf(found) }, said(result));
      }
      if (result.status === 404) return create(register);
      done(result.status === 200 ? result.object : null);
    });
  }

  function create(register: string): void {
    const marker = mark();
    change(register, marker, null, { op: 'create', value: marker, answer: 'unknown' },
      { method: 'POST', path, body: objectOf(register, marker) });
  }

  /** With `seen`: only if nobody was faster. */
  function write(register: string, seen: KubeObject | null): void {
    const marker = mark();
    const body = seen === null ? objectOf(register, marker) : { ...seen, data: { marker } };
    const from = markerOf(seen);
    change(register, marker, seen, from === null ? { op: 'write', value: marker, answer: 'unknown' }
      : { op: 'swap', from, value: marker, answer: 'unknown' },
    { method: 'PUT', path: `${path}/${register}`, body });
  }

  function patch(register: string): void {
    const marker = mark();
    change(register, marker, null, { op: 'write', value: marker, answer: 'unknown' }, {
      method: 'PATCH', path: `${path}/${register}`, patch: 'merge', body: { data: { marker } },
    });
  }

  /** With `seen`: only if it is still that. */
  function remove(register: string, seen: KubeObject | null): void {
    const begun = oracle.begin(keyOf(register)), operation = { op: 'delete', answer: 'unknown' } as const;
    const resourceVersion = seen?.metadata.resourceVersion;
    const preconditions = { resourceVersion };
    const body = seen === null ? {} : { body: { kind: 'DeleteOptions', apiVersion: 'v1', preconditions } };
    client.call({ method: 'DELETE', path: `${path}/${register}`, ...body, ...haste() }, (result) => {
      conclude(begun, operation, result);
      if (result?.status === 200 && resourceVersion !== undefined) {
        oracle.removed(begun, resourceVersion, said(result));
      }
      next();
    });
  }

  /** What the answer says of the operation; nothing of one that was refused and certainly had no effect. */
  function conclude(begun: Begun, operation: Operation, result: Result | null): void {
    const told = answerOf(operation, result);
    if (told === null) return;
    if ('answer' in told && told.answer === 'conflict') client.mark('swap-conflict');
    oracle.ended(begun, told, result === null ? who : said(result));
  }

  /** Some clients do not wait: they die with the request under way. */
  const haste = (): { readonly diesAfterMs?: number } =>
    random.chance(1, 6) ? { diesAfterMs: random.between(1, 400) } : {};

  function change(
    register: string, marker: string, seen: KubeObject | null, operation: Operation, call: Call,
  ): void {
    const key = keyOf(register), begun = oracle.begin(key);
    client.call({ ...call, ...haste() }, (result) => {
      conclude(begun, operation, result);
      if (result === null) return next();
      if (result.status === 200 || result.status === 201) {
        oracle.wrote(begun, result.object, seen?.metadata.resourceVersion ?? null, said(result));
        // Whoever he asks now may just be hearing of it.
        if (random.chance(1, 3)) return read(register, next);
      } else if (isFinal(result)) oracle.refused(key, marker, said(result));
      next();
    });
  }

  const mark = (): string => `${who}-${(writes += 1)};`;
  const said = (result: Result): string => `${who} on ${result.peer}`;
  next();
}

const keyOf = (register: string) => objectKey(resources.configMaps, 'default', register);

const objectOf = (name: string, marker: string): unknown =>
  ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { marker } });

const markerOf = (object: KubeObject | null): string | null =>
  (object as { readonly data?: { readonly marker?: string } } | null)?.data?.marker ?? null;

/** The operation with what its client knows of its effect; null: it had none, and that tells nothing. */
function answerOf(operation: Operation, result: Result | null): Operation | null {
  if (result === null || operation.op === 'read') return operation;
  const { status } = result;
  if (status === 200 || status === 201) return { ...operation, answer: 'ok' };
  if (!isFinal(result)) return operation;
  switch (operation.op) {
    case 'create': return status === 409 ? { ...operation, answer: 'exists' } : null;
    case 'write': case 'delete': return status === 404 ? { ...operation, answer: 'absent' } : null;
    case 'swap': return status === 409 || status === 404 ? { ...operation, answer: 'conflict' } : null;
  }
}
