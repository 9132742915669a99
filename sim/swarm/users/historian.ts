// Somebody who wants to know all: asks peers for the oldest revision that they still remember, and watches
// from there whatever changed next. It brings out what is forgotten by one more than is said, as where a peer
// began from a snapshot. Everything it is shown goes to the oracle of watches.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import { splitKey } from '../../../cluster/ids.ts';
import type { Change } from '../../../cluster/state/types.ts';
import type { History } from '../../world/check/facts/history.ts';
import type { Cursor, Scope, WatchEvent, WatchOracle } from '../../world/check/api/watches.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface HistorianOptions extends UserOptions {
  /** By which it knows what to ask for. */
  readonly history: History;
  readonly oracle: WatchOracle;
}

const thinkMsMin = 4_000, thinkMsMax = 20_000, askMs = 1_000, readMs = 2_000;

export function startHistorian(client: UserClient, options: HistorianOptions): void {
  const { history, oracle, untilMs, nowMs } = options, { random, name: who } = client;

  const next = (): void => client.later(random.between(thinkMsMin, thinkMsMax), ask);

  /** From the very beginning: who has forgotten that says what is the oldest that will do. */
  function ask(): void {
    if (nowMs() >= untilMs) return;
    const query = 'watch=1&resourceVersion=1';
    let oldest = NaN;
    const open = client.watch('/api/v1/namespaces', query, {
      line(text) { oldest = Number(/too old resource version: \d+ \((\d+)\)/.exec(text)?.[1]); },
      ended() { /* The last line says all that is needed. */ },
    }, () => undefined);
    client.later(askMs, () => {
      open.close();
      const first = history.changes().find(({ revision }) => revision > oldest);
      if (first === undefined) next();
      else read(first, oldest);
    });
  }

  /** Whichever peer it hangs on now: it shows all that came after, or says that it can't. */
  function read({ key, object }: Change, oldest: number): void {
    const { resource } = splitKey(key), { apiVersion = 'v1' } = object;
    const scope: Scope = { prefix: `${resource}/`, selects: null };
    const root = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
    let cursor: Cursor = { revision: oldest, seen: Infinity };
    const path = `${root}/${resource.split('/')[1]}`, query = `watch=1&resourceVersion=${oldest}`;
    const open = client.watch(path, query, {
      line(text) {
        const { type, object: shown } = JSON.parse(text) as { readonly type: string; object: KubeObject };
        if (type === 'ERROR') return;
        cursor = oracle.watched(scope, cursor, { type: type as WatchEvent['type'], object: shown }, who);
      },
      ended() { /* It has read enough. */ },
    }, () => undefined);
    client.later(readMs, () => {
      open.close();
      next();
    });
  }

  next();
}
