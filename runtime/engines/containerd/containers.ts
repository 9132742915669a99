// Creates, finds and removes one peer's containers. Each has a directory with its termination message.

import { mkdir, rm } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../../cluster/limits.ts';
import { milliOfQuota, milliOfShares } from '../../../cluster/objects/values/cgroup-values.ts';
import type { ContainerFact, ContainerResources, ContainerSpec } from '../../../cluster/ports.ts';
import { isInside } from '../shared/container-process.ts';
import { createUserCache } from '../shared/container-users.ts';
import { containerNameLabel, podLabels, podOf } from '../shared/labels.ts';
import type { Labels } from '../shared/labels.ts';
import { createMessageFile, firstBytes, logBytesMax, logLinesMax } from '../shared/termination-message.ts';
import { isSlice, limitPids } from './cgroups.ts';
import { CriError, hasCode, nullIfGone } from './client.ts';
import type { CriClient } from './client.ts';
import { containerConfig, resourcesOf } from './container-config.ts';
import { ctrFlags, findImage } from './images.ts';
import { kubernetesLabels, label } from './labels.ts';
import type { LogFiles } from './log-files.ts';
import { containerState } from './messages.ts';
import type { Container } from './messages.ts';
import type { Sandboxes } from './sandboxes.ts';
import { imageRef } from '../images/image-ref.ts';
import type { LocalImage } from '../images/pod-images.ts';
import { hostCgroups } from '../shared/host-cgroups.ts';
import { removeLog } from '../shared/pod-logs.ts';
import type { PodLogs } from '../shared/pod-logs.ts';
import type { Ulimit } from '../../../cluster/objects/records/projects/process-limits.ts';
import { ulimitsOf } from '../shared/ulimits.ts';
import { withUlimits } from './ulimits.ts';
import { userNamespaceOf } from './user-namespaces.ts';
import { graceSecondsOf } from '../shared/grace.ts';
import { runTool } from '../../host/command.ts';
import { signalNumbers } from '../../../cluster/objects/values/signals.ts';
import { MissedOomKills } from '../shared/missed-oom-kills.ts';
import { isPodCgroup, weighPodOf } from '../shared/pod-cgroup.ts';
import { thawed } from '../../host/thawed.ts';

const messageFile = 'termination-message';
/** The name of a log that is in its container's directory, as in earlier releases. */
const ownLog = 'log';

const dirOf = ({ labels, logPath }: Container): string => labels[label.dir] ?? dirname(logPath);

/** What a container has on disk outside containerd. */
export const filesOf = (container: Container): string[] => [
  dirOf(container),
  ...(basename(container.logPath) === ownLog ? [] : [container.logPath, `${container.logPath}.1`]),
];

export class Containers {
  readonly #cri: CriClient;
  readonly #owner: string;
  readonly #sandboxes: Sandboxes;
  readonly #logs: LogFiles;
  readonly #podLogs: PodLogs | undefined;
  readonly #userOf = createUserCache();
  readonly #missed = new MissedOomKills();

  constructor(cri: CriClient, owner: string, sandboxes: Sandboxes, logs: LogFiles, podLogs?: PodLogs) {
    this.#cri = cri;
    this.#owner = owner;
    this.#sandboxes = sandboxes;
    this.#logs = logs;
    this.#podLogs = podLogs;
  }

  async list(): Promise<ContainerFact[]> {
    const ids = await this.#idsWith({ [label.owner]: this.#owner });
    const containers = await Promise.all(ids.map((id) => nullIfGone(this.get(id))));
    const facts = await Promise.all(
      containers.filter((container) => container !== null).map((container) => this.#published(container)),
    );
    this.#podLogs?.sweep(facts);
    return facts;
  }

  async get(id: string): Promise<Container> {
    const container = (await nullIfGone(this.#cri.call('ContainerStatus', { id })))?.container;
    if (container?.labels[label.owner] !== this.#owner) throw new CriError('NOT_FOUND', `no such container: ${id}`);
    this.#logs.observe(container);
    return container;
  }

  /** Whether its processes show in this peer's /proc. */
  async isLocal(id: string): Promise<boolean> {
    return isInside(await this.pidOf(id), id);
  }

  /** 0 unless it runs. */
  async pidOf(id: string): Promise<number> {
    const { info } = await this.#cri.call('ContainerStatus', { id, verbose: true });
    const { pid = 0 } = JSON.parse(info['info'] ?? '{}') as { pid?: number };
    return pid;
  }

  async create(spec: ContainerSpec, local: LocalImage = { name: spec.image }): Promise<string> {
    const identity = {
      ...podLabels(this.#owner, 'container', spec.pod, spec.attempt),
      [label.container]: spec.name,
      [label.sandbox]: spec.sandbox,
    };
    const [[existing], sandbox, image] = await Promise.all([
      this.#idsWith(identity),
      this.#sandboxes.get(spec.sandbox),
      findImage(this.#cri, local.name),
    ]);
    if (existing !== undefined) return existing;
    if (image === null) throw new Error(`No such image: ${spec.image}`);
    const dir = join(this.#sandboxes.dirOf(sandbox.labels), `${spec.name}_${spec.attempt}`);
    await thawed(dir);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await this.#podLogs?.ready();
    const log = this.#podLogs?.prepare(spec) ?? join(dir, ownLog),
      logDirectory = dirname(dirname(log));
    const cgroup = sandbox.labels[label.cgroupParent] ?? '';
    const labels = {
      ...identity,
      ...specLabels(spec),
      [label.dir]: dir,
      // Set this label even without ulimits, or the container would inherit the image's label of that name.
      [label.ulimits]: JSON.stringify(ulimitsOf(spec)),
      [label.imageId]: image.id,
      [label.imageRef]: local.ref ?? imageRef(spec.image, image.repoDigests) ?? '',
      [label.cgroupParent]: cgroup,
      [label.weighedCgroup]: isPodCgroup(cgroup) && !spec.inPodCgroup ? cgroup : '',
    };
    const users = userNamespaceOf(sandbox.labels),
      config = containerConfig(await withMessageFile(spec, dir), image, hostCgroups(), users);
    const security = { privileged: spec.security?.privileged, ...(users && { namespaces: { users } }) };
    const { id } = await this.#cri.call('CreateContainer', {
      sandbox: sandbox.id,
      config: { ...config, labels, logPath: relative(logDirectory, log) },
      sandboxConfig: {
        ...this.#sandboxes.configOf(sandbox.labels, { security }),
        logDirectory,
        annotations: sandbox.annotations,
      },
    });
    return id;
  }

  async start(id: string): Promise<ContainerFact> {
    const container = await this.get(id);
    if (container.state !== containerState.created) return this.factOf(container);
    const { [label.cgroupParent]: parent = '', [label.pidsLimit]: pidsLimit } = container.labels;
    const { isV2, missing } = hostCgroups();
    const limitsPids = pidsLimit !== undefined && !isV2 && !missing.includes('pids');
    if (limitsPids && !isSlice(parent)) limitPids(parent, id, pidsLimit);
    const ulimits = JSON.parse(container.labels[label.ulimits] ?? '[]') as Ulimit[];
    if (ulimits.length > 0) await this.#cri.editSpec(id, (spec) => withUlimits(spec, ulimits));
    await this.#cri.call('StartContainer', { id });
    // systemd writes its own limit when it creates the scope.
    if (limitsPids && isSlice(parent)) limitPids(parent, id, pidsLimit);
    await this.#weighPod(container);
    return this.#published(await this.get(id));
  }

  async stop(id: string, graceMs: number): Promise<void> {
    const request = { id, graceSeconds: (await this.#sendOwnSignal(id, graceMs)) ? 0 : graceSecondsOf(graceMs) };
    try {
      await this.#cri.call('StopContainer', request, request.graceSeconds * 1000 + limits.runtimeCallTimeoutMs);
    } catch (error) {
      // containerd can report an error for a container that exits by itself at that moment.
      if (!hasCode(error, 'NOT_FOUND') && (await this.get(id)).state !== containerState.exited) throw error;
    }
  }

  /** containerd would send the image's signal. True once the container has had its own, and its time to exit. */
  async #sendOwnSignal(id: string, graceMs: number): Promise<boolean> {
    const isRunning = async (): Promise<boolean> => (await nullIfGone(this.get(id)))?.state === containerState.running;
    const signal = signalNumbers.get((await nullIfGone(this.get(id)))?.labels[label.stopSignal] ?? '');
    if (signal === undefined || graceMs === 0) return false;
    const deadlineMs = performance.now() + graceMs;
    const { ok } = await runTool('ctr', [...ctrFlags(this.#cri.socket), 'tasks', 'kill', '--signal', `${signal}`, id]);
    while (ok && performance.now() < deadlineMs && (await isRunning())) await sleep(100);
    return ok;
  }

  async update(id: string, resources: ContainerResources): Promise<ContainerFact> {
    await this.#cri.call('UpdateContainerResources', { id, resources: resourcesOf(resources) });
    const container = await this.get(id);
    await this.#weighPod(container);
    return this.factOf(container);
  }

  async remove(id: string): Promise<void> {
    const container = await nullIfGone(this.get(id));
    if (container === null) return;
    await nullIfGone(this.#cri.call('RemoveContainer', { id }));
    this.#podLogs?.withdraw(id);
    await this.#podLogs?.ready();
    if (basename(container.logPath) !== ownLog) removeLog(container.logPath);
    await thawed(dirOf(container));
    await rm(dirOf(container), { recursive: true, force: true });
  }

  /** containerd would remove them with their sandbox, but not their logs. */
  async removeIn(sandbox: string): Promise<void> {
    await Promise.all(
      (await this.#idsWith({ [label.owner]: this.#owner, [label.sandbox]: sandbox })).map((id) => this.remove(id)),
    );
  }

  async #published(container: Container): Promise<ContainerFact> {
    const fact = await this.factOf(container);
    this.#podLogs?.publish(fact, container.logPath);
    return fact;
  }

  async factOf(container: Container): Promise<ContainerFact> {
    return this.#missed.correct(await this.#reportedFactOf(container), container.labels[label.cgroupParent] ?? '');
  }

  async #reportedFactOf(container: Container): Promise<ContainerFact> {
    const { id, labels, exitCode } = container;
    // A container in an unknown state may still run, so it must not be replaced before it has been stopped.
    const state =
      container.state === containerState.exited
        ? 'exited'
        : container.state === containerState.created
          ? 'created'
          : 'running';
    const cgroup = container.resources?.linux,
      unenforced = hostCgroups().missing.filter((name) => name !== 'pids');
    return {
      id,
      state,
      exitCode,
      pod: podOf(labels),
      sandbox: labels[label.sandbox] ?? '',
      name: labels[label.container] ?? '',
      attempt: Number(labels[label.attempt]),
      image: labels[label.image] ?? '',
      imageId: labels[label.imageId] ?? '',
      ...(labels[label.imageRef] ? { imageRef: labels[label.imageRef] } : {}),
      ...(unenforced.length > 0 && { unenforced }),
      ...(state !== 'created' && (await this.#userOf(id, () => this.#cri.readSpec(id)))),
      oomKilled: container.reason === 'OOMKilled',
      startedAtMs: Math.floor(container.startedAtNs / 1e6),
      finishedAtMs: Math.floor(container.finishedAtNs / 1e6),
      message: state === 'exited' ? await this.#terminationMessage(container) : '',
      ...(cgroup && {
        resources: {
          cpuRequestMilli: milliOfShares(cgroup.cpuShares),
          cpuLimitMilli: milliOfQuota(cgroup.cpuQuotaUs),
          memoryLimitBytes: cgroup.memoryBytes,
        },
      }),
    };
  }

  #weighPod({ labels }: Container): Promise<void> {
    return weighPodOf(labels, async (id) => (await this.get(id)).resources?.linux?.cpuShares ?? 0);
  }

  async #terminationMessage(container: Container): Promise<string> {
    const message = container.message || firstBytes(join(dirOf(container), messageFile));
    if (message !== '' || container.exitCode === 0 || container.labels[label.messageFromLog] === undefined)
      return message;
    return (await this.#logs.lastLines(container, logLinesMax)).subarray(-logBytesMax).toString().trimEnd();
  }

  async #idsWith(labels: Labels): Promise<string[]> {
    return (await this.#cri.call('ListContainers', { filter: { labels } })).containers.map(({ id }) => id);
  }
}

function specLabels({
  pod,
  name,
  image,
  stdin,
  stdinOnce,
  pidsLimit,
  stopSignal,
  terminationMessagePolicy,
}: ContainerSpec): Labels {
  return {
    ...kubernetesLabels(pod),
    [containerNameLabel]: name,
    [label.image]: image,
    ...(stdin && { [label.stdin]: stdinOnce ? 'once' : 'open' }),
    // A container inherits its image's labels, so this one is set even if it is empty.
    [label.stopSignal]: stopSignal ?? '',
    ...(pidsLimit !== undefined && { [label.pidsLimit]: String(pidsLimit) }),
    ...(terminationMessagePolicy === 'FallbackToLogsOnError' && { [label.messageFromLog]: 'true' }),
  };
}

async function withMessageFile(spec: ContainerSpec, dir: string): Promise<ContainerSpec> {
  if (!spec.terminationMessagePath) return spec;
  const source = join(dir, messageFile);
  await createMessageFile(source);
  const mount = { source, target: spec.terminationMessagePath, readOnly: false, relabel: true } as const;
  return { ...spec, mounts: [...(spec.mounts ?? []), mount] };
}
