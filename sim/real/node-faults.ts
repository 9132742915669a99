// Carries out the faults of nodes on real hosts, and knows what is in force.

import { present } from '../../cluster/assert.ts';
import type { Rig, RigHost, Undo as RigUndo } from '../../runtime/rig/types.ts';
import { sleep } from '../../sdk/environment.ts';
import type { Degradation } from '../scenario/file/degradation.ts';
import type { Cut, Hosts } from '../scenario/runner/any-cluster.ts';
import { adjust, together } from '../scenario/runner/overlap.ts';
import type { Undo } from '../scenario/runner/overlap.ts';
import type { RealLoop } from './loop.ts';

export interface NodeFaults extends Pick<Hosts, 'begin' | 'isBusy' | 'add' | 'expectLeave' | 'remove'> {
  /** Whether its peer runs, and clients can reach it. */
  isResponsive(node: string): boolean;
  /** Whether packets pass both ways. */
  areConnected(a: string, b: string): boolean;
}

export interface NodeFaultOptions {
  readonly rig: Rig;
  readonly loop: RealLoop;
  /** The cluster's count of the faults that switch off or isolate each node. */
  readonly offline: Map<string, number>;
  readonly laterNodes: readonly string[];
  /** `offline`, or an answer of `NodeFaults`, may have changed. */
  onChange(): void;
  onPower(host: RigHost, isOn: boolean): void;
  onPeerStart(node: string): void;
  dropPodTraffic(node: string): Undo;
}

const pollMs = 20;
const directions = { in: 'inbound', out: 'outbound' } as const;

export function createNodeFaults(options: NodeFaultOptions): NodeFaults {
  const { rig, loop, offline, onChange, onPower } = options;
  /** By node: the numbers of faults that hold its power off, its peer down, and its peer frozen. */
  const unpowered = new Map<string, number>();
  const stopped = new Map(options.laterNodes.map((name) => [name, 1]));
  const paused = new Map<string, number>();
  /** Likewise those that make its link lose every packet. */
  const unlinked = new Map<string, number>();
  const inTransition = new Map<string, number>();
  const cuts = new Set<{ inside: readonly RigHost[]; outside: readonly RigHost[] }>();

  const hostOf = (node: string): RigHost =>
    present(
      rig.hosts.find(({ name }) => name === node),
      `host ${node}`,
    );
  const namesOf = (hosts: readonly RigHost[]): string => hosts.map(({ name }) => name).join(', ');

  function count(counts: Map<string, number>, { name }: RigHost, change: 1 | -1): number {
    const faults = adjust(counts, name, change);
    onChange();
    return faults;
  }

  async function startPeer(host: RigHost): Promise<void> {
    if (stopped.has(host.name) || unpowered.has(host.name)) return;
    const started = host.startPeer();
    await Promise.all([started, paused.has(host.name) && host.pausePeer()]);
    if (host.isOn && !stopped.has(host.name) && !paused.has(host.name)) options.onPeerStart(host.name);
  }

  /** The node stays offline until it has booted. */
  async function powerOn(host: RigHost): Promise<void> {
    await transition(host, host.powerOn({ startsPeer: false }));
    count(offline, host, -1);
    if (!unpowered.has(host.name)) onPower(host, true);
    await startPeer(host);
  }

  function switchedOff(host: RigHost): void {
    count(offline, host, 1);
    onPower(host, false);
  }

  function restorePower(hosts: readonly RigHost[]): void {
    for (const host of hosts) if (count(unpowered, host, -1) === 0) loop.spawn(powerOn(host));
  }

  /** Clearing a host away takes much longer than cutting its power. */
  async function untilOff(hosts: readonly RigHost[], cleared: Promise<void>): Promise<void> {
    let isCleared = false;
    while (!isCleared && hosts.some(({ isOn }) => isOn))
      isCleared = await Promise.race([cleared.then(() => true), sleep(loop, pollMs).then(() => false)]);
  }

  function kill(hosts: readonly RigHost[]): Undo {
    const running = hosts.filter((host) => count(unpowered, host, 1) === 1);
    // One that is shutting down still has power to lose.
    const victims = hosts.filter((host) => running.includes(host) || host.isOn);
    if (victims.length > 0) {
      const cleared = rig.cutPower(victims);
      loop.spawn(cleared);
      loop.spawnOnTime(`the power cut of ${namesOf(victims)}`, untilOff(victims, cleared));
    }
    running.forEach(switchedOff);
    return () => restorePower(hosts);
  }

  function shutdown(host: RigHost): Undo {
    if (count(unpowered, host, 1) === 1) loop.spawn(transition(host, host.shutDown()).then(() => switchedOff(host)));
    return () => restorePower([host]);
  }

  /** The faults of a host that boots or shuts down wait for that, which doesn't mean that the computer is busy. */
  function carryOut(host: RigHost, what: string, task: Promise<unknown>): void {
    if (inTransition.has(host.name)) loop.spawn(task);
    else loop.spawnOnTime(what, task);
  }

  function transition(host: RigHost, task: Promise<void>): Promise<void> {
    adjust(inTransition, host.name, 1);
    return task.finally(() => adjust(inTransition, host.name, -1));
  }

  function crash(host: RigHost): Undo {
    count(stopped, host, 1);
    carryOut(host, `the crash of ${host.name}`, host.killPeer());
    return () => {
      if (count(stopped, host, -1) === 0) loop.spawn(startPeer(host));
    };
  }

  function pause(host: RigHost): Undo {
    count(paused, host, 1);
    carryOut(host, `the pause of ${host.name}`, host.pausePeer());
    return () => {
      if (count(paused, host, -1) === 0) carryOut(host, `the end of ${host.name}'s pause`, host.resumePeer());
    };
  }

  function lasting(what: string, begun: Promise<RigUndo>, spawn = loop.spawnOnTime): Undo {
    spawn(what, begun);
    return () =>
      spawn(
        `the end of ${what}`,
        begun.then((undo) => undo()),
      );
  }

  function isolate(inside: readonly RigHost[], { others, direction }: Cut): Undo {
    const outside = (others?.map(hostOf) ?? rig.hosts).filter((host) => !inside.includes(host));
    const cut = { inside, outside };
    const way = direction === undefined ? 'both' : directions[direction];
    const undo = lasting(`the cut of ${namesOf(inside)}`, rig.cut(inside, others ? outside : 'everyone', way));
    function update(change: 1 | -1): void {
      if (others === undefined) for (const { name } of inside) adjust(offline, name, change);
      onChange();
    }
    cuts.add(cut);
    update(1);
    return () => {
      undo();
      cuts.delete(cut);
      update(-1);
    };
  }

  function degrade(host: RigHost, { latency = 0, loss = 0, podTraffic, disk }: Degradation): Undo {
    const undos = podTraffic === undefined ? [] : [options.dropPodTraffic(host.name)];
    if (latency + loss > 0) {
      const slowed = host.slowLink({ delayMs: latency, lossPercent: loss * 100 });
      undos.push(lasting(`the bad link of ${host.name}`, slowed, (what, task) => carryOut(host, what, task)));
    }
    if (disk === 'full')
      undos.push(lasting(`the full disk of ${host.name}`, host.fillDisk(), (what, task) => carryOut(host, what, task)));
    if (loss >= 1) {
      count(unlinked, host, 1);
      undos.push(() => void count(unlinked, host, -1));
    }
    return together(undos);
  }

  return {
    begin(action, nodes, by, cut) {
      const hosts = nodes.map(hostOf);
      if (action === 'kill') return kill(hosts);
      if (action === 'isolate') return isolate(hosts, cut);
      return together(hosts.map((host) => ({ shutdown, crash, pause, degrade })[action](host, by)));
    },
    add(node) {
      count(stopped, hostOf(node), -1);
      loop.spawn(startPeer(hostOf(node)));
    },
    // A real peer that has left exits with a code after which it isn't restarted.
    expectLeave() {},
    isBusy: () => inTransition.size > 0 || loop.hasPending(),
    remove(node) {
      const host = hostOf(node);
      count(unpowered, host, 1);
      loop.spawn(rig.cutPower([host]));
      onPower(host, false);
    },
    isResponsive: (node) => [offline, unpowered, stopped, paused, unlinked].every((counts) => !counts.has(node)),
    areConnected(a, b) {
      const [first, second] = [hostOf(a), hostOf(b)];
      return ![...cuts].some(
        ({ inside, outside }) =>
          (inside.includes(first) && outside.includes(second)) || (inside.includes(second) && outside.includes(first)),
      );
    },
  };
}
