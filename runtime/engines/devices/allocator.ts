// Decides which devices a container gets, and asks their plugin how to hand them over.

import type { DeviceRequest } from '../../../cluster/ports/devices.ts';
import { bootId } from '../../host/proc.ts';
import type { Allocation } from './messages.ts';
import type { Resource } from './resources.ts';

/** A plugin's answer, or the peer's own for a GPU, which may add groups. */
export type GrantedAccess = Allocation & { readonly groups?: readonly number[] };

/** The devices of one resource that one container has. */
export interface Grant {
  readonly pod: string;
  readonly container: string;
  readonly resource: string;
  readonly ids: readonly string[];
  readonly allocation: GrantedAccess;
  /** A reboot undoes what the plugin has prepared. */
  readonly boot: string;
}

/** `grants` are those of the live pods for this resource's devices. Calls for one resource must not overlap. */
export async function grantDevices(
  name: string,
  { plugin, devices }: Resource,
  request: DeviceRequest,
  grants: readonly Grant[],
): Promise<Grant> {
  const { pod, container, successorOf } = request,
    count = request.counts[name] ?? 0,
    boot = process.platform === 'linux' ? bootId() : '';
  const held = grants.find((grant) => grant.resource === name && grant.pod === pod && grant.container === container);
  if (held?.boot === boot) {
    await plugin?.beforeStart(held.ids);
    return held;
  }
  if (plugin === null) throw new Error('its device plugin is not running on this node');
  const isInherited = (grant: Grant): boolean => grant.pod === pod && successorOf.includes(grant.container);
  // Later containers of the pod may share the devices that an init container already has.
  const taken = new Set(
    grants.filter((grant) => grant.pod !== pod || (grant !== held && !isInherited(grant))).flatMap(({ ids }) => ids),
  );
  const own = (held?.ids ?? []).filter((id) => devices.get(id) === true);
  const available = [
    ...new Set([...own, ...[...devices.keys()].filter((id) => devices.get(id) && !taken.has(id)).sort()]),
  ];
  if (available.length < count) throw new Error(`requested: ${count}, healthy and free: ${available.length}`);
  const usable = (ids: readonly string[]): string[] =>
    [...new Set(ids)].filter((id) => available.includes(id)).slice(0, count);
  const required = usable([...own, ...grants.filter(isInherited).flatMap(({ ids }) => ids)]);
  const preferred = required.length < count ? await plugin.prefer(available, required, count) : [];
  const ids = usable([...required, ...preferred, ...available]);
  const allocation = await plugin.allocate(ids);
  await plugin.beforeStart(ids);
  return { pod, container, resource: name, ids, allocation, boot };
}
