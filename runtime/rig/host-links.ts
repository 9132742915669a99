// The faults that slow down one host's link and its pods' links. Faults on the same link overlap.

import { label } from '../engines/shared/labels.ts';
import { dockerClient } from '../host/libraries.ts';
import { vethName } from '../network/podnetwork/bridge.ts';
import type { Boot } from './boot.ts';
import type { Prefix } from './programs.ts';
import { combine, slowDown } from './slow-link.ts';
import type { LinkEnd, SlowLink } from './slow-link.ts';
import type { LinkQuality, Undo } from './types.ts';

/** Its calls, and those of the functions that it returns, must not overlap. */
export interface HostLinks {
  slowHost(quality: LinkQuality): Promise<Undo>;
  slowPod(ip: string, quality: LinkQuality): Promise<Undo>;
  /** The host has booted, or is off. The faults of its own link outlast that, and those of its pods don't. */
  setBoot(boot: Boot | null): Promise<void>;
  healAll(): Promise<void>;
}

interface FaultyLink {
  readonly faults: Set<LinkQuality>;
  /** Empty while the link doesn't exist. */
  ends: readonly LinkEnd[];
  slowed: SlowLink | null;
}

export function createHostLinks(router: Prefix, port: string, engineSocket: string): HostLinks {
  const own: FaultyLink = { faults: new Set(), ends: [], slowed: null };
  /** By the id of the pod's sandbox. */
  const pods = new Map<string, FaultyLink>();
  let current: Boot | null = null;

  return {
    slowHost: (quality) => addFault(own, quality),
    async slowPod(ip, quality) {
      const enter = current?.enter;
      const sandbox = enter === undefined ? null : await findSandbox(engineSocket, ip);
      if (enter === undefined || sandbox === null) return async () => undefined;
      const ends = [
        { enter, device: vethName(ip) },
        { enter: [...enter, 'nsenter', `--net=/proc/${sandbox.pid}/ns/net`], device: 'eth0' },
      ];
      const link = pods.get(sandbox.id) ?? { faults: new Set(), ends, slowed: null };
      pods.set(sandbox.id, link);
      return addFault(link, quality);
    },
    async setBoot(boot) {
      current = boot;
      // The relays have died with the last boot.
      for (const link of [own, ...pods.values()]) Object.assign(link, { ends: [], slowed: null });
      pods.clear();
      if (boot === null) return;
      own.ends = [
        { enter: [...boot.inCgroup, ...router], device: port },
        { enter: boot.enter, device: 'eth0' },
      ];
      await applyFaults(own);
    },
    async healAll() {
      for (const link of [own, ...pods.values()]) {
        link.faults.clear();
        await applyFaults(link);
      }
    },
  };
}

async function addFault(link: FaultyLink, quality: LinkQuality): Promise<Undo> {
  const fault = { ...quality };
  link.faults.add(fault);
  await applyFaults(link).catch((error: unknown) => {
    link.faults.delete(fault);
    throw error;
  });
  return async () => {
    if (link.faults.delete(fault)) await applyFaults(link);
  };
}

async function applyFaults(link: FaultyLink): Promise<void> {
  const quality = combine([...link.faults]);
  if (link.faults.size === 0) {
    await link.slowed?.remove();
    link.slowed = null;
  } else if (link.slowed !== null) {
    link.slowed.change(quality);
  } else if (link.ends.length > 0) {
    link.slowed = await slowDown(link.ends, quality);
  }
}

/** The pid is the host's. Null if no pod has the address. */
async function findSandbox(socketPath: string, ip: string): Promise<{ id: string; pid: number } | null> {
  const docker = dockerClient({ socketPath });
  const [found] = await docker.listContainers({ filters: { label: [`${label.podIP}=${ip}`] } });
  if (found === undefined) return null;
  const { State } = await docker.getContainer(found.Id).inspect();
  return State.Running ? { id: found.Id, pid: State.Pid } : null;
}
