// A simulated CSI driver: a storage system whose disks attach to nodes, and the CSI port of each node. Only runs
// that ask for it have one.

import { unreachable } from '../../../cluster/assert.ts';
import { csiLimits } from '../../../cluster/limits/csi.ts';
import type { CsiCall, CsiMount, CsiMountId, CsiPort, CsiReply, RegisteredDriver } from '../../../cluster/ports/csi.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';

export interface SimCsi {
  /** The port for a new run of the node's peer. Unfinished calls of the previous run are dropped. */
  open(
    node: string,
    schedule: (ms: number, work: () => void) => void,
    deliver: (event: HostEvent<'csi'>) => void,
  ): CsiPort;
  node(name: string): SimCsiNode;
  /** For the attacher. */
  attach(handle: string, node: string): void;
  detach(handle: string, node: string): void;
  isAttached(handle: string, node: string): boolean;
  /** Each call that reached a driver, with its node. */
  readonly calls: readonly (CsiCall & { readonly node: string })[];
  /** Whatever a real storage system might have answered with corrupt data. */
  readonly violations: readonly string[];
}

export interface SimCsiNode {
  /** Registers a driver, or replaces it. */
  register(driver: Partial<RegisteredDriver> & { readonly name: string }): void;
  unregister(driver: string): void;
  /** What the driver does with calls from now on. A call that hangs takes no effect, and times out. */
  behave(driver: string, behavior: 'works' | 'hangs' | 'refuses'): void;
  /** An unmount takes this long from now on, as when it has to flush a disk. */
  delayUnmounts(ms: number): void;
  mounts(): readonly CsiMount[];
  /** The mounts go, and their records stay. */
  powerOff(): void;
}

const latencyMs = 2;

export function createSimCsi(): SimCsi {
  const nodes = new Map<string, ReturnType<typeof createNode>>();
  const attached = new Set<string>(),
    calls: (CsiCall & { node: string })[] = [],
    violations: string[] = [];

  function node(name: string): ReturnType<typeof createNode> {
    const known =
      nodes.get(name) ??
      createNode(name, (call) => {
        calls.push({ ...call, node: name });
        const needsDisk = call.call === 'mount' && Object.keys(call.publishContext).length > 0;
        if (needsDisk && !attached.has(`${call.mount.volume.handle} ${name}`)) {
          violations.push(`${name} mounted ${call.mount.volume.handle}, which is not attached to it`);
        }
      });
    nodes.set(name, known);
    return known;
  }

  return {
    node,
    calls,
    violations,
    open: (name, schedule, deliver) => node(name).open(schedule, deliver),
    attach: (handle, name) => void attached.add(`${handle} ${name}`),
    isAttached: (handle, name) => attached.has(`${handle} ${name}`),
    detach(handle, name) {
      const isMounted = node(name)
        .mounts()
        .some(({ volume, isIntact }) => volume.handle === handle && isIntact);
      if (isMounted) violations.push(`${handle} was detached from ${name}, which has it mounted`);
      attached.delete(`${handle} ${name}`);
    },
  };
}

type Open = (schedule: (ms: number, work: () => void) => void, deliver: (event: HostEvent<'csi'>) => void) => CsiPort;

function createNode(name: string, observe: (call: CsiCall) => void): SimCsiNode & { readonly open: Open } {
  const drivers = new Map<string, RegisteredDriver>(),
    behaviors = new Map<string, string>(),
    mounts = new Map<string, CsiMount>();
  let runs = 0,
    unmountMs = latencyMs,
    announce = (): void => {};
  const keyOf = ({ volume, pod }: CsiMountId): string => `${volume.driver}/${volume.handle}/${pod ?? 'staged'}`;
  const registered = (): RegisteredDriver[] => [...drivers.values()].sort((a, b) => (a.name < b.name ? -1 : 1));

  /** Null if the call hangs. */
  function perform(call: CsiCall): CsiReply | null {
    if (call.call === 'list') {
      const { volume: only } = call;
      const found = [...mounts.values()].filter(
        ({ volume }) => only === undefined || (volume.driver === only.driver && volume.handle === only.handle),
      );
      return { ok: true, mounts: found, drivers: registered() };
    }
    if (call.call === 'unmount' && !mounts.has(keyOf(call.mount))) return { ok: true };
    const driver = call.call === 'refresh' ? call.driver : call.mount.volume.driver,
      behavior = behaviors.get(driver) ?? 'works';
    if (!drivers.has(driver))
      return { ok: false, message: `driver name ${driver} not found in the list of registered CSI drivers` };
    observe(call);
    if (behavior === 'refuses')
      return { ok: false, code: 'INTERNAL', message: 'rpc error: code = Internal desc = the disk is broken' };
    switch (call.call) {
      case 'mount': {
        const { mount, isInline, access } = call,
          key = keyOf(mount);
        const isIntact = behavior === 'works' || mounts.get(key)?.isIntact === true;
        mounts.set(key, {
          ...mount,
          isInline,
          isIntact,
          hasGroup: Boolean(access.fileSystem?.group),
          path: `/csi/${key}`,
        });
        break;
      }
      case 'unmount':
        if (behavior === 'works') mounts.delete(keyOf(call.mount));
        break;
      case 'expand':
      case 'refresh':
        break;
      default:
        return unreachable(call);
    }
    return behavior === 'works' ? { ok: true } : null;
  }

  return {
    register(driver) {
      drivers.set(driver.name, {
        nodeId: `id-${name}`,
        volumesMax: 0,
        topology: {},
        capabilities: ['STAGE_UNSTAGE_VOLUME', 'EXPAND_VOLUME'],
        ...driver,
      });
      announce();
    },
    unregister(driver) {
      drivers.delete(driver);
      announce();
    },
    behave: (driver, behavior) => void behaviors.set(driver, behavior),
    delayUnmounts: (ms) => void (unmountMs = ms),
    mounts: () => [...mounts.values()],
    powerOff() {
      for (const [key, mount] of mounts) mounts.set(key, { ...mount, isIntact: false });
    },
    open(schedule, deliver) {
      runs += 1;
      const run = runs,
        later = (ms: number, work: () => void): void => schedule(ms, () => (run === runs ? work() : undefined));
      announce = () =>
        later(latencyMs, () => deliver({ type: 'host', port: 'csi', event: { registered: registered() } }));
      if (drivers.size > 0) announce();
      return {
        call: (op, call) =>
          later(call.call === 'unmount' ? unmountMs : latencyMs, () => {
            const reply = (event: CsiReply): void => deliver({ type: 'host', port: 'csi', op, event }),
              result = perform(call);
            if (result !== null) reply(result);
            else
              later(csiLimits.driverTimeoutMs, () =>
                reply({ ok: false, code: 'DEADLINE_EXCEEDED', message: 'rpc error: code = DeadlineExceeded' }),
              );
          }),
      };
    },
  };
}
