// One host of a rig through its boots: its power, its link and its peer.

import { existsSync, linkSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { servicePaths } from '../admin/service/service-unit.ts';
import { within } from '../client/waiting.ts';
import { diskFiles } from './boot-script.ts';
import { boot, createCachedDisk, createRootDisk, engineSocketOf, startEngine, turnOff } from './boot.ts';
import type { Boot } from './boot.ts';
import { freeze } from './cgroups.ts';
import type { Allowance } from './computer.ts';
import { createDisk } from './disks.ts';
import { createDiskFiller } from './full-disk.ts';
import { createHostLinks } from './host-links.ts';
import { placeIn } from './ledger.ts';
import type { Place } from './ledger.ts';
import { addressCommands, addressOf, configure, plugCommands } from './network.ts';
import { createPeerService } from './peer-service.ts';
import type { PeerService } from './peer-service.ts';
import { powerCutCommand } from './power-cut.ts';
import { attempt, run } from './programs.ts';
import type { Prefix } from './programs.ts';
import { installReportRuntime } from './report-runtime.ts';
import { startReportServer } from './report-server.ts';
import type { Router } from './router.ts';
import type { InTurn } from './turns.ts';
import type { ReportFile, RigHost, RigNode, Undo } from './types.ts';

/** What a host needs of its rig. */
export interface Surroundings {
  readonly place: Place;
  readonly router: Router;
  readonly allowance: Allowance;
  readonly cutsEngineDisks: boolean;
  readonly peerNodeFlags: readonly string[];
  readonly reportFile: ReportFile | undefined;
  /** Enters a cgroup that belongs to the rig, but to no host. */
  readonly outside: Prefix;
  /** Aborted when the rig is closed or kept. */
  readonly signal: AbortSignal;
  readonly inTurn: InTurn;
  /** The first arguments of `shoal` for a peer that has never served. */
  firstCommand(host: Host): readonly string[];
}

/** What the rig needs of a host. The caller of `wipe`, `goDark` and `abandon` holds the host's turn. */
export interface Host extends RigHost {
  readonly node: RigNode;
  readonly place: Place;
  /** The name of its link in the router. */
  readonly port: string;
  /** The peer's data directory, as the host sees it. */
  readonly peerDir: string;
  currentBoot(): Boot | null;
  /** Whether its peer has served, and is neither held down nor paused, nor about to lose its power. */
  isMember(): boolean;
  /** Whether a peer has exited in this boot. */
  hasPeerExited(): boolean;
  /** False if the peer is down for good, or the time is up. */
  awaitServing(timeoutMs: number): Promise<boolean>;
  /** Cuts short the boots and shutdowns that were asked for so far, because the power is about to go. */
  interrupt(): void;
  /** Turns it off, ends its faults and gives it new disks. */
  wipe(): Promise<void>;
  /** Turns it off without a packet, whatever state it is in. */
  goDark(): Promise<void>;
  /** Leaves it running without this process. */
  abandon(): Promise<void>;
}

export const apiPort = 6443;
/** A worker serves no API, but this. */
const kubeletPort = 10250;
const servingTimeoutMs = 10_000;

/** The engine stops the containers that are left. `sync` without a path would also write out the other hosts' disks. */
const haltScript = `
engine=$(cat /run/docker.pid)
if kill "$engine"; then timeout --foreground 60 tail --pid "$engine" -s 0.05 -f /dev/null; fi
while read -r _ path type _; do [ "$type" != ext4 ] || timeout --foreground 10 sync -f "$path"; done </proc/mounts
sync -f /`;

export function createHost(node: RigNode, number: number, rig: Surroundings): Host {
  const { router, allowance, signal } = rig;
  const { name } = node;
  const ip = addressOf(0, number);
  const place = placeIn(rig.place, `host-${number}`);
  const port = basename(place.path);
  const logFile = join(place.dir, 'peer.log');
  const reportLog = join(place.dir, 'reports.log');
  // The loop devices of its replicated claims are found by this path.
  const peerDir = join('/var/lib', place.path);
  const links = createHostLinks(router.enter, port, engineSocketOf(place));
  const filler = createDiskFiller();
  let running: { readonly boot: Boot; readonly peer: PeerService } | null = null;
  let isPluggedIn = false;
  let hasLostReports = false;
  let hasServed = false;
  let isLosingPower = false;
  let powerLoss = new AbortController();

  function inTurn<Result>(task: () => Promise<Result> | Result): Promise<Result> {
    return rig.inTurn([host], async () => {
      signal.throwIfAborted();
      return task();
    });
  }

  /** `task` gets a signal that `interrupt` aborts. It then ends without an error. */
  function untilPowerLoss(task: (giveUp: AbortSignal) => Promise<void>): Promise<void> {
    const lost = powerLoss.signal;
    return inTurn(() =>
      task(AbortSignal.any([signal, lost])).catch((error: unknown) => {
        if (!lost.aborted) throw error;
      }),
    );
  }

  async function addFault(add: () => Promise<Undo>): Promise<Undo> {
    const undo = await inTurn(add);
    return () => rig.inTurn([host], async () => (signal.aborted ? undefined : undo()));
  }

  function peerArgs(): string[] {
    const command = hasServed ? ['start'] : rig.firstCommand(host);
    const runtime = node.isWitness === true ? 'none' : 'docker';
    return [...command, '--dir', peerDir, '--name', name, '--runtime', runtime, ...(node.peerFlags ?? [])];
  }

  /** Returns flags for the engine. */
  async function serveReports({ pid, enter }: Boot, giveUp: AbortSignal): Promise<string[]> {
    if (rig.reportFile === undefined) return [];
    await startReportServer(rig.outside, pid, reportLog, giveUp, () => (hasLostReports = true));
    return installReportRuntime(enter, rig.reportFile);
  }

  async function turnOn(giveUp: AbortSignal): Promise<void> {
    if (running !== null) return;
    try {
      const booted = await boot(place, name, giveUp);
      await configure(router.enter, plugCommands({ port, lan: 0, namespace: booted.pid, number }));
      isPluggedIn = true;
      await configure(booted.enter, addressCommands(ip));
      await links.setBoot(booted);
      await startEngine(place, booted, giveUp, await serveReports(booted, giveUp));
      await filler.setBoot(booted);
      isLosingPower = false;
      running = {
        boot: booted,
        peer: createPeerService({
          enter: booted.enter,
          logFile,
          signal,
          args: peerArgs,
          extraNodeFlags: rig.peerNodeFlags,
        }),
      };
    } catch (error) {
      await goDark();
      throw error;
    }
  }

  async function goDark(): Promise<void> {
    running?.peer.abandon();
    running = null;
    try {
      // The kernel would close the connections of killed processes, and tell the other side.
      if (isPluggedIn) await configure(router.enter, [`link delete ${port}`]);
    } finally {
      isPluggedIn = false;
      await links.setBoot(null);
      await filler.setBoot(null);
      await turnOff(place);
    }
  }

  async function awaitServing(timeoutMs: number): Promise<boolean> {
    const peer = running?.peer;
    const outcome = await within({ pollMs: 50, timeoutMs, signal }, async () => {
      if (peer?.isActive() !== true) return 'down';
      const socket = await router.connect(ip, node.isWorker === true ? kubeletPort : apiPort).catch(() => null);
      socket?.destroy();
      return socket !== null && peer.isActive() && 'serving';
    });
    hasServed ||= outcome === 'serving';
    return outcome === 'serving';
  }

  const host: Host = {
    node,
    name,
    ip,
    place,
    port,
    peerDir,
    engineSocket: engineSocketOf(place),
    get isOn() {
      return running !== null;
    },
    currentBoot: () => running?.boot ?? null,
    isMember: () =>
      hasServed &&
      !isLosingPower &&
      node.isWorker !== true &&
      running?.peer.isActive() === true &&
      !running.peer.isPaused(),
    hasPeerExited: () => running?.peer.hasExited() === true,
    awaitServing,
    goDark,
    interrupt() {
      isLosingPower = true;
      powerLoss.abort();
      powerLoss = new AbortController();
    },
    async run(command, input = '') {
      if (running === null) throw new Error(`the host ${name} is off`);
      return attempt([...running.boot.enter, ...command], { input });
    },
    peerLog: () => (existsSync(logFile) ? readFileSync(logFile, 'utf8') : ''),
    reportLog,
    hasLostReports: () => hasLostReports,
    killPeer: () => inTurn(() => running?.peer.stop('KILL')),
    stopPeer: () => inTurn(() => running?.peer.stop('TERM')),
    pausePeer: () => inTurn(() => running?.peer.signal('STOP')),
    resumePeer: () => inTurn(() => running?.peer.signal('CONT')),
    async startPeer() {
      await inTurn(() => running?.peer.start());
      // The next fault may strike while the peer starts.
      await awaitServing(servingTimeoutMs);
    },
    async powerOn({ startsPeer = true } = {}) {
      await untilPowerLoss(async (giveUp) => {
        await turnOn(giveUp);
        if (startsPeer) running?.peer.start();
      });
      if (startsPeer) await awaitServing(servingTimeoutMs);
    },
    shutDown: () =>
      untilPowerLoss(async (giveUp) => {
        if (running === null) return;
        const { enter } = running.boot;
        await attempt([...enter, 'touch', servicePaths.stopPods], { signal: giveUp });
        await running.peer.stop('TERM', giveUp);
        await attempt([...enter, 'sh', '-c', haltScript], { signal: giveUp });
        await goDark();
      }),
    slowLink: (quality) => addFault(() => links.slowHost(quality)),
    slowPodLink: (podIp, quality) => addFault(() => links.slowPod(podIp, quality)),
    fillDisk: () => addFault(filler.fill),
    async wipe() {
      await goDark();
      await links.healAll();
      await filler.healAll();
      hasServed = false;
      hasLostReports = false;
      rmSync(place.dir, { recursive: true, force: true });
      mkdirSync(place.dir);
      linkSync(join(rig.place.dir, diskFiles.images), join(place.dir, diskFiles.images));
      await createRootDisk(place, name, ip, allowance.rootDiskBytes);
      if (rig.cutsEngineDisks)
        await createCachedDisk(join(place.dir, diskFiles.cachedEngine), allowance.engineDiskBytes);
      else await createDisk(join(place.dir, diskFiles.engine), allowance.engineDiskBytes, { hasJournal: false });
    },
    async abandon() {
      running?.peer.abandon();
      await links.healAll();
      await filler.healAll();
    },
  };
  return host;
}

/** The caller holds the turn of all these hosts. */
export async function cutPowerOf(hosts: readonly Host[]): Promise<void> {
  const victims = hosts.filter((host) => host.isOn);
  const disks = victims.flatMap((host) => host.currentBoot()?.disks ?? []);
  if (victims.length === 0) return;
  // No process may see its disk fail, or another host die.
  await freeze(victims.map((host) => host.place.path));
  try {
    await run("cut the power of the hosts' disks", powerCutCommand(disks));
  } finally {
    await allOf(victims.map((host) => host.goDark()));
  }
}

/** Like `Promise.all`, but a failure is thrown only once the others have ended too. */
export async function allOf(tasks: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(tasks);
  await Promise.all(tasks);
}
