// Keeps a cache of one kind current with list and watch, and reports each change. After a broken watch it lists
// again and reports the difference.

import type { KubeObject } from '../cluster/objects/types.ts';
import type { Client, Kind } from './client.ts';
import { messageOf, sleep } from './environment.ts';
import type { Environment } from './environment.ts';
import { retryDelayMs, sdkLimits } from './limits.ts';

export interface Interest {
  readonly kind: Kind;
  readonly namespace: string | undefined;
  onChange(object: KubeObject, deleted: boolean): void;
}

/** Runs until the environment stops delivering. */
export async function runInformer(environment: Environment, client: Client, interest: Interest): Promise<never> {
  const { kind, namespace } = interest;
  const cache = new Map<string, KubeObject>();
  let resourceVersion = '';

  function store(object: KubeObject, deleted: boolean): void {
    const { uid } = object.metadata;
    if (deleted) cache.delete(uid);
    else if (cache.get(uid)?.metadata.resourceVersion === object.metadata.resourceVersion) return;
    else cache.set(uid, object);
    interest.onChange(object, deleted);
  }

  async function relist(): Promise<void> {
    const listed = await client.list(kind, { namespace });
    const present = new Set(listed.items.map(({ metadata }) => metadata.uid));
    for (const [uid, object] of cache) if (!present.has(uid)) store(object, true);
    for (const object of listed.items) store(object, false);
    resourceVersion = listed.resourceVersion;
  }

  function handleLine(line: string): void {
    const { type, object } = JSON.parse(line) as { type: string; object: KubeObject & { message?: string } };
    if (type === 'ERROR') throw new Error(object.message);
    resourceVersion = object.metadata.resourceVersion;
    if (type !== 'BOOKMARK') store(object, type === 'DELETED');
  }

  for (let failures = 0; ; failures += 1) {
    try {
      await relist();
      const path = `${await client.pathOf(kind, namespace)}?watch=true&allowWatchBookmarks=true`;
      for (;;) {
        await watchOnce(environment, `${path}&resourceVersion=${resourceVersion}`, handleLine);
        failures = 0;
      }
    } catch (error) {
      environment.log(`watching ${kind.kind}: ${messageOf(error)}; retrying`);
      await sleep(environment.clock, retryDelayMs(failures));
    }
  }
}

/** Resolves when the watch is due for renewal, and rejects if it breaks first. */
function watchOnce({ transport, clock }: Environment, path: string, onLine: (line: string) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    let partial = '';
    const close = transport.stream(path, receive, () => fail(new Error('the connection ended')));
    const cancelRenewal = clock.after(sdkLimits.watchRenewMs, () => {
      close();
      resolve();
    });

    function receive(text: string): void {
      const lines = (partial + text).split('\n');
      partial = lines.pop() ?? '';
      try {
        for (const line of lines) if (line !== '') onLine(line);
      } catch (error) {
        fail(error);
      }
    }

    function fail(error: unknown): void {
      close();
      cancelRenewal();
      reject(error);
    }
  });
}
