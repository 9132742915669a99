// Keeps this machine's traffic table true to the Services and their endpoints. It runs on every peer,
// leader or not, from local state: a peer that hears nobody keeps the last known routes.
//
// settled → gathering (until `routesSettleMs` after the last update, so only bursts wait) → settled
// What always holds: only Services that a change concerned are looked at again, and the port is called only
// with a table that differs from the one it has.

import { setup } from 'xstate';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import type { Service } from '../../../cluster/objects/types.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Route } from '../../../cluster/ports.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { Concerns } from '../../../cluster/state/concerns.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import { routesOf } from './routes.ts';
import { trackViewpoint } from './viewpoint.ts';
import type { ViewpointTracker } from './viewpoint.ts';
import { memoryBudgetKey } from '../../../cluster/state/capacity.ts';
import { beyondRuleBudget, ruleBytesOf } from '../../../cluster/state/network/service-rules.ts';

export interface ServiceActor {
  /** Changes were applied. */
  changes(concerns: Concerns): void;
  /** The state was replaced by a snapshot: everything may be different. */
  reset(): void;
  stop(): void;
}

type Drawn = (routes: readonly Route[]) => void;

type ServiceActorEvent =
  { readonly type: 'changed'; readonly keys: readonly string[] } | { readonly type: 'all' };

interface ServiceActorContext {
  /** Services to look at again. Keys hold slashes, so none is integer-like. */
  dirty: Record<string, true>;
  all: boolean;
  /** No redraw happens before this. */
  restsUntilMs: number;
}

/** `drawn` gets the routes after each look at the state, whether or not they have changed. */
export function createServiceActor(
  services: PeerServices, viewpoint: ViewpointTracker = trackViewpoint(services), drawn?: Drawn,
): ServiceActor {
  const actor = startRoot(routesMachine(createTable(services, viewpoint, drawn), () => services.nowMs()), {
    id: 'service-routes',
    clock: services.clock,
  });
  return {
    changes({ services: keys }) {
      if (keys.size > 0) actor.send({ type: 'changed', keys: [...keys] });
    },
    // The loss of a zone reports thousands of nodes at once.
    reset() { if (!actor.snapshot().context.all) actor.send({ type: 'all' }); },
    stop() { actor.stop(); },
  };
}

export function routesMachine(table: Table, nowMs: () => number) {
  return setup({
    types: { context: {} as ServiceActorContext, events: {} as ServiceActorEvent },
    delays: { settle: ({ context }) => Math.max(0, context.restsUntilMs - nowMs()) },
    actions: {
      mark: ({ context, event }) => {
        if (event.type === 'all') context.all = true;
        else if (event.type === 'changed') for (const key of event.keys) context.dirty[key] = true;
      },
      redraw: ({ context }) => {
        const pauseMs = table.redraw(context.all ? null : Object.keys(context.dirty));
        context.dirty = {};
        context.all = false;
        context.restsUntilMs = nowMs() + Math.max(limits.routesSettleMs, Math.min(limits.routesSettleMsMax, pauseMs));
      },
    },
  }).createMachine({
    id: 'service-routes',
    context: () => ({ dirty: {}, all: true, restsUntilMs: nowMs() + limits.routesSettleMs }),
    initial: 'gathering',
    states: {
      settled: {
        on: {
          changed: { actions: 'mark', target: 'gathering' },
          all: { actions: 'mark', target: 'gathering' },
        },
      },
      gathering: {
        on: { changed: { actions: 'mark' }, all: { actions: 'mark' } },
        after: { settle: { actions: 'redraw', target: 'settled' } },
      },
    },
  });
}

interface Table {
  /** Looks at these Services again, or at all. Returns a pause in milliseconds that suits the work done. */
  redraw(keys: readonly string[] | null): number;
}

function createTable(services: PeerServices, viewpoint: ViewpointTracker, drawn?: Drawn): Table {
  let byService = new Map<string, readonly Route[]>();
  /** Null after a Service came or went. */
  let order: readonly string[] | null = null;
  let shown: readonly Route[] | null = null;
  const budgetBytes = Number(services.self.nodeInfo[memoryBudgetKey] ?? Infinity), bytesByKey = new Map<string, number>();
  let leftOut: ReadonlySet<string> = new Set();
  return {
    redraw(keys) {
      const state = services.state(), from = viewpoint.current();
      const before = byService;
      if (keys === null) {
        byService = new Map();
        bytesByKey.clear();
        order = null;
      }
      const looked =
        keys ?? list<Service>(state, resources.services).map((one) => keyOf(resources.services, one));
      for (const key of looked) {
        const service = get<Service>(state, key as ObjectKey);
        if (service === null) bytesByKey.delete(key);
        else bytesByKey.set(key, ruleBytesOf(state, service));
      }
      const wereLeftOut = leftOut;
      leftOut = new Set(beyondRuleBudget(bytesByKey, budgetBytes));
      for (const key of new Set([...looked, ...leftOut, ...wereLeftOut])) {
        const routes = leftOut.has(key) ? [] : routesOf(state, key as ObjectKey, from), old = before.get(key);
        if (old === undefined || routes.length === 0) order = null;
        // Unchanged routes stay the same objects, so that the port can skip them.
        if (routes.length === 0) byService.delete(key);
        else byService.set(key, old !== undefined && sameContent(old, routes) ? old : routes);
      }
      order ??= [...byService.keys()].sort();
      const all = order.flatMap((key) => byService.get(key) ?? []);
      const pauseMs = Math.floor(looked.length / 2 + all.length / 20);
      if (!sameContent(all, shown)) {
        shown = all;
        services.traffic(all);
        services.trace('service', 'routes', { routes: all.length });
      }
      drawn?.(all);
      return pauseMs;
    },
  };
}
