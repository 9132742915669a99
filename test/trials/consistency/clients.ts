// The clients of the consistency trial. They share one process, and so one clock. Each fact is printed as a line of JSON.

import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Operation } from '../../../sim/world/check/api/linearizability.ts';
import { readCredentials } from '../../e2e/client.ts';
import { isUnknown } from './history.ts';
import type { Fact, List, Version, WatchEvent } from './history.ts';

interface Peer {
  readonly name: string;
  readonly server: string;
  readonly agent: Agent;
}

interface ConfigMap {
  readonly metadata: { readonly name: string; readonly resourceVersion: string; readonly continue?: string };
  readonly data?: { readonly value: string };
}

interface Answer {
  /** 0 if none came. */
  readonly status: number;
  readonly isStale?: boolean;
  readonly body: ConfigMap & { readonly items: readonly ConfigMap[] };
}

interface Key {
  readonly name: string;
  cost: number;
  last?: Version;
}

export const namespace = 'consistency';

const path = `/api/v1/namespaces/${namespace}/configmaps`,
  selected = `${path}?labelSelector=trial`;
const restMs = 200,
  timeoutMs = 10_000;
/** A key is replaced at this cost, which keeps the search for an order short. A write without an answer doubles that search. */
const keyCostMax = 60,
  unknownCost = 20;

const record = (fact: Fact): void => console.log(JSON.stringify(fact));
const pick = <T>(items: readonly T[]): T => items[randomInt(items.length)]!;
const versionOf = ({ metadata, data }: ConfigMap): Version => ({
  key: metadata.name,
  revision: Number(metadata.resourceVersion),
  value: data?.value ?? null,
});

let serial = 0,
  isEnding = false;
const newKey = (): Key => ({ name: `key-${++serial}`, cost: 0 });
const keys = [newKey(), newKey(), newKey()],
  retired: Key[] = [];

/** Runs until its input ends. Its argument maps the peers' names to their kubeconfigs. */
export async function consistencyClients(): Promise<void> {
  const peers = Object.entries<string>(JSON.parse(process.argv.at(-1) ?? '')).map(([name, kubeconfig]): Peer => {
    const { server, ...tls } = readCredentials(kubeconfig);
    return { name, server, agent: new Agent({ ...tls, keepAlive: true }) };
  });
  process.stdin.resume().on('end', () => (isEnding = true));
  for (const n of peers.keys()) void watcher(`watcher-${n + 1}`, peers);
  // Each client keeps to one peer, so that a peer that hangs doesn't hold them all.
  await Promise.all([...peers, ...peers].map(client));
  process.stdout.write(`${JSON.stringify({ type: 'end' })}\n`, () => process.exit());
}

async function client(peer: Peer): Promise<void> {
  for (; ; await sleep(randomInt(2 * restMs))) {
    if (isEnding) return;
    const slot = randomInt(keys.length);
    if (keys[slot]!.cost >= keyCostMax) retired.push(...keys.splice(slot, 1, newKey()));
    const old = retired.shift();
    // Keys are replaced during every outage, and only a read after it shows whether their last writes were lost.
    if (old !== undefined) {
      if (await read(peer, old)) await write(peer, old, 'delete');
      else retired.push(old);
    }
    const action = pick([
      'list',
      'read',
      'read',
      'read',
      'create',
      'create',
      'write',
      'swap',
      'swap',
      'delete',
    ] as const);
    if (action === 'list') await list(peer);
    else if (action === 'read') await read(peer, keys[slot]!);
    else await write(peer, keys[slot]!, action);
  }
}

/** Returns whether it got a current answer. */
async function read(peer: Peer, key: Key): Promise<boolean> {
  const calledMs = performance.now();
  const { status, isStale, body } = await send(peer, 'GET', `${path}/${key.name}`);
  if (isStale || (status !== 200 && status !== 404)) return false;
  const version = status === 200 ? versionOf(body) : undefined;
  answered(peer, key, calledMs, { op: 'read', value: version?.value ?? null }, version);
  return true;
}

/** By status code. Any other leaves it unknown whether the write took effect. */
const answers: Readonly<Record<string, Readonly<Record<number, string>>>> = {
  create: { 201: 'ok', 409: 'exists' },
  write: { 200: 'ok', 404: 'absent' },
  swap: { 200: 'ok', 404: 'conflict', 409: 'conflict' },
  delete: { 200: 'ok', 404: 'absent' },
};

async function write(peer: Peer, key: Key, op: 'create' | 'write' | 'swap' | 'delete'): Promise<void> {
  const from = op === 'swap' ? key.last : undefined;
  if (op === 'swap' && from === undefined) return;
  const value = `v${++serial}`;
  const object = {
    metadata: { name: key.name, labels: { trial: 'consistency' }, resourceVersion: from?.revision.toString() },
    // A peer compacts its log only once that is as large as the state.
    data: { value, padding: value.repeat(400) },
  };
  const calledMs = performance.now();
  const reply = await (op === 'create'
    ? send(peer, 'POST', path, object)
    : send(peer, op === 'delete' ? 'DELETE' : 'PUT', `${path}/${key.name}`, op === 'delete' ? undefined : object));
  if (reply === unsent) return;
  const answer = answers[op]?.[reply.status] ?? 'unknown';
  const version = answer === 'ok' && op !== 'delete' ? versionOf(reply.body) : undefined;
  answered(peer, key, calledMs, { op, value, from: from?.value, answer } as Operation, version);
}

function answered(peer: Peer, key: Key, calledMs: number, operation: Operation, version: Version | undefined): void {
  key.cost += isUnknown(operation) ? unknownCost : 1;
  if (version !== undefined) key.last = version;
  const call = { peer: peer.name, calledMs, returnedMs: performance.now() };
  record({ type: 'request', ...call, key: key.name, operation, ...(version && { version }) });
}

/** Lists whole, in pages, or from the peer's own state. Returns the revision. */
async function list(peer: Peer, watcher?: string): Promise<number | undefined> {
  const mode = pick(['', '&limit=2', '&resourceVersion=0']),
    calledMs = performance.now();
  let inUse: List['keys'] = mode.includes('resourceVersion') ? null : keys.map(({ name }) => name);
  const items: Version[] = [];
  let revision: number | undefined,
    next = '';
  do {
    const { status, isStale, body } = await send(
      peer,
      'GET',
      `${selected}${mode}&continue=${encodeURIComponent(next)}`,
    );
    if (status !== 200) return undefined;
    if (isStale) inUse = null;
    revision ??= versionOf(body).revision;
    items.push(...body.items.map(versionOf));
    next = body.metadata.continue ?? '';
  } while (next !== '');
  const call = { peer: peer.name, calledMs, returnedMs: performance.now() };
  record({ type: 'list', ...call, revision, items, keys: inUse, ...(watcher && { watcher }) });
  return revision;
}

/** Like an informer, it lists only when its revision has expired. Every few seconds it resumes through any peer. */
async function watcher(name: string, peers: readonly Peer[]): Promise<never> {
  let revision: number | undefined;
  // A long rest lets it fall behind what the peers keep.
  for (; ; await sleep(randomInt(20) === 0 ? randomInt(30_000) : randomInt(2 * restMs))) {
    revision ??= await list(pick(peers), name);
    if (revision === undefined) continue;
    const peer = pick(peers);
    const query = `&watch=1&allowWatchBookmarks=true&timeoutSeconds=${randomInt(1, 8)}&resourceVersion=${revision}`;
    for await (const { type, object } of events(peer, selected + query)) {
      if (type === 'ERROR') {
        if (object.code === 410) revision = undefined;
        break;
      }
      const version = { ...versionOf(object), ...(type === 'DELETED' && { value: null }) };
      record({ type, watcher: name, peer: peer.name, version });
      revision = version.revision;
    }
  }
}

async function* events(
  peer: Peer,
  url: string,
): AsyncGenerator<{ type: WatchEvent['type'] | 'ERROR'; object: ConfigMap & { code?: number } }> {
  try {
    const response = await open(peer, 'GET', url);
    if (response.statusCode !== 200) return void response.resume();
    for await (const line of createInterface(response).on('error', () => {})) yield JSON.parse(line);
  } catch {
    // The connection broke, perhaps within a line.
  }
}

const unsent = { status: 0 } as Answer;

async function send(peer: Peer, method: string, url: string, object?: object): Promise<Answer> {
  try {
    const response = await open(peer, method, url, object);
    const body = (await json(response)) as Answer['body'];
    return { status: response.statusCode ?? 0, isStale: 'warning' in response.headers, body };
  } catch (error) {
    return (error as NodeJS.ErrnoException).syscall === 'connect' ? unsent : ({ status: 0 } as Answer);
  }
}

async function open({ server, agent }: Peer, method: string, url: string, object?: object): Promise<IncomingMessage> {
  const headers = { 'content-type': 'application/json' };
  const outgoing = request(server + url, { method, agent, headers, signal: AbortSignal.timeout(timeoutMs) });
  // Once there is a response, that reports the error too.
  outgoing.on('error', () => {}).end(JSON.stringify(object));
  return (await once(outgoing, 'response'))[0];
}
