// A user that lists and watches one resource, as an informer does: list, watch from there, start again where
// it broke off, list anew when the past is forgotten. Everything it is shown goes to the oracle.
// Some lists come page by page: together they must be one list at one revision.

import { objectKey, resourceName } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Cursor, Scope, WatchEvent, WatchOracle } from '../../world/check/api/watches.ts';
import type { UserClient } from './client.ts';

export interface WatcherOptions {
  /** `/api/v1/pods` … */
  readonly path: string;
  /** … whose keys begin with `core/pods/`, and which of them. */
  readonly scope: Scope;
  /** The selector as the API has it: `fieldSelector=status.phase%3DRunning`; empty: none. */
  readonly selector: string;
  readonly oracle: WatchOracle;
}

interface List {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly KubeObject[];
}
interface Gone { readonly kind?: string; readonly code?: number }

const lifeMsMin = 200, lifeMsMax = 20_000;
const retryMsMin = 50, retryMsMax = 2_000;
/** Some stay away for so long that peers have forgotten what came meanwhile. */
const awayMsMin = 5_000, awayMsMax = 30_000;
/** Objects of a page, and how long somebody reads one before asking for the next. */
const pageMax = 3, readMsMax = 100;

export function startWatcher(client: UserClient, options: WatcherOptions): void {
  const { path, scope, selector, oracle } = options;
  const { random, name: who } = client;
  const [group, plural] = scope.prefix.split('/');
  const resource = resourceName(`${group}/${plural}`);
  const again = (work: () => void): void => client.later(random.chance(1, 8)
    ? random.between(awayMsMin, awayMsMax) : random.between(retryMsMin, retryMsMax), work);
  const asked = (...parts: readonly string[]): string =>
    [selector, ...parts].filter((part) => part !== '').join('&');

  function list(): void {
    const pages = `limit=${random.between(1, pageMax)}`;
    const how = ['resourceVersion=0', '', pages, pages][random.below(4)] ?? '';
    page(how, '', []);
  }

  function page(how: string, token: string, before: readonly KubeObject[]): void {
    const rest = token === '' ? '' : `continue=${encodeURIComponent(token)}`;
    client.call({ method: 'GET', path, query: asked(how, rest) }, (result) => {
      if (result === null || result.status !== 200) return again(list);
      const { metadata, items: some } = result.object as unknown as List, items = [...before, ...some];
      const { continue: next = '' } = metadata;
      if (next !== '') return client.later(random.between(0, readMsMax), () => page(how, next, items));
      const revision = Number(metadata.resourceVersion);
      const shown = new Map(items.map((item): [ObjectKey, string] => [
        objectKey(resource, item.metadata.namespace ?? '', item.metadata.name), item.metadata.resourceVersion,
      ]));
      oracle.listed(scope, revision, shown, who);
      watch({ revision, seen: Infinity });
    });
  }

  function watch(from: Cursor): void {
    let cursor = from, forgotten = false, over = false;
    if (from.seen !== Infinity) client.mark('watch-resumed');
    oracle.resumed(scope, cursor, who);
    const query = asked('watch=1&allowWatchBookmarks=true', `resourceVersion=${from.revision}`);
    const open = client.watch(path, query, {
      line(text) {
        const { type, object } = JSON.parse(text) as { type: string; object: KubeObject };
        if (type === 'ERROR') forgotten = (object as unknown as Gone).code === 410;
        else cursor = oracle.watched(scope, cursor, { type: type as WatchEvent['type'], object }, who);
      },
      ended: () => goOn(forgotten),
    }, (status) => {
      forgotten = status === 410;
      goOn(forgotten);
    });
    // An informer dies now and then; the next one goes on where it was, or knows nothing of it.
    if (random.chance(1, 4)) {
      client.later(random.between(lifeMsMin, lifeMsMax), () => {
        if (over) return;
        open.close();
        goOn(random.chance(1, 2));
      });
    }

    function goOn(anew: boolean): void {
      if (over) return;
      over = true;
      if (forgotten) client.mark('watch-expired');
      again(() => { if (anew) list(); else watch(cursor); });
    }
  }

  again(list);
}
