// Runs a container of Linux programs: a supervisor, on the same simulated sockets, disks and clock as JavaScript programs.

import { resolve } from 'node:path';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import type { ContainerMount } from '../../../cluster/ports/containers.ts';
import type { ProbeRequest, ProbeResult } from '../../../cluster/ports/probes.ts';
import { hiddenLibrary, sdkFiles, stopFaultsPath, stopFaultsVariable } from '../../world/antithesis/environment.ts';
import { BadInputAtSeed } from '../../world/artefact.ts';
import type { LinuxImage } from '../images/image.ts';
import { obstacleIn } from '../images/obstacles.ts';
import { assembleContainer, identityOf, outputOf } from '../kernel/container.ts';
import type { Container, ContainerPlan, Identity, KernelParts } from '../kernel/container.ts';
import type { Disks, Mount } from '../kernel/disks.ts';
import { blocked } from '../kernel/process.ts';
import { computeSecondsMax } from '../kernel/turns.ts';
import { copyBindSource } from './bind-copies.ts';
import { capabilityMask } from './capabilities.ts';
import { createCommands } from './commands.ts';
import { createDatagrams } from './datagrams.ts';
import type { Datagrams } from './datagrams.ts';
import { acceptDnsConnection, dnsPort } from './dns-server.ts';
import { invocationOf } from './invocation.ts';
import { openKeptLayer } from './kept-layer.ts';
import type { KeptLayer } from './kept-layer.ts';
import { launchSupervisor } from './launcher.ts';
import { cgroupFiles, memoryOptions } from './memory-limit.ts';
import type { CodeQuestions } from '../protocol/code.ts';
import type { ContainerCalls, SupervisorOptions, SupervisorSetup } from './messages.ts';
import { createSharedMemory } from './shared-memory.ts';
import type { SharedMemory } from './shared-memory.ts';
import { createVolumeCopies } from './volume-copies.ts';
import { setVolumeOwners } from './volume-owners.ts';

/** Plain data, so that it can be sent to a worker thread. */
export interface LinuxSetup {
  /** Its path. */
  readonly supervisor: string;
  readonly computer: string;
  /** Such as `arm64`. Only saved failures need it. */
  readonly architecture: string;
  /** By their names in the manifests. */
  readonly images: ReadonlyMap<string, LinuxImage>;
  /** Those that programs see. By default one. */
  readonly cpus?: number;
  /** Whether programs can ask for a time without faults. */
  readonly canStopFaults?: boolean;
  /** Whether every system call is reported, which is slow. */
  readonly isTraced?: boolean;
  /** A restarted container keeps its own files but not those of a tmpfs, and bind mounts have the real files. */
  readonly isAsUnderDocker?: boolean;
  /** Whether a container's own files are on a volume that outlives it. By default only under Docker. */
  readonly keepsFiles?: boolean;
  /** Whether the disks' observer hears which files programs read, and a layer where its set-up ends. */
  readonly reportsFiles?: boolean;
}

interface LinuxParts extends KernelParts {
  readonly datagrams: Datagrams;
  readonly sharedMemory: SharedMemory;
}

/** A container that lives this long after a denied call has done without it. */
const denialBlameMs = 3_000;
/** A spinning thread resumes a little late after each of its pauses. */
const spinSlackMs = 100;

/** Returns a function that starts one container. */
export function linuxContainers(parts: KernelParts, setup: LinuxSetup): (plan: ContainerPlan) => Container {
  const { kernel, network, disks } = parts;
  const all = {
    ...parts,
    datagrams: createDatagrams(kernel, network, setup.isAsUnderDocker === true),
    sharedMemory: createSharedMemory(disks),
  };
  network.serveOnNodes(dnsPort, (node, client) => acceptDnsConnection(kernel, node, client.ip));
  return (plan) => startContainer(all, setup, plan);
}

function startContainer(parts: LinuxParts, setup: LinuxSetup, plan: ContainerPlan): Container {
  const { kernel, disks, datagrams, sharedMemory } = parts;
  const { machine, pod } = plan;
  const { spec } = plan.container;
  const identity = identityOf(kernel, plan);
  const mounts = mountsOf(spec).map((given) => mountOne(disks, setup, plan, given));
  for (const mount of mounts) setVolumeOwners(pod, mount);
  mounts.push(...sharedMemory(plan, mounts));
  const keepsFiles = setup.keepsFiles ?? setup.isAsUnderDocker;
  const layer = keepsFiles && !spec.security?.readOnlyRoot ? openKeptLayer(disks, plan) : undefined;
  const allMounts = layer === undefined ? mounts : [...mounts, layer.mount];
  for (const field of unsimulatedFields(plan))
    plan.report('warning', `ran without ${field}, which the simulator lacks`);
  const { stallOdds } = kernel.outcomes;
  // A pod that runs to completion is often the test itself, and may be over before the set-up is.
  const isSpared = plan.isInSetup && pod.spec.restartPolicy === 'Always';
  let needsLastTurn = false;
  let denial = { call: '', atMs: -Infinity };
  let isStopping = false;

  function giveUp(why: string): never {
    throw new BadInputAtSeed(`seed ${kernel.world.plan.seed}: pod ${spec.pod.name} ${why}`);
  }

  function onExit(code: number): void {
    needsLastTurn = false;
    if (code !== 0 && !isStopping && kernel.nowMs() - denial.atMs < denialBlameMs) {
      const why = `exited with code ${code} after the system call ${denial.call}, which the simulator lacks; try --real`;
      base.container.endOutput();
      const lastLine = base.container.lastLine();
      giveUp(lastLine === '' ? why : `${why}. Its last line was: ${lastLine}`);
    }
    plan.onExit(code);
  }

  const holds = kernel.holds.join(spec.pod, spec.image, kernel.randomFor(`holds of ${plan.container.id}`));
  const allowsSurveys = kernel.holds.isDrawing && !isSpared;
  if (allowsSurveys) holds.beginDrawing();
  const questions: CodeQuestions = {
    surveys: holds.surveys,
    reached: holds.reached,
    unsafeCode: (why) => plan.report('note', `${why}; no thread is held there`),
    polls: (file, offset, isTimed) => kernel.pollingLoops?.add(spec.image, { file, offset, isTimed: isTimed === 1 }),
    pollsInVain: (file, offset) => kernel.pollingLoops?.ignore(spec.image, { file, offset }),
  };
  const scheduling = {
    stallOdds: isSpared ? 0 : stallOdds,
    allowsSurveys: Number(allowsSurveys),
    pollingPlaces: (kernel.pollingLoops?.placesIn(spec.image) ?? []).map(
      ({ file, offset, isTimed }) => [file, offset, Number(isTimed === true)] as const,
    ),
  };

  const onCall = setup.isTraced ? afterTrace(plan.onCall) : plan.onCall;
  const base = assembleContainer(parts, { ...plan, onExit, onCall }, identity, {
    mounts: allMounts,
    isSupervisor: true,
    questions,
    takeQuietEvents: holds.takeEvents,
    onLine(line) {
      const obstacle = obstacleIn(line, setup.images.get(spec.image), spec);
      if (obstacle !== undefined) plan.onObstacle(obstacle);
    },
    launch() {
      const first = supervisorSetup(setup, plan, identity, mounts, scheduling, layer);
      return typeof first === 'string' ? giveUp(first) : launchSupervisor(setup.supervisor, first);
    },
  });
  const { process, files, end, system } = base;
  const commands = createCommands(kernel, process);
  const volumes = createVolumeCopies(kernel, process, files, mounts);
  const udp = datagrams.socketsOf(process, end, (text) => plan.report('note', text));
  const { pods } = kernel.world;
  const source = { pod: spec.pod, container: spec.name, node: machine.name };
  const own: ContainerCalls = {
    giveUp,
    denied(name) {
      denial = { call: name, atMs: kernel.nowMs() };
      plan.onObstacle(`made the system call ${name}, which the simulator lacks`);
      plan.onDenied(name);
    },
    trace(text) {
      for (const name of text.trimEnd().split('\n'))
        kernel.world.pods.events.emit('call', { pod: spec.pod, name, hash: 0 });
    },
    mapsFiles() {
      needsLastTurn = true;
    },
    spins: (patienceMs) => plan.onSpin(patienceMs + spinSlackMs),
    crashed: (name, signal, wasToldTo) => pods.events.emit('crash', source, name, signal, wasToldTo === 1),
    exceedsMemory: (bytes) => pods.events.emit('excess', source, bytes, spec.memoryLimitBytes),
    held: holds.held,
    reads: (path) => kernel.diskObserver?.read?.(path),
    isSetUp: () => layer?.endSetUp(),
    syncAll: () => disks.sync(machine),
  };
  base.start({
    ...own,
    ...commands.calls,
    ...volumes.calls,
    ...udp.calls,
    ...layer?.calls,
    stopped: () => blocked,
    closeSocket(id: number, isReset: boolean) {
      udp.close(id);
      system.closeSocket(id, isReset);
    },
  });

  function probe(request: ProbeRequest, done: (result: ProbeResult) => void): boolean {
    const { action, timeoutMs } = request;
    if (action.type === 'http' && action.scheme === 'https') {
      if (action.anyStatus) plan.report('warning', 'has an HTTPS hook, whose request was not sent');
      else plan.report('note', 'has an HTTPS probe, which only checks that its port is open');
      return base.container.probe({ ...request, action: { ...action, type: 'tcp' } }, done);
    }
    if (action.type === 'exec') commands.probe(action.command, timeoutMs, done);
    else if (action.type === 'listens' && datagrams.listens(end.ip))
      kernel.after(1, () => done({ outcome: 'success', message: '' }));
    else return base.container.probe(request, done);
    return true;
  }

  return {
    ...base.container,
    probe,
    listFiles: commands.listFiles,
    endSetup() {
      if (isSpared && stallOdds > 0) process.post(['stallOdds', stallOdds]);
      if (isSpared && kernel.holds.isDrawing) holds.allowSurveys();
    },
    exec: (words, done, output) => commands.run(words, outputOf(kernel, { ...plan, isExec: true, output }), done),
    signal() {
      isStopping = true;
      base.container.signal(stopSignalOf(spec, setup.images.get(spec.image)));
    },
    kill(hasPower, closesConnections) {
      base.announceStop(hasPower);
      if (needsLastTurn) process.takeLastTurn();
      base.container.kill(hasPower, closesConnections);
      holds.end();
      udp.closeAll();
      volumes.release();
      commands.endAll();
    },
  };
}

/** A simulated node lacks these files, so a container that mounts them keeps its image's. */
const nodeFiles = /^\/host\/etc\/(localtime|timezone|machine-id|os-release|passwd|group|ssl\/certs(\/.*)?)$/;

const mountsOf = ({ mounts = [] }: ContainerSpec): ContainerMount[] =>
  mounts.filter(({ source }) => !nodeFiles.test(source));

function mountOne(disks: Disks, { isAsUnderDocker }: LinuxSetup, plan: ContainerPlan, given: ContainerMount): Mount {
  const { machine, pod, container } = plan;
  if (isAsUnderDocker && given.source.startsWith('/host/'))
    copyBindSource(disks.hostRoot(machine).volume, resolve(given.source.slice('/host'.length)));
  const mount = disks.mount(machine, pod, container.spec.name, given, 'links');
  if (!isAsUnderDocker || !mount.disk.isInMemory) return mount;
  return { ...mount, inner: [], disk: { ...disks.newLayer(), isInMemory: true } };
}

function* unsimulatedFields({ pod, container: { spec } }: ContainerPlan): Generator<string> {
  const sharesProcesses = spec.processesOf !== undefined && pod.spec.containers.length > 1;
  if (sharesProcesses || spec.hostPID) yield "a shared process namespace (Compose's `pid`)";
  if (spec.stdin || spec.tty) yield 'an open standard input or a terminal';
  if (spec.security?.privileged) yield 'privileged mode';
  if (pod.spec.volumes?.some((volume) => 'image' in volume)) yield 'the files of its image volume';
}

/** Holds calls back until the turn ends, so that the system call that caused a difference is found before its effects. */
function afterTrace(onCall: ContainerPlan['onCall']): ContainerPlan['onCall'] {
  const held: Parameters<typeof onCall>[] = [];
  return (name, hash) => {
    held.push([name, hash]);
    if (name === 'wait' || name === 'exit') for (const call of held.splice(0)) onCall(...call);
  };
}

/** A Dockerfile may also write `3` or `QUIT`. */
function stopSignalOf({ stopSignal }: ContainerSpec, image: LinuxImage | undefined): string | number {
  const given = stopSignal ?? (image?.settings.stopSignal || 'SIGTERM');
  return Number(given) || given.toUpperCase().replace(/^(SIG)?/, 'SIG');
}

/** Or why the container can't start. */
function supervisorSetup(
  { images, isTraced = false, cpus = 1, canStopFaults, reportsFiles }: LinuxSetup,
  plan: ContainerPlan,
  identity: Identity,
  mounts: readonly Mount[],
  scheduling: Pick<SupervisorOptions, 'stallOdds' | 'allowsSurveys' | 'pollingPlaces'>,
  layer: KeptLayer | undefined,
): SupervisorSetup | string {
  const { spec } = plan.container;
  const { seed, hostname, ip } = identity;
  const image = images.get(spec.image);
  if (image === undefined)
    return `has the image ${spec.image}, which no manifest names; add a rule to "images" that matches exactly that`;
  const invocation = invocationOf(image, spec, hostname);
  if (typeof invocation === 'string') return invocation;
  const { words, env, cwd, uid, ...rest } = invocation;
  const targetsOf = (some: typeof mounts): string[] => some.map(({ target }) => resolve('/', ...target)).sort();
  const options: SupervisorOptions = {
    ...rest,
    ...memoryOptions(spec.memoryLimitBytes),
    files: [...rest.files, ...cgroupFiles(spec.memoryLimitBytes, cpus)],
    hasInit: Number(spec.processesOf !== undefined),
    noNewPrivileges: Number(spec.security?.noNewPrivileges === true),
    readOnlyRoot: Number(spec.security?.readOnlyRoot === true),
    readOnlyTargets: targetsOf(mounts.filter(({ isReadOnly }) => isReadOnly)),
    keepsFiles: Number(layer !== undefined),
    adoptedPaths: layer?.adoptedPaths ?? [],
    capabilities: capabilityMask(spec.security?.capabilities),
    owners: image.owners,
    sdkFiles,
    hiddenLibrary,
    uptimeMs: plan.uptimeMs(),
    computeSeconds: computeSecondsMax(),
    ...scheduling,
    cpus,
    ...(canStopFaults && { stopFaultsPath }),
    trace: Number(isTraced),
    ...(reportsFiles && { reportsFiles: 1 }),
  };
  const variables = canStopFaults ? [...env, `${stopFaultsVariable}=${stopFaultsPath}`] : env;
  return [seed, image.root, words, variables, cwd, targetsOf(mounts), hostname, ip, uid, Object.entries(options)];
}
