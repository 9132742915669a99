// Somebody who has an application's pods moved: evicts some of them at the same moment, each through
// whichever peer, as a drain does, or those that are not well, under a budget that is changed now and then.
// It brings out disruptions that are given out twice, or for nothing. What always holds: what it is refused
// it does not ask for again at once.

import type { Pod } from '../../../cluster/objects/types.ts';
import { isReady } from '../../world/check/facts/phases.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface EvictorOptions extends UserOptions {
  /** Of the Deployment; its pods are labelled so. */
  readonly application: string;
}

const pods = '/api/v1/namespaces/default/pods';
const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
const thinkMsMin = 300, thinkMsMax = 6_000;
/** Evictions that are under way together. */
const atOnceMax = 4;

export function startEvictor(client: UserClient, options: EvictorOptions): void {
  const { random } = client, { application, untilMs, nowMs } = options;
  let isBudgeted = false;

  function next(): void {
    client.later(random.between(thinkMsMin, thinkMsMax), () => {
      if (nowMs() >= untilMs) return;
      if (!isBudgeted || random.chance(1, 6)) budget();
      else evict();
    });
  }

  /** Made, or changed where it is there. */
  function budget(): void {
    const spec = { maxUnavailable: ([1, 2, '50%'] as const)[random.below(3)] ?? 1 };
    const selector = { matchLabels: { app: application } };
    const body = { metadata: { name: application }, spec: { ...spec, selector } };
    client.call({ method: 'POST', path: budgets, body }, (result) => {
      isBudgeted ||= result?.status === 201 || result?.status === 409;
      if (result?.status !== 409) return next();
      const path = `${budgets}/${application}`;
      client.call({ method: 'PATCH', path, patch: 'merge', body: { spec } }, next);
    });
  }

  function evict(): void {
    client.call({ method: 'GET', path: pods, query: `labelSelector=app%3D${application}` }, (result) => {
      const { items: found = [] } = (result?.object ?? {}) as { readonly items?: readonly Pod[] };
      const from = random.below(Math.max(1, found.length)), unwell = found.filter(isUnwell);
      const some = found.slice(from, from + random.between(1, atOnceMax));
      for (const { metadata: { name } } of unwell.length > 0 && random.chance(1, 2) ? unwell : some) {
        const body = { metadata: { name } };
        client.call({ method: 'POST', path: `${pods}/${name}/eviction`, body }, () => undefined);
      }
      next();
    });
  }

  next();
}

const isUnwell = (pod: Pod): boolean => pod.status?.phase === 'Running' && !isReady(pod);
