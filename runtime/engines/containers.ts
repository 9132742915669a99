// Chooses the container runtime: containerd on request, Docker where an engine answers, else the embedded one.

import { dockerClient } from '../host/libraries.ts';
import { withApiVersion } from './docker/api-version.ts';
import type { ContainersEvent, ContainersPort } from '../../cluster/ports.ts';
import type { EngineSettings, RuntimeChoice } from './choice.ts';
import { createDockerRuntime, probeReach } from './docker.ts';
import { processImages } from './images/archive.ts';
import { createProcessRuntime } from './process.ts';
import type { Traffic } from '../network/traffic.ts';
import { installTiny } from './images/install.ts';
import type { Thresholds } from '../../cluster/ports/pressure.ts';
import type { EngineFiles } from '../storage/volumes/node-storage.ts';
import { selectEngine } from './docker/discovery.ts';
import type { RuntimeStorage } from '../host/pressure.ts';
import { dockerStorage, processStorage } from './shared/runtime-storage.ts';
import { containerdPrefix, usesContainerd } from './choice.ts';
import { label } from './shared/labels.ts';
import { atLevel } from '../host/logging.ts';
import type { EngineReach } from '../network/engine-reach.ts';
import type { ClusterImages } from './images/pod-images.ts';
import { hostCgroups } from './shared/host-cgroups.ts';
import type { PodLogs } from './shared/pod-logs.ts';
import type { EngineFeature } from '../../cluster/ports/engine-capabilities.ts';
import { dockerFeatures } from './docker/features.ts';
import { removeWithCgroups } from './docker/sandbox.ts';
import { noRuntime } from '../../cluster/ports/engine-capabilities.ts';

export interface ContainersOptions {
  readonly choice: RuntimeChoice;
  readonly endpoint?: string | undefined;
  /** The engine that this peer's containers ran in last, as in `Settings.engine`. */
  readonly engine: string | null;
  /** The runtime's home. */
  readonly dir: string;
  /** Whose containers: the PeerId. */
  readonly owner: string;
  readonly hostIP: string;
  readonly podNetwork?: Pick<Traffic, 'openBridge' | 'reachesPods'>;
  /** Without it, images come only from registries. */
  readonly images?: ClusterImages;
  /** Without it, log collectors don't find the containers' logs. */
  readonly podLogs?: PodLogs | undefined;
  /** The node's eviction thresholds. */
  readonly thresholds?: Thresholds | undefined;
  readonly deliver: (event: ContainersEvent) => void;
  readonly log: (line: string) => void;
}

export type Containers = ContainersPort & {
  /** As in Node.status.nodeInfo: `docker://20.10.24`. */
  readonly version: string;
  /** Null: none is used. */
  readonly engine: string | null;
  readonly features: readonly EngineFeature[];
  readonly files?: EngineFiles;
  readonly storage: RuntimeStorage;
  close(): Promise<void>;
  /** After `close`: removes what the engine has installed on the host, unless pods of another peer still need it. */
  uninstall?(): Promise<void>;
};

/**
 * Rejects where an engine was asked for by name and has never answered. One that has, and does not now, is
 * waited for: its containers may still run, and this node is not ready until it answers.
 */
export async function openContainers(options: ContainersOptions): Promise<Containers> {
  const { choice, engine } = options;
  if (choice === noRuntime) return openNoEngine(options);
  const wantsContainerd = usesContainerd({ runtime: choice, engine });
  const switches = engine !== null && wantsContainerd !== engine.startsWith(containerdPrefix);
  const open = wantsContainerd ? openContainerd : openDockerOrProcesses;
  const containers = await open({ ...options, engine: switches ? null : engine });
  if (switches) await leaveEngine(options, wantsContainerd ? 'Docker' : 'containerd');
  return containers;
}

/** Whether the peer shares a network with the chosen engine. Null if the question doesn't arise, or nothing answers. */
export async function probeEngineReach(settings: EngineSettings): Promise<EngineReach | null> {
  return settings.runtime === 'process' || settings.runtime === noRuntime || usesContainerd(settings) ? null : probeReach();
}

/** The kubelet admits no pod to such a node. It still asks what runs and what the machine uses, which needs no engine. */
function openNoEngine({ dir, hostIP, deliver, log }: ContainersOptions): Containers {
  const runtime = createProcessRuntime({ dir, deliver, builtins: {}, hostIP, log });
  return Object.assign(runtime, { version: `${noRuntime}://`, storage: processStorage(dir), engine: null, features: [] });
}

async function openContainerd(options: ContainersOptions): Promise<Containers> {
  const { endpoint: socket, owner, dir, hostIP, podNetwork, images, podLogs, deliver, log } = options;
  const { checkContainerd, containerdFeatures } = await import('./containerd/check.ts');
  const { createContainerdRuntime } = await import('./containerd.ts');
  const { version, problems } = await checkContainerd(socket);
  const network = podNetwork?.openBridge(dir);
  if (network === null) problems.push('containerd needs the pod network; run as root, with nftables and iproute2 installed');
  // A peer that has run pods starts in any case, because the cluster may need its vote.
  if (options.engine === null && problems.length > 0) throw new Error(problems.join('\n'));
  for (const problem of problems) log(`warning: ${problem}`);
  const { missing } = hostCgroups();
  if (missing.length > 0) {
    log(`warning: this host has no cgroup controller for ${missing.join(', ')}, so such limits are not enforced; see \`shoal doctor\``);
  }
  const engine = version === null ? options.engine ?? '' : containerdPrefix + version;
  if (version !== null) log(`containers run in containerd ${version}`);
  const runtime = createContainerdRuntime({ socket, owner, dir, hostIP, deliver, network: network ?? null, images, podLogs, log });
  async function uninstall(): Promise<void> {
    const { removeLeftovers } = await import('./containerd/leftovers.ts');
    await removeLeftovers(socket, () => false);
  }
  return Object.assign(runtime, { version: engine, engine, uninstall, features: await containerdFeatures(socket, engine) });
}

/** Without this, the node's pods would run twice, on the same addresses and volumes. */
async function leaveEngine({ dir, endpoint, owner, log }: ContainersOptions, name: 'Docker' | 'containerd'): Promise<void> {
  let removed: number | null = null;
  if (name === 'containerd') {
    const { removeLeftovers } = await import('./containerd/leftovers.ts');
    removed = await removeLeftovers(endpoint, (peer) => peer === owner);
  } else if ('version' in await selectEngine(dir, true)) {
    const docker = withApiVersion(dockerClient());
    const found = await docker.listContainers({ all: true, filters: { label: [`${label.owner}=${owner}`] } });
    await removeWithCgroups(docker, found.map(({ Id }) => Id));
    removed = found.length;
  }
  if (removed === null) log(`warning: ${name} does not answer; if this node's pods still run there, remove them or reboot`);
  else if (removed > 0) log(`the runtime has changed; removed this node's pods from ${name}`);
}

async function openDockerOrProcesses(options: ContainersOptions): Promise<Containers> {
  const { choice, owner, dir, hostIP, images, podLogs, thresholds, deliver, log } = options;
  const discovery = choice === 'process' ? { problem: '--runtime process' }
    : await selectEngine(dir, options.engine !== null);
  const found = 'version' in discovery ? discovery : null, problem = 'problem' in discovery ? discovery.problem : '';
  const engine = found?.version ?? (choice === 'process' ? null : options.engine);
  if (engine !== null) {
    atLevel(log, found === null ? 'warn' : 'info')(found !== null ? `containers run in Docker ${engine}`
      : `Docker ${engine}, in which this peer's containers run, does not answer: the node is not ready until `
        + `it does (start Docker, or use --runtime process): ${problem}`);
    const network = options.podNetwork?.openBridge(dir) ?? null, reachesPods = options.podNetwork?.reachesPods ?? true;
    const runtime = createDockerRuntime({ owner, dir, hostIP, deliver, network, reachesPods, images, podLogs, thresholds });
    const docker = withApiVersion(dockerClient()), features = await dockerFeatures(found && docker, engine, reachesPods);
    return Object.assign(runtime, { version: `docker://${engine}`, storage: dockerStorage(docker, dir), engine, features });
  }
  if ('isSlow' in discovery) throw new Error(`${problem}; try again once \`docker info\` answers, or use --runtime process`);
  if (choice === 'docker') {
    throw new Error(`no Docker engine answers; start one, set DOCKER_HOST, or use --runtime process (${problem})`);
  }
  atLevel(log, 'warn')(`containers run as processes of this machine (no Docker engine is used: ${problem}); `
    + 'they are not isolated from it');
  if (process.env['SYSTEMD_EXEC_PID'] === String(process.pid)) {
    log('under systemd, these pods outlive the peer only with KillMode=process, as in examples/shoal.service');
  }
  const tiny = installTiny(dir);
  const builtins = tiny === null ? {} : Object.fromEntries(processImages.map(({ name, entrypoint,
    command }) =>
    [name, { path: tiny, args: entrypoint.slice(1), defaultArgs: command }]));
  const runtime = createProcessRuntime({
    dir, deliver, builtins, hostIP, log, podLogs,
  });
  return Object.assign(runtime, { version: 'process://1', storage: processStorage(dir, runtime.logOf), engine: null, features: [] });
}
