// Keeps one record for each floating address: who it is for, and the nodes that may answer for it.

import { sameContent } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import { floatingIpLimits } from '../../../../cluster/limits/floating-ip.ts';
import { floatingIps } from '../../../../cluster/objects/network/floating-ip.ts';
import type { FloatingIp } from '../../../../cluster/objects/network/floating-ip.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import { floatingIpsOf, usesFloatingIps } from '../../../../cluster/state/network/floating-ips.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Op } from '../../../../cluster/state/types.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { isLoadBalancer, serviceOfSlice } from './balanced-services.ts';
import { changesHolding, orderHolders } from './floating-ip-holders.ts';
import { planFloatingIps } from './floating-ip-plan.ts';
import type { Allotment } from './floating-ip-plan.ts';
import { unguarded } from '../culprits.ts';

const theKey = 'floating-ips/cluster';

export function createFloatingIpController(): ControllerDefinition {
  /** When this leader first saw each refused address, by its own clock. */
  let refusedAtMs: ReadonlyMap<string, number> = new Map();

  function reconcile(state: State, _: string, context: ReconcileContext): Reconciliation {
    const { nowWallMs } = context,
      { recheckMs } = floatingIpLimits;
    refusedAtMs = new Map(
      floatingIpsOf(state)
        .filter(({ phase }) => phase === 'refused')
        .map(({ metadata: { name } }) => [name, Math.min(nowWallMs, refusedAtMs.get(name) ?? nowWallMs)]),
    );
    const waiting = new Map(
      [...refusedAtMs]
        .map(([ip, atMs]) => [ip, atMs + recheckMs - nowWallMs] as const)
        .filter(([, leftMs]) => leftMs > 0),
    );
    const steps = recordOps(state, new Set(waiting.keys()), context).map((op) => ({ ops: [op] }));
    return waiting.size === 0 ? { steps } : { steps, requeueAfterMs: Math.min(...waiting.values()) };
  }

  return {
    name: 'floating-ips',
    component: 'service-controller',
    isPaced: true,
    keysOf: (state, change) => (matters(state, change) ? [theKey] : []),
    allKeys: (state) => (isNeeded(state) ? [theKey] : []),
    reconcile,
  };
}

const isNeeded = (state: State): boolean => usesFloatingIps(state) || floatingIpsOf(state).length > 0;

function matters(state: State, change: Change): boolean {
  const { key, object, previous } = change;
  switch (splitKey(key).resource) {
    case floatingIps:
      return true;
    case resources.nodes:
      return usesFloatingIps(state) && changesHolding(change);
    case resources.services:
      return usesFloatingIps(state) && [object, previous].some((service) => namesAddress(service as Service | null));
    case resources.endpointSlices:
      return usesFloatingIps(state) && serviceOfSlice(state, change)?.spec.externalTrafficPolicy === 'Local';
    default:
      return key === networkConfigKey && isNeeded(state);
  }
}

const namesAddress = (service: Service | null): boolean =>
  isLoadBalancer(service) || service?.spec.externalIPs !== undefined;

/** `resting` are the refused addresses that are not due for another check. Their records stay as they are. */
function recordOps(state: State, resting: ReadonlySet<string>, context: ReconcileContext): readonly Op[] {
  const { newUid, nowWallMs, each = unguarded } = context;
  const stored = new Map(floatingIpsOf(state).map((record) => [record.metadata.name, record]));
  const wanted = new Map(
    [...planFloatingIps(state, each).values()].flatMap((one) => (one.ip === null ? [] : [[one.ip, one] as const])),
  );
  const load = new Map<string, number>();
  const count = ([first]: readonly string[]): void => void load.set(first ?? '', (load.get(first ?? '') ?? 0) + 1);
  for (const { holders } of stored.values()) count(holders);

  function opFor(ip: string, { owner, ownerUid, service }: Allotment): Op | null {
    const record = stored.get(ip);
    const phase = record?.phase === 'active' ? 'active' : resting.has(ip) ? 'refused' : 'checking';
    const holders = orderHolders(
      state,
      { ip, service, isActive: phase === 'active', previous: record?.holders ?? [] },
      load,
    );
    const fields = { owner, ownerUid, phase, holders } as const;
    if (record !== undefined) {
      const next: FloatingIp = { ...record, ...fields };
      return sameContent(next, record) ? null : updateOp(floatingIps, record, next);
    }
    count(holders);
    const object = { apiVersion: 'v1', kind: 'FloatingIP', metadata: { name: ip }, ...fields };
    return createOp(floatingIps, newborn(object, { uid: newUid(), nowWallMs }));
  }

  return [
    ...[...stored]
      .filter(([ip]) => !wanted.has(ip) && !resting.has(ip))
      .map(([, record]) => deleteOp(floatingIps, record)),
    ...[...wanted].flatMap(([ip, allotment]) => {
      const work = (): Op | null => opFor(ip, allotment);
      return (allotment.service === null ? work() : each.attempt(resources.services, allotment.service, work)) ?? [];
    }),
  ];
}
