// A pod's sandbox: the container that holds its network and IPC namespaces.
//
// On the pod network, Docker gives the sandbox no network and Shoal adds the interface, so that Docker's firewall
// rules for its own bridges don't apply. Without a pod network, the sandbox goes on Docker's default bridge.

import { basename } from 'node:path';
import type Dockerode from 'dockerode';
import type { PodIdentity, SandboxFact, SandboxSpec } from '../../../cluster/ports.ts';
import { sandboxImage } from '../images/archive.ts';
import type { SandboxNetwork } from '../../network/podnetwork/sandboxes.ts';
import { seesHostCgroups } from '../shared/cgroup-stats.ts';
import { containerName, sandboxFact } from './facts.ts';
import { containerNameLabel, kubernetesLabels, label, podLabels } from '../shared/labels.ts';
import { createOrAdopt, ignoring, startIfStopped } from './idempotent.ts';
import { allowedScore, sandboxScore } from '../../host/oom-score.ts';
import { isInside, openNetworkNamespace } from '../shared/container-process.ts';
import { setNetworkSysctls, splitSysctls } from './sysctls.ts';
import type { Sysctls } from './sysctls.ts';
import { canCreatePodCgroups, createPodCgroup, podCgroupPath, removePodCgroup } from '../shared/pod-cgroup.ts';
import { featuresOf } from './features.ts';
import { writeHostnameFile } from './hostname-file.ts';
import { hasSystemd } from '../../host/command.ts';
import type { Labels } from '../shared/labels.ts';
import { namespaceCgroupPath } from '../shared/namespace-cgroup.ts';

/** Holds the sysctls of eth0, so that a restarted peer can finish setting the sandbox up. */
const sysctlsLabel = 'dev.shoal.interface-sysctls';
const resolverLabel = 'dev.shoal.docker-resolver';

export const podCgroupLabel = 'dev.shoal.pod-cgroup';

export interface SandboxHost {
  readonly docker: Dockerode;
  readonly owner: string;
  readonly hostIP: string;
  readonly network?: SandboxNetwork | null;
}

/** The sandbox image must be loaded already. */
export async function startSandbox(host: SandboxHost, spec: SandboxSpec, dir: string): Promise<SandboxFact> {
  const name = containerName('POD', spec.pod, spec.attempt);
  if (spec.runtimeHandler !== undefined) await requireRuntime(host.docker, spec.runtimeHandler);
  if (spec.hostNetwork) await host.network?.settled();
  const ip = spec.hostNetwork || spec.isOffline === true ? null : await podAddress(host, name, spec.pod.uid);
  // The pod's rules load while Docker starts the sandbox. `attach` waits for them, and reports a failure.
  if (ip !== null) host.network?.prepare({ uid: spec.pod.uid, ip }).catch(() => undefined);
  const mode = spec.hostNetwork ? 'host' : ip === null && spec.isOffline !== true ? 'bridge' : 'none';
  const bindings = mode === 'bridge' ? portBindings(spec) : {};
  const { atStart, ofInterface } = splitSysctls(spec, mode === 'none');
  const cgroup = await podCgroup(host, spec);
  // Setting up even an empty network takes Docker half of the start. Without it, usage must come from the cgroups.
  const isNetworkDisabled = mode === 'none' && spec.runtimeHandler === undefined && (await seesHostCgroups());
  const container = await createOrAdopt(host.docker, {
    name,
    Image: sandboxImage.name,
    ...(spec.hostNetwork ? {} : { Hostname: spec.hostname }),
    Labels: {
      ...podLabels(host.owner, 'sandbox', spec.pod, spec.attempt),
      ...kubernetesLabels(spec.pod),
      [containerNameLabel]: 'POD',
      ...(ip === null ? {} : { [label.podIP]: ip }),
      ...(spec.dockerResolver && { [resolverLabel]: 'true' }),
      ...(cgroup !== null && { [podCgroupLabel]: cgroup }),
      ...(Object.keys(ofInterface).length > 0 && { [sysctlsLabel]: JSON.stringify(ofInterface) }),
    },
    NetworkDisabled: isNetworkDisabled,
    ExposedPorts: Object.fromEntries(Object.keys(bindings).map((port) => [port, {}])),
    HostConfig: {
      OomScoreAdj: allowedScore(sandboxScore),
      // In a pod that shares its processes, /proc/1/fd/1 is the sandbox's output.
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } },
      NetworkMode: mode,
      IpcMode: 'shareable',
      PortBindings: bindings,
      Runtime: spec.runtimeHandler,
      ...(cgroup !== null && { CgroupParent: cgroup.endsWith('.slice') ? basename(cgroup) : cgroup }),
      SecurityOpt: spec.hidden ? ['seccomp=unconfined'] : [],
      Sysctls: { ...atStart },
    },
  });
  if (isNetworkDisabled) await writeHostnameFile(dir, container.id, spec.hostname);
  await startIfStopped(container);
  const info = await container.inspect();
  await attach(host, info);
  return sandboxFact(info, host.hostIP);
}

/** Reports a sandbox as running only once it is connected, even if the peer died between starting and connecting it. */
export async function observeSandbox(host: SandboxHost, info: Dockerode.ContainerInspectInfo): Promise<SandboxFact> {
  const fact = sandboxFact(info, host.hostIP);
  return attach(host, info).then(
    () => fact,
    () => ({ ...fact, ip: '', running: false }),
  );
}

export async function cgroupPathOf({ docker, owner }: SandboxHost, { namespace, uid }: PodIdentity): Promise<string> {
  const { cgroupDriver } = await featuresOf(docker);
  return podCgroupPath(cgroupDriver, uid, namespaceCgroupPath(cgroupDriver, owner, namespace));
}

async function podCgroup(host: SandboxHost, { pod, resources }: SandboxSpec): Promise<string | null> {
  const path = await cgroupPathOf(host, pod);
  if (resources !== undefined) {
    await createPodCgroup(path, resources);
    return path;
  }
  // Use a pod cgroup only if the peer can remove it later, since Docker only creates it. If there is a pod network, the
  // peer and Docker are known to run on the same host.
  if (!host.network || !canCreatePodCgroups() || !(await seesHostCgroups())) return null;
  return !path.endsWith('.slice') || hasSystemd() ? path : null;
}

/**
 * Removes the pod cgroup named in a sandbox's labels. Other containers' labels aren't trusted, since images can set
 * them.
 */
export async function removeCgroupOf(labels: Labels): Promise<void> {
  if (labels[label.kind] === 'sandbox') await removePodCgroup(labels[podCgroupLabel] ?? '');
}

/** Removes containers that no peer looks after any more, and then their pods' cgroups. */
export async function removeWithCgroups(docker: Dockerode, ids: readonly string[]): Promise<void> {
  const found = (await docker.listContainers({ all: true })).filter(({ Id }) => ids.includes(Id));
  for (const { Id } of found) await docker.getContainer(Id).remove({ force: true, v: true });
  for (const { Labels: labels } of found) await removeCgroupOf(labels);
}

async function requireRuntime(docker: Dockerode, handler: string): Promise<void> {
  const known = Object.keys(((await docker.info()) as { Runtimes?: object }).Runtimes ?? {});
  if (known.includes(handler)) return;
  throw new Error(
    `no runtime for "${handler}" is configured; add it to "runtimes" in Docker's daemon.json ` +
      `(this engine has ${known.join(', ')})`,
  );
}

async function podAddress({ docker, owner, network }: SandboxHost, name: string, uid: string): Promise<string | null> {
  if (!network) return null;
  const filters = { label: [`${label.owner}=${owner}`, label.podIP] };
  const sandboxes = await docker.listContainers({ all: true, filters });
  const existing = sandboxes.find(({ Names }) => Names.includes(`/${name}`))?.Labels[label.podIP];
  const inUse = sandboxes
    .filter(({ State }) => State !== 'exited' && State !== 'dead')
    .map(({ Labels }) => ({ uid: Labels[label.podUid] ?? '', ip: Labels[label.podIP] ?? '' }));
  return existing ?? network.allocate(uid, inUse);
}

/** Stops a sandbox that can't be connected, so that the kubelet replaces it. */
async function attach({ docker, network }: SandboxHost, info: Dockerode.ContainerInspectInfo): Promise<void> {
  const {
    Id: id,
    State: { Pid: pid, Running: running },
    Config: { Labels: labels },
  } = info;
  const ip = labels[label.podIP];
  if (!network || ip === undefined || !running) return;
  try {
    if (!isInside(pid, id)) {
      throw new Error(`the sandbox's process ${pid} has exited or is not visible; run Shoal in Docker's PID namespace`);
    }
    await network.attach({
      id,
      pid,
      ip,
      uid: labels[label.podUid] ?? '',
      ...(resolverLabel in labels && { dockerResolver: true }),
    });
    network.track(ip, () => openNetworkNamespace(pid, id));
    const sysctls = labels[sysctlsLabel];
    // Once the pod has containers they were set, and a privileged one may have changed them since.
    if (sysctls !== undefined && (await isEmpty(docker, id)))
      await setNetworkSysctls(pid, JSON.parse(sysctls) as Sysctls);
  } catch (error) {
    await ignoring([304, 404], docker.getContainer(id).stop({ t: 0 }));
    throw error;
  }
}

async function isEmpty(docker: Dockerode, sandbox: string): Promise<boolean> {
  return (await docker.listContainers({ all: true, filters: { label: [`${label.sandbox}=${sandbox}`] } })).length === 0;
}

/** A container port can have several host ports. */
function portBindings({ ports }: SandboxSpec): Record<string, Dockerode.PortBinding[]> {
  const bindings: Record<string, Dockerode.PortBinding[]> = {};
  for (const { containerPort, protocol, hostIP, hostPort } of ports) {
    if (hostPort === 0) continue;
    const list = (bindings[`${containerPort}/${protocol.toLowerCase()}`] ??= []);
    list.push({ HostIp: hostIP, HostPort: String(hostPort) });
  }
  return bindings;
}
