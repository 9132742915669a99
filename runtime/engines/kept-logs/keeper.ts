// Keeps the logs of compose services' containers beyond their removal, and serves them (protocol/kept-logs.ts).
//
// It wraps the containers port, so it works for every runtime. A log is copied as soon as its container exits, because
// the host's owner may prune that. A removal waits for the copy, but goes ahead if the copy fails.

import { hash } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { objectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { keptLogLimits } from '../../../cluster/limits/kept-logs.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact, ContainersEvent, ContainersPort, LogOptions } from '../../../cluster/ports.ts';
import { keptPrefix } from '../../../cluster/protocol/kept-logs.ts';
import { namespaceUidOf } from '../../../cluster/state/projects/project-runs.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { messageOf } from '../shared/errors.ts';
import { LogArchive } from './archive.ts';
import type { ArchiveOptions, StoredRun } from './archive.ts';

export interface KeeperOptions extends ArchiveOptions {
  engine(): ContainersPort;
  state(): State;
  deliver(event: ContainersEvent): void;
  warn(line: string): void;
}

export interface LogKeeper {
  /** Takes the engine's events. */
  deliver(event: ContainersEvent): void;
  /** In place of the engine's own. */
  readonly port: Pick<ContainersPort, 'call' | 'openLog' | 'logCredit' | 'closeLog'>;
  close(): void;
}

interface Reader {
  credit: number;
  wake(): void;
}

const runIdOf = (container: string): string => hash('sha256', container).slice(0, 32);

export async function openLogKeeper(options: KeeperOptions): Promise<LogKeeper> {
  const { engine, state, deliver, warn } = options,
    archive = new LogArchive(options),
    { runs } = archive;
  await archive.load();
  /** By run. An entry stays as long as its container, so that a log that was dropped isn't copied again. */
  const copies = new Map<string, Promise<void>>();
  const incoming = new Map<string, PassThrough>(),
    readers = new Map<string, Reader>();
  /** By op: the runs that were known when a list was asked for. */
  const listings = new Map<string, readonly string[]>();
  const complain = (error: unknown): void => warn(`can't keep a container's log: ${messageOf(error)}`);
  const trim = (): Promise<void> => archive.trim().catch(() => undefined);
  let timer: NodeJS.Timeout | undefined;

  function observe(fact: ContainerFact): void {
    const id = runIdOf(fact.id),
      known = runs.get(id);
    // The host's owner has started the same container again.
    const isRevived = fact.state === 'running' && fact.startedAtMs > (known?.endedAtMs ?? Infinity);
    if (isRevived) copies.delete(id);
    const run = fact.state !== 'created' && (known === undefined || isRevived) ? describe(id, fact) : null;
    if (run !== null) archive.save(run).catch(complain);
    if (fact.state === 'exited') void copy(id, fact.finishedAtMs || Date.now());
  }

  /** While the pod exists, its namespace is the one of that name. */
  function describe(id: string, fact: ContainerFact): StoredRun | null {
    const { namespace, name, uid } = fact.pod,
      pod = get<Pod>(state(), objectKey(resources.pods, namespace, name));
    if (pod?.metadata.uid !== uid || !pod.spec.containers.some((each) => each.name === fact.name)) return null;
    const namespaceUid = namespaceUidOf(state(), namespace),
      { sandbox, startedAtMs } = fact;
    if (composeServiceOf(pod) === undefined || namespaceUid === undefined) return null;
    return { id, service: fact.name, pod: name, startedAtMs, namespaceUid, container: fact.id, sandbox };
  }

  /** Without `endedAtMs`, the container may still be running. */
  function copy(id: string, endedAtMs?: number): Promise<void> | undefined {
    const run = runs.get(id);
    if (run === undefined || run.endedAtMs !== undefined || copies.has(id)) return copies.get(id);
    const copying = archive
      .keep(run, endedAtMs ?? Date.now(), readEngine(run, endedAtMs !== undefined))
      .then(trim, complain);
    copies.set(id, copying);
    return copying;
  }

  async function copyBeforeRemoval({ id }: StoredRun): Promise<void> {
    await copies.get(id);
    // An earlier attempt may have failed.
    copies.delete(id);
    await copy(id);
  }

  /** Following a container that has exited also brings the lines that were still on their way. */
  async function* readEngine({ container }: StoredRun, follow: boolean): AsyncGenerator<Uint8Array> {
    const stream = `keeper/${crypto.randomUUID()}`,
      chunks = new PassThrough({ objectMode: true });
    incoming.set(stream, chunks);
    try {
      const whole = { follow, timestamps: true, tailLines: null, sinceMs: null };
      engine().openLog(stream, container, whole, 8 * limits.logChunkBytes);
      for await (const chunk of chunks as AsyncIterable<Uint8Array>) {
        yield chunk;
        engine().logCredit(stream, chunk.length);
      }
    } finally {
      incoming.delete(stream);
      engine().closeLog(stream);
    }
  }

  function forgetMissing(known: readonly string[], listed: readonly ContainerFact[]): void {
    const present = new Set(listed.map(({ id }) => runIdOf(id)));
    for (const id of known.filter((each) => !present.has(each))) {
      void Promise.resolve(copies.get(id))
        .then(() => (runs.get(id)?.endedAtMs === undefined ? archive.drop(id) : undefined))
        .catch(complain);
      copies.delete(id);
    }
  }

  const uncopied = (): StoredRun[] => [...runs.values()].filter(({ endedAtMs }) => endedAtMs === undefined);

  function openKept(stream: string, name: string, wanted: LogOptions, credit: number): void {
    const [, namespaceUid, id] = name.split('/'),
      own = [...runs.values()].filter((run) => run.namespaceUid === namespaceUid),
      run = own.find((each) => each.id === id);
    if (run !== undefined && run.endedAtMs === undefined)
      return engine().openLog(stream, run.container, wanted, credit);
    async function* content(): AsyncGenerator<Buffer> {
      if (run !== undefined) return yield* archive.read(run, wanted);
      if (id !== '') throw new Error(`run ${id} not found`);
      const recent = own.filter(({ endedAtMs = Infinity }) => endedAtMs >= (wanted.sinceMs ?? 0));
      yield Buffer.from(JSON.stringify(recent, ['id', 'service', 'pod', 'startedAtMs', 'endedAtMs', 'lines', 'bytes']));
    }
    void send(stream, content(), { credit, wake() {} })
      .then(() => null, messageOf)
      .then((error) => readers.delete(stream) && deliver({ type: 'log-end', stream, error }));
  }

  async function send(stream: string, content: AsyncIterable<Buffer>, reader: Reader): Promise<void> {
    readers.set(stream, reader);
    for await (let rest of content) {
      while (rest.length > 0) {
        if (!readers.has(stream)) return;
        const data = rest.subarray(0, Math.min(reader.credit, limits.logChunkBytes));
        rest = rest.subarray(data.length);
        reader.credit -= data.length;
        if (data.length > 0) deliver({ type: 'log-chunk', stream, data });
        else await new Promise<void>((resolve) => (reader.wake = resolve));
      }
    }
  }

  return {
    deliver(event) {
      if ('stream' in event && incoming.has(event.stream)) {
        const chunks = incoming.get(event.stream);
        if (event.type === 'log-chunk') return void chunks?.write(event.data);
        return void (event.error === null ? chunks?.end() : chunks?.destroy(new Error(event.error)));
      }
      // The first list comes once the peer has a state to look the pods up in.
      if (event.type === 'runtime-done' && event.list !== undefined) {
        timer ??= setInterval(trim, keptLogLimits.checkMs).unref();
        event.list.containers.forEach(observe);
        forgetMissing(listings.get(event.op) ?? [], event.list.containers);
      }
      if (timer !== undefined && 'container' in event && event.container !== undefined) observe(event.container);
      if ('op' in event) listings.delete(event.op);
      deliver(event);
    },
    port: {
      call(op, call) {
        if (call.call === 'list') listings.set(op, [...uncopied().map(({ id }) => id), ...copies.keys()]);
        const removed = call.call === 'remove-container' || call.call === 'remove-sandbox' ? call.id : null;
        const leaving =
          removed === null ? [] : uncopied().filter((run) => [run.container, run.sandbox].includes(removed));
        // Images are listed in order to free the disk, and logs go before them.
        const first = call.call === 'list-images' && !call.all ? [trim()] : leaving.map(copyBeforeRemoval);
        if (first.length === 0) return engine().call(op, call);
        const patience = sleep(keptLogLimits.copyMsMax, undefined, { ref: false });
        void Promise.race([Promise.all(first), patience]).then(() => engine().call(op, call));
      },
      openLog: (stream, name, ...rest) =>
        name.startsWith(keptPrefix) ? openKept(stream, name, ...rest) : engine().openLog(stream, name, ...rest),
      logCredit(stream, bytes) {
        const reader = readers.get(stream);
        if (reader === undefined) return engine().logCredit(stream, bytes);
        reader.credit += bytes;
        reader.wake();
      },
      closeLog(stream) {
        readers.get(stream)?.wake();
        if (!readers.delete(stream)) engine().closeLog(stream);
      },
    },
    close() {
      clearInterval(timer);
      for (const chunks of incoming.values()) chunks.destroy(new Error('the peer is stopping'));
    },
  };
}
