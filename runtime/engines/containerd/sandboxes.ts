// Creates, finds and removes one peer's pod sandboxes.

import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { SandboxFact, SandboxSpec } from '../../../cluster/ports.ts';
import { openNetworkNamespace } from '../shared/container-process.ts';
import { messageOf } from '../shared/errors.ts';
import { podLabels, podOf } from '../shared/labels.ts';
import type { Labels } from '../shared/labels.ts';
import { sandboxImage } from '../images/archive.ts';
import type { SandboxNetwork } from '../../network/podnetwork/sandboxes.ts';
import { cgroupParents } from './cgroups.ts';
import { CriError, nullIfGone } from './client.ts';
import type { CriClient } from './client.ts';
import { ensureCni, withLink } from './cni.ts';
import { readDaemonConfig } from './daemon-config.ts';
import { loadBuiltin } from './images.ts';
import { kubernetesLabels, label } from './labels.ts';
import { namespaceMode, profileType, sandboxReady } from './messages.ts';
import type { Sandbox, SandboxConfig } from './messages.ts';
import { canCreatePodCgroups, createPodCgroup, podCgroupPath, removePodCgroup } from '../shared/pod-cgroup.ts';
import { freeIdRange, idsPerPod, userNamespaceOf } from './user-namespaces.ts';
import { thawed } from '../../host/thawed.ts';
import { namespaceCgroupPath, startingIn } from '../shared/namespace-cgroup.ts';

export interface SandboxOptions {
  /** The PeerId. Only sandboxes and containers labelled with it are seen. */
  readonly owner: string;
  readonly hostIP: string;
  /** Holds the containers' logs and termination messages. */
  readonly dir: string;
  /** Without it, only pods on the host's network can start. */
  readonly network: SandboxNetwork | null;
}

/** Lets any user bind low ports and ping, as Docker and containerd 2 do by default. */
const networkSysctls = { 'net.ipv4.ip_unprivileged_port_start': '0', 'net.ipv4.ping_group_range': '0 2147483647' };

/**
 * Caps a sandbox's labels and annotations, because the list of all sandboxes includes them and must fit in one gRPC
 * message.
 */
const metadataBytesMax = 16 * 1024;

const imageTrustedMs = 86_400_000;

export class Sandboxes {
  readonly #cri: CriClient;
  readonly #options: SandboxOptions;
  readonly #loadImage: () => Promise<unknown>;
  /** The addresses of sandboxes being created, which containerd doesn't list yet. */
  readonly #reserved = new Set<string>();
  /** The first host ID of each user namespace, by pod. A list may be older than a sandbox that was created meanwhile. */
  readonly #idRanges = new Map<string, string>();
  #imageSeenAtMs = -Infinity;

  constructor(
    cri: CriClient,
    options: SandboxOptions,
    loadImage = (): Promise<unknown> => loadBuiltin(cri, sandboxImage),
  ) {
    this.#loadImage = loadImage;
    this.#cri = cri;
    this.#options = options;
  }

  async list(id?: string): Promise<Sandbox[]> {
    const filter = { id, labels: { [label.owner]: this.#options.owner } };
    return (await this.#cri.call('ListPodSandbox', { filter })).sandboxes;
  }

  async get(id: string): Promise<Sandbox> {
    const [sandbox] = await this.list(id);
    if (sandbox?.id !== id) throw new CriError('NOT_FOUND', `no such sandbox: ${id}`);
    return sandbox;
  }

  async create(spec: SandboxSpec): Promise<SandboxFact> {
    const { pod, attempt, hostNetwork, runtimeHandler = '' } = spec;
    const { owner, network } = this.#options;
    const [sandboxes, daemon] = await Promise.all([this.list(), readDaemonConfig(this.#cri)]);
    const facts = sandboxes.map((sandbox) => this.factOf(sandbox));
    const existing = facts.find((fact) => fact.pod.uid === pod.uid && fact.attempt === attempt);
    if (existing !== undefined) return existing;
    const driver = daemon.cgroupDrivers.get(runtimeHandler);
    if (driver === undefined) {
      throw new Error(
        `no runtime for "${runtimeHandler}" is configured; add it to the runtimes in containerd's config.toml`,
      );
    }
    const parent = namespaceCgroupPath(driver, owner, pod.namespace);
    const cgroup = canCreatePodCgroups() ? podCgroupPath(driver, pod.uid, parent) : cgroupParents[driver];
    const labels = {
      ...usersLabels(spec),
      ...podLabels(owner, 'sandbox', pod, attempt),
      ...kubernetesLabels(pod),
      [label.cgroupParent]: cgroup,
    };
    if (hostNetwork) {
      await network?.settled();
      return this.#run(spec, labels);
    }

    const inUse = sandboxes.filter(({ state }) => state === sandboxReady).flatMap((sandbox) => leaseOf(sandbox) ?? []);
    const ip = await network?.allocate(pod.uid, inUse);
    if (!network || !ip) throw new Error("containerd needs the pod network, which is not set up; see the peer's log");
    if (this.#reserved.has(ip)) throw new Error("no IP addresses available in this node's pod subnet");
    this.#reserved.add(ip);
    try {
      const users = spec.userNamespace && { [label.firstHostId]: this.#reserveIds(pod.uid, sandboxes) };
      const lease = { uid: pod.uid, ip };
      const [bridge] = await Promise.all([network.prepare(lease), ensureCni(this.#cri, daemon)]);
      const networkLabels = { [label.podIP]: ip, [label.hostname]: spec.hostname };
      const target = spec.isOffline === true ? { ...bridge, name: '-' } : bridge;
      const fact = await withLink(target, { ...lease, dockerResolver: spec.dockerResolver }, () =>
        this.#run(spec, { ...labels, ...networkLabels, ...users }),
      );
      this.#track(fact.id, ip);
      return fact;
    } finally {
      this.#reserved.delete(ip);
    }
  }

  /** containerd pulls its sandbox image with the first sandbox, and version 2 doesn't say which image that is. */
  async hasImage(): Promise<boolean> {
    if ((await this.list()).length > 0) this.#imageSeenAtMs = performance.now();
    return performance.now() - this.#imageSeenAtMs < imageTrustedMs;
  }

  async fetchImage(): Promise<void> {
    if (await this.hasImage()) return;
    const pod = { namespace: 'kube-system', name: 'sandbox-image', uid: crypto.randomUUID() };
    const { id } = await this.create({ pod, attempt: 0, hostname: '', hostNetwork: true, ports: [] });
    this.#imageSeenAtMs = performance.now();
    await this.remove(id);
  }

  async stop(id: string): Promise<SandboxFact> {
    await this.#cri.call('StopPodSandbox', { id });
    const sandbox = await this.get(id);
    await removePodCgroup(cgroupOf(sandbox.labels));
    return this.factOf(sandbox);
  }

  async remove(id: string): Promise<void> {
    const sandbox = await nullIfGone(this.get(id));
    if (sandbox === null) return;
    await nullIfGone(this.#cri.call('RemovePodSandbox', { id }));
    await thawed(this.dirOf(sandbox.labels));
    await rm(this.dirOf(sandbox.labels), { recursive: true, force: true });
    this.#idRanges.delete(podOf(sandbox.labels).uid);
    await removePodCgroup(cgroupOf(sandbox.labels));
  }

  #reserveIds(uid: string, listed: readonly Sandbox[]): string {
    const taken = [...this.#idRanges.values(), ...listed.flatMap(({ labels }) => labels[label.firstHostId] ?? [])];
    const range = this.#idRanges.get(uid) ?? freeIdRange(taken);
    this.#idRanges.set(uid, range);
    return range;
  }

  /** Records a running sandbox's address. If the node has lost that address, stops the sandbox so that it is replaced. */
  async adopt(sandbox: Sandbox): Promise<SandboxFact> {
    const fact = this.factOf(sandbox);
    const lease = fact.running ? leaseOf(sandbox) : null;
    if (lease === null) return fact;
    if (this.#options.network?.adopt(lease) === false) return this.stop(sandbox.id);
    this.#track(sandbox.id, lease.ip);
    return fact;
  }

  #track(id: string, ip: string): void {
    this.#options.network?.track(ip, async () => {
      const pid = await nullIfGone(sandboxPid(this.#cri, id));
      return pid === null ? null : openNetworkNamespace(pid, id);
    });
  }

  factOf({ id, state, createdAtNs, labels }: Sandbox): SandboxFact {
    const running = state === sandboxReady;
    const podIP = labels[label.podIP];
    return {
      id,
      pod: podOf(labels),
      attempt: Number(labels[label.attempt]),
      running,
      ip: podIP === undefined ? this.#options.hostIP : running ? podIP : '',
      createdAtMs: Math.max(0, Math.floor(createdAtNs / 1e6)),
    };
  }

  dirOf(labels: Labels): string {
    return resolve(this.#options.dir, 'logs', encodeURIComponent(`${labels[label.podUid]}_${labels[label.attempt]}`));
  }

  /** CRI wants the sandbox's configuration again with each of its containers. */
  configOf(labels: Labels, linux: SandboxConfig['linux']): SandboxConfig {
    return {
      metadata: { ...podOf(labels), attempt: Number(labels[label.attempt]) },
      hostname: labels[label.hostname],
      logDirectory: this.dirOf(labels),
      labels,
      linux: { cgroupParent: labels[label.cgroupParent], ...linux },
    };
  }

  async #run(spec: SandboxSpec, labels: Labels): Promise<SandboxFact> {
    const mode = (ofHost = false): number => (ofHost ? namespaceMode.node : namespaceMode.pod);
    const users = userNamespaceOf(labels);
    const config = this.configOf(labels, {
      sysctls: {
        ...(spec.hostNetwork ? {} : networkSysctls),
        ...(users && { 'net.ipv4.ping_group_range': `0 ${idsPerPod - 1}` }),
        ...spec.sysctls,
      },
      security: {
        namespaces: { network: mode(spec.hostNetwork), pid: mode(spec.hostPID), ipc: mode(spec.hostIPC), users },
        seccomp: { type: spec.hidden ? profileType.unconfined : profileType.runtimeDefault },
      },
    });
    // containerd 2 doesn't say which sandbox image it uses, so Shoal's own has to be there in any case.
    const advice = await this.#loadImage().then(
      () => `to do without a registry, make ${sandboxImage.name} the sandbox image in containerd's config.toml`,
      messageOf,
    );
    try {
      const request = { config: { ...config, annotations: bounded(spec.annotations) }, handler: spec.runtimeHandler };
      const { id } = await startingIn(cgroupOf(labels), async () => {
        if (spec.resources !== undefined) await createPodCgroup(cgroupOf(labels), spec.resources);
        return this.#cri.call('RunPodSandbox', request);
      });
      return this.factOf(await this.get(id));
    } catch (error) {
      await removePodCgroup(cgroupOf(labels)).catch(() => undefined);
      throw messageOf(error).includes('sandbox image') ? new Error(`${messageOf(error)}; ${advice}`) : error;
    }
  }
}

/** The sandbox's process ID, or null if the sandbox isn't running. */
export async function sandboxPid(cri: CriClient, id: string): Promise<number | null> {
  return (await sandboxInfo(cri, id)).pid || null;
}

export async function sandboxInfo(cri: CriClient, id: string): Promise<{ pid?: number; image?: string }> {
  const { info } = await cri.call('PodSandboxStatus', { id, verbose: true });
  return JSON.parse(info['info'] ?? '{}') as { pid?: number; image?: string };
}

const cgroupOf = (labels: Labels): string => labels[label.cgroupParent] ?? '';

/**
 * The pod's labels, minus `dev.shoal.*`. Users must not set those labels, because the peer reads a sandbox's address
 * and user namespace from them.
 */
function usersLabels({ labels = {} }: SandboxSpec): Labels {
  return bounded(Object.fromEntries(Object.entries(labels).filter(([key]) => !key.startsWith('dev.shoal.'))));
}

/** Drops the largest entries until the rest fit in `metadataBytesMax`. */
function bounded(entries: Labels = {}): Labels {
  const sizeOf = ([key, value]: [string, string]): number => Buffer.byteLength(key + value);
  const kept: Record<string, string> = {};
  let bytes = 0;
  for (const entry of Object.entries(entries).sort((a, b) => sizeOf(a) - sizeOf(b))) {
    bytes += sizeOf(entry);
    if (bytes <= metadataBytesMax) kept[entry[0]] = entry[1];
  }
  return kept;
}

function leaseOf({ labels }: Sandbox): { uid: string; ip: string } | null {
  const ip = labels[label.podIP];
  return ip === undefined ? null : { uid: podOf(labels).uid, ip };
}
