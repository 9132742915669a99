// The containers port on containerd, through the Container Runtime Interface (CRI) v1.

import { mkdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { containerdLimits } from '../../cluster/limits/containerd.ts';
import type { ContainersEvent, ContainersPort, RuntimeCall, RuntimeFailure } from '../../cluster/ports.ts';
import { whyUnreachable } from './containerd/check.ts';
import { connectCri, hasCode } from './containerd/client.ts';
import type { CriClient } from './containerd/client.ts';
import { Containers } from './containerd/containers.ts';
import { engineFiles } from './containerd/engine-files.ts';
import { ExecProcesses } from './containerd/exec-processes.ts';
import { beginFlow } from './containerd/flows.ts';
import { containerdImageDisk } from './containerd/image-disk.ts';
import { imageVolumesText, inspectedImageText } from './images/inspected-image.ts';
import { containerdImages, describeImage } from './containerd/images.ts';
import { LogFiles } from './containerd/log-files.ts';
import { Sandboxes } from './containerd/sandboxes.ts';
import type { SandboxOptions } from './containerd/sandboxes.ts';
import { containerdStorage, containerdUsage } from './containerd/usage.ts';
import { watchContainerd } from './containerd/watch.ts';
import { ConfigProblem } from './shared/non-root.ts';
import { messageOf } from './shared/errors.ts';
import { createEnginePort } from './shared/engine-port.ts';
import type { Done } from './shared/engine-port.ts';
import { createFlowTable } from '../streams/flows/table.ts';
import { allImages, removableImages, removeImage } from './images/own-images.ts';
import { podImages } from './images/pod-images.ts';
import type { ClusterImages } from './images/pod-images.ts';
import type { RuntimeStorage } from '../host/pressure.ts';
import type { EngineFiles } from '../storage/volumes/node-storage.ts';
import { openPulledImages } from './images/pulled-images.ts';
import { warnOfFallback } from './shared/log-rotation.ts';
import type { PodLogs } from './shared/pod-logs.ts';
import { writtenFiles } from './shared/written-files.ts';

export interface ContainerdOptions extends SandboxOptions {
  /** Default: /run/containerd/containerd.sock. */
  readonly socket?: string | undefined;
  readonly images?: ClusterImages | undefined;
  /** Without it, log collectors don't find the containers' logs. */
  readonly podLogs?: PodLogs | undefined;
  readonly deliver: (event: ContainersEvent) => void;
  readonly log?: (line: string) => void;
}

export interface ContainerdRuntime extends ContainersPort {
  readonly files: EngineFiles;
  readonly storage: RuntimeStorage;
  close(): Promise<void>;
}

export function createContainerdRuntime(options: ContainerdOptions): ContainerdRuntime {
  const { owner, dir } = options;
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const cri = connectCri(options.socket);
  const logs = new LogFiles(cri, dir, options.log && warnOfFallback(options.log));
  const sandboxes = new Sandboxes(cri, options, (): Promise<unknown> => ofPods.loadSandboxImage());
  const containers = new Containers(cri, owner, sandboxes, logs, options.podLogs);
  const parts = { cri, logs, sandboxes, containers, execs: new ExecProcesses((id) => containers.isLocal(id)) };
  const images = {
    store: containerdImages(cri),
    pulled: openPulledImages(dir),
    disk: containerdImageDisk(cri, containers, sandboxes),
  };
  const ofPods = podImages(images, dir, options.images);
  const starts = new Set<Promise<unknown>>();
  const closing = new AbortController();
  const deliver = (event: ContainersEvent): void => {
    if (!closing.signal.aborted) options.deliver(event);
  };

  async function perform(call: RuntimeCall, signal?: AbortSignal): Promise<Done> {
    switch (call.call) {
      case 'pull':
        if (call.spare !== undefined) await sandboxes.fetchImage();
        return ofPods.pull(call, signal);
      case 'image': {
        if (call.spare !== undefined && !(await sandboxes.hasImage())) return { value: '' };
        if (!call.inspect) return { value: await ofPods.find(call) };
        const local = ofPods.local(call.image);
        return { value: inspectedImageText(local, await describeImage(cri, local.name)) };
      }
      case 'image-volumes':
        return { value: imageVolumesText(await describeImage(cri, ofPods.local(call.image).name)) };
      case 'written-files':
        return { value: await writtenFiles(await containers.pidOf(call.id), call) };
      case 'list-images':
        return { value: '', images: await (call.all ? allImages(images) : removableImages(images)) };
      case 'remove-image':
        return removeImage(images, call.id).then(() => ({ value: call.id }));
      case 'create-sandbox':
        return sandboxes.create(call.sandbox).then((sandbox) => ({ value: sandbox.id, sandbox }));
      case 'stop-sandbox':
        return { value: call.id, sandbox: await sandboxes.stop(call.id) };
      case 'remove-sandbox':
        return containers
          .removeIn(call.id)
          .then(() => sandboxes.remove(call.id))
          .then(() => ({ value: call.id }));
      case 'create-container':
        images.pulled.used(call.container.image);
        return { value: await containers.create(call.container, ofPods.local(call.container.image)) };
      case 'start-container': {
        const start = containers.start(call.id).finally(() => starts.delete(start));
        starts.add(start);
        return { value: call.id, container: await start };
      }
      case 'update-container':
        return { value: call.id, container: await containers.update(call.id, call.resources) };
      case 'stop-container':
        return containers.stop(call.id, call.graceMs).then(() => ({ value: call.id }));
      case 'remove-container':
        return containers.remove(call.id).then(() => ({ value: call.id }));
      case 'usage':
        return { value: '', usage: await containerdUsage(cri, owner, call.detailed) };
      case 'list': {
        const adopted = await Promise.all((await sandboxes.list()).map((sandbox) => sandboxes.adopt(sandbox)));
        return { value: '', list: { sandboxes: adopted, containers: await containers.list() } };
      }
    }
  }

  const { closeStreams, ...port } = createEnginePort({
    deliver,
    perform,
    asFailure: (error, call) => asFailure(cri, error, call),
    openLog: (id, ...reader) => logs.open(containers.get(id), ...reader),
    flows: createFlowTable(
      deliver,
      (opening, target) => beginFlow(parts, opening, target),
      (error) => ({ message: messageOf(error), missing: hasCode(error, 'NOT_FOUND') }),
    ),
  });
  const watching = watchContainerd(parts, deliver, closing.signal);
  return {
    ...port,
    name: 'containerd',
    files: engineFiles(cri, (image) => ofPods.local(image).name),
    storage: containerdStorage(cri),
    async close() {
      closing.abort();
      closeStreams();
      logs.close();
      const pending = Promise.allSettled([...starts, parts.execs.close(), ofPods.close()]);
      await Promise.race([pending, sleep(containerdLimits.closeMs, undefined, { ref: false })]);
      cri.close();
      await watching;
    },
  };
}

function asFailure(cri: CriClient, error: unknown, { call }: RuntimeCall): RuntimeFailure {
  const message = messageOf(error);
  const failure = (reason: RuntimeFailure['reason']): RuntimeFailure => ({ reason, message, retry: true });
  const cause = error instanceof Error ? (error.cause ?? error) : error;
  if (hasCode(cause, 'UNAVAILABLE')) return { ...failure('RuntimeUnavailable'), message: whyUnreachable(cri, cause) };
  // containerd says this while it reloads its containers after a restart.
  if (message.includes('server is not initialized')) return failure('RuntimeUnavailable');
  switch (call) {
    case 'pull':
      return message.includes('parse image reference')
        ? { ...failure('InvalidImageName'), retry: false }
        : failure('ErrImagePull');
    case 'create-sandbox':
      return failure('CreatePodSandboxError');
    case 'create-container':
      return failure(error instanceof ConfigProblem ? 'CreateContainerConfigError' : 'CreateContainerError');
    case 'start-container':
      return failure(hasCode(error, 'NOT_FOUND') ? 'NotFound' : 'RunContainerError');
    default:
      return failure(hasCode(error, 'NOT_FOUND') ? 'NotFound' : 'RuntimeUnavailable');
  }
}
