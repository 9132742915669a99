// The containers port on Docker, through dockerode (Podman's socket speaks the same API).
//
// One sandbox container per pod holds the pod's network and IPC namespaces; the pod's containers join them.
// What always holds: only what carries this peer's label is seen or touched; making what exists adopts it;
// the engine's events are a hint that makes us look (inspect), never the truth themselves.

import type Dockerode from 'dockerode';
import { dockerClient } from '../host/libraries.ts';
import type {
  ContainerFact, ContainerResources, ContainerSpec, ContainersEvent, ContainersPort, RuntimeCall, RuntimeFailure, SandboxSpec,
} from '../../cluster/ports.ts';
import { withApiVersion } from './docker/api-version.ts';
import { engineFiles } from './docker/engine-files.ts';
import { containerName, failureOf, sandboxFact } from './docker/facts.ts';
import { messageOf, statusOf } from './shared/errors.ts';
import { containerNameLabel, kubernetesLabels, label, podLabels } from './shared/labels.ts';
import { createDockerFlows } from './docker/flows.ts';
import { createOrAdopt, ignoring, startIfStopped } from './docker/idempotent.ts';
import { dockerImageDisk } from './docker/image-disk.ts';
import { DamagedImage } from './images/damaged-image.ts';
import { imageVolumesText, inspectedImageText } from './images/inspected-image.ts';
import { dockerImages, describeImage, repoDigestsOf } from './docker/images.ts';
import { hostnameMounts, removeHostnameFile } from './docker/hostname-file.ts';
import { openDockerLog } from './docker/logs.ts';
import { confinement } from './docker/confinement.ts';
import { ConfigProblem } from './shared/non-root.ts';
import { openMessages } from './docker/messages.ts';
import type { Messages } from './docker/messages.ts';
import { mountConfig } from './docker/mounts.ts';
import { openFileLimits } from './docker/open-files.ts';
import { ulimitsOf } from './shared/ulimits.ts';
import { inspectReach } from './docker/reach.ts';
import type { EngineReach } from '../network/engine-reach.ts';
import { cgroupPathOf, observeSandbox, podCgroupLabel, removeCgroupOf, startSandbox } from './docker/sandbox.ts';
import { dockerUsage } from './docker/usage.ts';
import { watchEngine } from './docker/watch.ts';
import type { SandboxNetwork } from '../network/podnetwork/sandboxes.ts';
import type { EngineFiles } from '../storage/volumes/node-storage.ts';
import { allowedScore } from '../host/oom-score.ts';
import { cpuPeriodUs, cpuQuotaUs, cpuShares } from '../../cluster/objects/values/cgroup-values.ts';
import { allImages, removableImages, removeImage } from './images/own-images.ts';
import { podImages } from './images/pod-images.ts';
import type { ClusterImages, PodImages } from './images/pod-images.ts';
import { openPulledImages } from './images/pulled-images.ts';
import { createEnginePort } from './shared/engine-port.ts';
import type { Done } from './shared/engine-port.ts';
import type { OwnImages } from './images/own-images.ts';
import { featuresOf, forgetFeatures } from './docker/features.ts';
import { setOomGroup } from './docker/oom-group.ts';
import { imageRef } from './images/image-ref.ts';
import type { PodLogs } from './shared/pod-logs.ts';
import { startingIn } from './shared/namespace-cgroup.ts';
import { weighPodOf } from './shared/pod-cgroup.ts';
import type { Thresholds } from '../../cluster/ports/pressure.ts';
import { graceSecondsOf } from './shared/grace.ts';
import { writtenFiles } from './shared/written-files.ts';

export interface DockerOptions {
  /** The engine's socket; default: DOCKER_HOST or /var/run/docker.sock. */
  readonly socketPath?: string;
  /** Whose containers: the PeerId. */
  readonly owner: string;
  /** The machine's own address, which pods on its network have. */
  readonly hostIP: string;
  /** Where the containers' termination messages are kept. */
  readonly dir: string;
  /** Without a pod network, sandboxes go on Docker's default bridge. */
  readonly network?: SandboxNetwork | null;
  /** False if this process can't connect to pod addresses, as with Docker Desktop. */
  readonly reachesPods?: boolean;
  readonly images?: ClusterImages | undefined;
  /** Without it, log collectors don't find the containers' logs. */
  readonly podLogs?: PodLogs | undefined;
  readonly thresholds?: Thresholds | undefined;
  readonly deliver: (event: ContainersEvent) => void;
}

export interface DockerRuntime extends ContainersPort { readonly files: EngineFiles; close(): Promise<void> }

/** Does an engine answer, and which? Null where none does. */
export async function probeDocker(
  socketPath?: string,
): Promise<{ version: string; architecture: string } | null> {
  try {
    const version = await engine(socketPath).version();
    return { version: version.Version, architecture: version.Arch };
  } catch {
    return null;
  }
}

/** Null where no engine answers. */
export function probeReach(socketPath?: string): Promise<EngineReach | null> {
  return inspectReach(withApiVersion(engine(socketPath)));
}

export function createDockerRuntime(options: DockerOptions): DockerRuntime {
  const docker = withApiVersion(engine(options.socketPath)), messages = openMessages(docker, options.dir);
  const { owner, hostIP, dir, podLogs, network = null } = options;
  const disk = dockerImageDisk(docker, owner, (id) => remove(machine, id), options.thresholds);
  const own = { store: dockerImages(docker), pulled: openPulledImages(options.dir), disk };
  const machine: Machine = {
    docker, owner, hostIP, dir, messages, network, podLogs, ...own, images: podImages(own, options.dir, options.images),
  };
  const watch = watchEngine(machine, (event) => {
    if (event.type === 'runtime-health') forgetFeatures(docker);
    options.deliver(event);
  });
  let closed = false;
  const deliver = (event: ContainersEvent): void => { if (!closed) options.deliver(event); };
  const { closeStreams, ...port } = createEnginePort({
    deliver, asFailure,
    perform: (call, signal) => perform(machine, call, signal),
    openLog: (id, ...reader) => openDockerLog(docker.getContainer(id), ...reader),
    flows: createDockerFlows(docker, deliver, options.reachesPods),
  });
  return {
    ...port,
    name: 'docker',
    files: engineFiles(docker, options.owner, (image) => machine.images.local(image).name, machine.images.loadSandboxImage),
    async close() {
      closed = true;
      closeStreams();
      await watch.close();
      await machine.images.close();
    },
  };
}

function engine(socketPath?: string): Dockerode {
  return socketPath === undefined ? dockerClient() : dockerClient({ socketPath });
}

/** The engine, whose containers are meant, where they run, and where their last words are. */
interface Machine extends OwnImages {
  readonly docker: Dockerode;
  readonly owner: string;
  readonly hostIP: string;
  readonly dir: string;
  readonly messages: Messages;
  readonly images: PodImages;
  readonly network: SandboxNetwork | null;
  readonly podLogs: PodLogs | undefined;
}

async function perform(machine: Machine, call: RuntimeCall, signal?: AbortSignal): Promise<Done> {
  const { docker } = machine;
  switch (call.call) {
    case 'pull': return machine.images.pull(call, signal);
    case 'image': {
      if (!call.inspect) return { value: await machine.images.find(call) };
      const local = machine.images.local(call.image);
      return { value: inspectedImageText(local, await describeImage(docker, local.name)) };
    }
    case 'image-volumes': return { value: imageVolumesText(await describeImage(docker, machine.images.local(call.image).name)) };
    case 'written-files': return { value: await writtenFiles((await docker.getContainer(call.id).inspect()).State.Pid, call) };
    case 'create-sandbox': return createSandbox(machine, call.sandbox);
    case 'create-container': return createContainer(machine, call.container);
    case 'start-container': return start(machine, call.id);
    case 'stop-container': return stop(docker, call.id, call.graceMs);
    case 'remove-container': return remove(machine, call.id);
    case 'stop-sandbox': return stopSandbox(machine, call.id);
    case 'remove-sandbox': return removeSandbox(machine, call.id);
    case 'list': return list(machine);
    case 'usage': return { value: '', usage: await dockerUsage(docker, machine.owner, call.detailed) };
    case 'update-container': return update(machine, call.id, call.resources);
    case 'list-images': return { value: '', images: await (call.all ? allImages(machine) : removableImages(machine)) };
    case 'remove-image': return removeImage(machine, call.id).then(() => ({ value: call.id }));
  }
}

// ── sandboxes and containers ─────────────────────────────────────────────────────────────────────────────

async function createSandbox(machine: Machine, spec: SandboxSpec): Promise<Done> {
  await machine.images.loadSandboxImage();
  const sandbox = await startingIn(await cgroupPathOf(machine, spec.pod), () => startSandbox(machine, spec, machine.dir));
  return { value: sandbox.id, sandbox };
}

async function createContainer({ docker, owner, dir, messages, pulled, images }: Machine, spec: ContainerSpec): Promise<Done> {
  const local = images.local(spec.image);
  const shared = `container:${spec.sandbox}`, name = containerName(spec.name, spec.pod, spec.attempt);
  const message = await messages.mount(name, spec);
  const mounts = [...spec.mounts ?? [], ...hostnameMounts(dir, spec), ...message === null ? [] : [
    { source: message.Source, target: message.Target, readOnly: false, relabel: true } as const,
  ]];
  const [{ seLinux }, repoDigests] = await Promise.all([featuresOf(docker), repoDigestsOf(docker, local.name)]);
  const { user, ...confined } = await confinement(docker, { ...spec, image: local.name });
  const sandbox = await docker.getContainer(spec.sandbox).inspect();
  const podCgroup = sandbox.Config.Labels[podCgroupLabel];
  // Docker would create a container that can never start, and that would count as one more restart.
  if (!sandbox.State.Running) throw new Error(`sandbox ${spec.sandbox} is not running`);
  pulled.used(spec.image);
  const container = await createOrAdopt(docker, {
    name,
    Image: local.name,
    ...spec.command.length > 0 ? { Entrypoint: [...spec.command] } : {},
    ...spec.args.length > 0 ? { Cmd: [...spec.args] } : spec.command.length > 0 ? { Cmd: [] } : {},
    ...spec.workingDir === '' ? {} : { WorkingDir: spec.workingDir },
    ...user === '' ? {} : { User: user },
    Env: spec.env.map(({ name, value }) => `${name}=${value}`),
    Healthcheck: { Test: ['NONE'] },
    ...spec.stopSignal === undefined ? {} : { StopSignal: spec.stopSignal },
    ...spec.stopTimeoutMs === undefined ? {} : { StopTimeout: graceSecondsOf(spec.stopTimeoutMs) },
    OpenStdin: spec.stdin, StdinOnce: spec.stdin && spec.stdinOnce === true, Tty: spec.tty,
    Labels: {
      ...podLabels(owner, 'container', spec.pod, spec.attempt),
      [label.container]: spec.name, [label.sandbox]: spec.sandbox, [label.image]: spec.image,
      ...kubernetesLabels(spec.pod), [containerNameLabel]: spec.name,
      // A container inherits its image's labels, so these are set even if they are empty.
      [label.weighedCgroup]: spec.inPodCgroup ? '' : podCgroup ?? '',
      [label.imageRef]: local.ref ?? imageRef(spec.image, repoDigests) ?? '',
      ...spec.terminationMessagePolicy === 'FallbackToLogsOnError' ? { [label.messageFromLog]: 'true' } : {},
    },
    HostConfig: {
      NetworkMode: shared, IpcMode: spec.hostIPC === true ? 'host' : shared,
      ...spec.hostPID === true ? { PidMode: 'host' } : {},
      ...spec.processesOf === undefined ? {} : { PidMode: `container:${spec.processesOf}` },
      ...confined,
      ...await mountConfig(mounts, seLinux),
      ...deviceConfig(spec),
      Ulimits: ulimitConfig(spec),
      OomScoreAdj: allowedScore(spec.oomScoreAdj),
      Runtime: spec.usesSandboxHandler ? sandbox.HostConfig.Runtime : undefined, PidsLimit: spec.pidsLimit,
      CgroupParent: podCgroup ? sandbox.HostConfig.CgroupParent : undefined,
      ...limitsOf(spec),
      LogConfig: { Type: 'json-file', Config: { 'max-size': '10m', 'max-file': '2' } },
    },
  });
  return { value: container.id };
}

function ulimitConfig(spec: ContainerSpec): Dockerode.Ulimit[] {
  const own = ulimitsOf(spec).map(({ name, soft, hard }) => ({ Name: name, Soft: soft, Hard: hard }));
  return own.some(({ Name }) => Name === 'nofile') ? own : [...openFileLimits(), ...own];
}

function deviceConfig({ devices = [], cdiDevices = [], annotations }: ContainerSpec): Dockerode.HostConfig {
  return {
    Devices: devices.map(({ source, target, permissions }) => ({ PathOnHost: source, PathInContainer: target, CgroupPermissions: permissions })),
    ...cdiDevices.length > 0 && { DeviceRequests: [{ Driver: 'cdi', DeviceIDs: [...cdiDevices] }] },
    ...annotations && { Annotations: annotations },
  };
}

function limitsOf(resources: ContainerResources): Dockerode.HostConfig {
  const { cpuRequestMilli, cpuLimitMilli: cpu, memoryLimitBytes: memory } = resources;
  return {
    CpuShares: cpuShares(cpuRequestMilli),
    ...cpu > 0 ? { CpuPeriod: cpuPeriodUs, CpuQuota: cpuQuotaUs(cpu) } : {},
    // No swap on top of it, as in Kubernetes.
    ...memory > 0 ? { Memory: memory, MemorySwap: memory } : {},
  };
}

async function update({ docker, messages }: Machine, id: string, resources: ContainerResources): Promise<Done> {
  const container = docker.getContainer(id);
  await container.update(limitsOf(resources));
  const info = await container.inspect();
  await weighDockerPod(docker, info);
  return { value: id, container: await messages.factOf(info) };
}

async function start(machine: Machine, id: string): Promise<Done> {
  const container = machine.docker.getContainer(id);
  await startIfStopped(container);
  return { value: id, container: await adopt(machine, await container.inspect()) };
}

function weighDockerPod(docker: Dockerode, known: Dockerode.ContainerInspectInfo): Promise<void> {
  return weighPodOf(known.Config.Labels, async (id) => {
    const info = id === known.Id ? known : await docker.getContainer(id).inspect();
    return info.HostConfig.CpuShares ?? 0;
  });
}

/** What follows a container's start. A list repeats it: the peer may have died, and systemd resets cgroups when it reloads. */
async function adopt({ docker, messages, podLogs }: Machine, info: Dockerode.ContainerInspectInfo): Promise<ContainerFact> {
  await setOomGroup(info);
  if (info.State.Running) await weighDockerPod(docker, info);
  const fact = await messages.factOf(info);
  podLogs?.publish(fact, info.LogPath);
  return fact;
}

async function stop(docker: Dockerode, id: string, graceMs: number): Promise<Done> {
  const container = docker.getContainer(id);
  await ignoring([304, 404], container.stop({ t: graceSecondsOf(graceMs) }));
  return { value: id };
}

async function remove(machine: Machine, id: string): Promise<Done> {
  const info = await inspected(machine.docker, id);
  if (info !== null) await erase(machine, id, info.Name);
  if (info !== null) await removeCgroupOf(info.Config.Labels);
  return { value: id };
}

/** Null where it is gone. */
async function inspected(docker: Dockerode, id: string): Promise<Dockerode.ContainerInspectInfo | null> {
  try {
    return await docker.getContainer(id).inspect();
  } catch (error) {
    if (statusOf(error) === 404) return null;
    throw error;
  }
}

/** 404: gone already; 409: its removal is under way. */
async function erase({ docker, messages, podLogs }: Machine, id: string, name: string): Promise<void> {
  await ignoring([404, 409], docker.getContainer(id).remove({ force: true, v: true }));
  podLogs?.withdraw(id);
  await messages.drop(name);
}

async function stopSandbox({ docker, hostIP }: Machine, id: string): Promise<Done> {
  await stop(docker, id, 0);
  const info = await docker.getContainer(id).inspect();
  await removeCgroupOf(info.Config.Labels);
  return { value: id, sandbox: sandboxFact(info, hostIP) };
}

async function removeSandbox(machine: Machine, id: string): Promise<Done> {
  const { docker, owner } = machine;
  const inside = await docker.listContainers({
    all: true, filters: { label: [`${label.owner}=${owner}`, `${label.sandbox}=${id}`] },
  });
  for (const { Id, Names: [name = ''] } of inside) await erase(machine, Id, name);
  await removeHostnameFile(machine.dir, id);
  return remove(machine, id);
}

async function list(machine: Machine): Promise<Done> {
  const { docker, owner, podLogs } = machine;
  const found = await docker.listContainers({ all: true, filters: { label: [`${label.owner}=${owner}`] } });
  const sandboxes = [], containers = [];
  for (const { Id: id } of found) {
    const info = await docker.getContainer(id).inspect().catch((error: unknown) => {
      if (statusOf(error) === 404) return null;
      throw error;
    });
    if (info === null) continue;
    if (info.Config.Labels[label.kind] === 'sandbox') {
      sandboxes.push(await observeSandbox(machine, info));
      continue;
    }
    containers.push(await adopt(machine, info));
  }
  podLogs?.sweep(containers);
  return { value: '', list: { sandboxes, containers } };
}

// ── failures ─────────────────────────────────────────────────────────────────────────────────────────────

function asFailure(error: unknown, call: RuntimeCall): RuntimeFailure {
  if (error instanceof DamagedImage && call.call === 'image') return failureOf(error, 'ErrImagePull');
  switch (call.call) {
    case 'pull': return pullFailure(error, call.image);
    case 'create-sandbox': return failureOf(error, 'CreatePodSandboxError');
    case 'create-container': return failureOf(error,
      error instanceof ConfigProblem ? 'CreateContainerConfigError' : 'CreateContainerError');
    // A program that is not in the image is a 404 too.
    case 'start-container':
      return failureOf(error, /no such container/i.test(messageOf(error)) ? 'NotFound' : 'RunContainerError');
    default: return failureOf(error, statusOf(error) === 404 ? 'NotFound' : 'RuntimeUnavailable');
  }
}

function pullFailure(error: unknown, image: string): RuntimeFailure {
  const message = messageOf(error);
  if (/invalid reference format|repository name must be/.test(message)) {
    const text = `Failed to apply default image tag "${image}": couldn't parse image name: ${message}`;
    return { reason: 'InvalidImageName', message: text, retry: false };
  }
  return failureOf(error, 'ErrImagePull');
}
