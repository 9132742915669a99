// Detects two processes that use one member's identity, as after copying a data directory or cloning a VM.
//
// When a member has several connections, each is asked which process is behind it. If two different processes
// answer, the one that started later is refused, and both are told. The connection of a process that died doesn't
// answer, so a restart is never mistaken for a copy.

import { randomUUID } from 'node:crypto';
import type { PeerId } from '../../../cluster/ids.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import type { DuplicateMember } from '../../../cluster/ports.ts';
import { exchange, read, write } from './json-exchange.ts';
import { idOf } from './members.ts';
import type { Connection, RemotePeer, Stream } from './types.ts';

/** One JSON frame each way: `{}` or a `Verdict`, answered with an `Instance`. */
export const instanceProtocol = '/shoal/instance/1';

interface Instance {
  readonly run: string;
  readonly uptimeMs: number;
  readonly address: string;
}
interface Verdict {
  readonly kept: Instance;
  readonly refused: Instance;
}

export interface InstancesOptions {
  readonly self: PeerId;
  address(): string;
  connectionsOf(peer: RemotePeer): readonly Connection[];
  /** This process is a copy of the one at that address. */
  refused(original: string): void;
}

export interface Instances {
  /** Closes the member's connections that lead to a copy. Never rejects. */
  check(peer: RemotePeer): Promise<void>;
  answer(stream: Stream): Promise<void>;
  duplicates(): DuplicateMember[];
}

export function createInstances(options: InstancesOptions): Instances {
  const run = randomUUID();
  const startedMs = performance.now();
  const runs = new WeakMap<Connection, string>();
  const found = new Map<PeerId, { readonly duplicate: DuplicateMember; readonly untilMs: number }>();

  function record(id: PeerId, { kept, refused }: Verdict): void {
    const duplicate = { id, kept: kept.address, refused: refused.address };
    found.set(id, { duplicate, untilMs: performance.now() + connectionLimits.duplicateShownMs });
  }

  async function identify(connection: Connection): Promise<{ connection: Connection; instance: Instance }[]> {
    const instance = await ask(connection, {});
    if (!isInstance(instance)) return [];
    runs.set(connection, instance.run);
    return [{ connection, instance }];
  }

  return {
    async check(peer) {
      const connections = options.connectionsOf(peer);
      if (new Set(connections.map((connection) => runs.get(connection) ?? connection)).size < 2) return;
      const answers = (await Promise.all(connections.map(identify))).flat();
      const [oldest] = answers.toSorted((a, b) => b.instance.uptimeMs - a.instance.uptimeMs);
      if (oldest === undefined) return;
      for (const copy of answers.filter(({ instance }) => instance.run !== oldest.instance.run)) {
        const verdict = { kept: oldest.instance, refused: copy.instance };
        record(idOf(peer), verdict);
        await Promise.all([ask(oldest.connection, verdict), ask(copy.connection, verdict)]);
        copy.connection.abort(new Error('another process already has this identity'));
      }
    },
    async answer(stream) {
      const signal = AbortSignal.timeout(connectionLimits.instanceReplyMs);
      const request = await read(stream, signal);
      write(stream, { run, uptimeMs: performance.now() - startedMs, address: options.address() });
      if (isVerdict(request)) {
        record(options.self, request);
        if (request.refused.run === run) options.refused(request.kept.address);
      }
      await stream.close({ signal });
    },
    duplicates() {
      for (const [id, { untilMs }] of found) if (untilMs < performance.now()) found.delete(id);
      return [...found.values()].map(({ duplicate }) => duplicate);
    },
  };
}

const ask = (connection: Connection, request: object): Promise<unknown> =>
  exchange(connection, instanceProtocol, request, connectionLimits.instanceReplyMs);

function isInstance(value: unknown): value is Instance {
  const { run, uptimeMs, address } = (value ?? {}) as Partial<Instance>;
  return typeof run === 'string' && typeof uptimeMs === 'number' && typeof address === 'string';
}

function isVerdict(value: unknown): value is Verdict {
  const { kept, refused } = (value ?? {}) as Partial<Verdict>;
  return isInstance(kept) && isInstance(refused);
}
