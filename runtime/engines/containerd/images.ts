// Pulls images through CRI. Archives, and the images that Shoal brings along, go through `ctr`: CRI has no calls for them.

import { spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { limits } from '../../../cluster/limits.ts';
import { runTool } from '../../host/command.ts';
import { isMissingProgram } from '../../host/missing-program.ts';
import { pullWithCredentials } from '../shared/host-credentials.ts';
import { architecture, builtinImages, imageArchive } from '../images/archive.ts';
import type { BuiltinImage } from '../images/archive.ts';
import { fetchMissingLayers } from '../images/missing-layers.ts';
import type { EngineImages } from '../images/pod-images.ts';
import { criNamespace, settles } from './client.ts';
import type { CriClient } from './client.ts';
import { containerdContentStore } from './content-store.ts';
import type { Image } from './messages.ts';
import type { ImageDescription } from '../images/inspected-image.ts';
import { at } from '../../../cluster/objects/fields.ts';

export function containerdImages(cri: CriClient): EngineImages {
  const content = containerdContentStore(ctrFlags(cri.socket), (...args) => importFailure(cri, ...args));
  return {
    isComplete: content.isComplete,
    async pull(name, credentials, signal, accepted, answered) {
      const builtin = builtinImages.find((image) => image.name === name);
      if (builtin !== undefined) return loadBuiltin(cri, builtin);
      const watch = answered && (await watchContent(cri, answered));
      return pullWithCredentials(
        name,
        credentials,
        async (credential) => {
          const request = { image: { name }, credential: credential ?? undefined };
          const { id } = await cri.call('PullImage', request, limits.imagePullTimeoutMs, signal).finally(answered);
          accepted?.(credential);
          const inTime = signal ?? AbortSignal.timeout(limits.imagePullTimeoutMs);
          await fetchMissingLayers(content, { image: name, id, credential }, inTime);
          return id;
        },
        signal,
      ).finally(() => clearInterval(watch));
    },
    find: (name) => findImage(cri, name),
    async load(name, archive, signal) {
      await importImage(cri, name, archive, signal, async () => (await findImage(cri, name)) !== null);
      return (await findImage(cri, name))?.id ?? '';
    },
    save: (id, signal) => exportImage(cri, [id], signal),
    list: async () => (await cri.call('ListImages', {})).images,
    inUse: async () =>
      (await cri.call('ListContainers', {})).containers.map(({ imageId, imageRef }) => imageId || imageRef),
    async remove({ id }) {
      await cri.call('RemoveImage', { image: { name: id } });
    },
  };
}

/** The archive has the image under each of these names. */
export async function* exportImage(
  cri: CriClient,
  names: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const { child, failure } = runCtr(cri.socket, ['export', ...(await localFlag()), '-', ...names], signal);
  try {
    yield* child.stdout;
    const reason = await failure;
    if (reason !== null) throw new Error(`can't export ${names[0]} from containerd: ${reason}`);
  } finally {
    child.kill();
  }
}

const contentPollMs = 1_000;

/** CRI reports no progress, but a download begins by storing the manifest. If `ctr` can't tell, the pull gets its time. */
async function watchContent({ socket }: CriClient, changed: () => void): Promise<NodeJS.Timeout> {
  const listing = [...ctrFlags(socket), 'content', 'list', '--quiet'];
  const before = await runTool('ctr', listing);
  const timer = setInterval(async () => {
    const { ok, output } = await runTool('ctr', listing);
    if (ok && output === before.output) return;
    clearInterval(timer);
    changed();
  }, contentPollMs);
  return timer;
}

export async function findImage(cri: CriClient, name: string): Promise<Image | null> {
  return (await cri.call('ImageStatus', { image: { name } })).image;
}

/** CRI leaves out Docker's health check, so the configuration comes from the content store, where its digest is the id. */
export async function describeImage(cri: CriClient, name: string): Promise<ImageDescription> {
  const image = await findImage(cri, name);
  if (image === null) throw new Error(`No such image: ${name}`);
  return { config: at(await readConfig(cri, image.id, name), 'config'), repoDigests: image.repoDigests };
}

export async function readConfig(cri: CriClient, id: string, name: string = id): Promise<unknown> {
  const { ok, output, error } = await runTool('ctr', [...ctrFlags(cri.socket), 'content', 'get', id]);
  if (!ok) throw new Error(`can't read the configuration of ${name}: ${error}`);
  return JSON.parse(output);
}

export const ctrFlags = (socket: string): string[] => ['--address', socket, '--namespace', criNamespace];

/** Loads under way, by socket and image, so that pods that start together share one. */
const loads = new Map<string, Promise<string>>();

/** Returns the image's id. */
export function loadBuiltin(cri: CriClient, image: BuiltinImage): Promise<string> {
  const key = `${cri.socket} ${image.name}`;
  const loading = loads.get(key) ?? load(cri, image).finally(() => loads.delete(key));
  loads.set(key, loading);
  return loading;
}

async function load(cri: CriClient, image: BuiltinImage): Promise<string> {
  const { archive, id } = await imageArchive(image, architecture() ?? process.arch);
  const isPresent = async (): Promise<boolean> => (await findImage(cri, image.name))?.id === id;
  if (await isPresent()) return id;
  await importImage(
    cri,
    image.name,
    Readable.from([archive]),
    AbortSignal.timeout(limits.runtimeCallTimeoutMs),
    isPresent,
  );
  return id;
}

async function importImage(
  cri: CriClient,
  name: string,
  archive: Readable,
  signal: AbortSignal,
  isPresent: () => Promise<boolean>,
): Promise<void> {
  const reason = await importFailure(cri, archive, signal);
  // An import can fail because another peer on this host has just done the same.
  if (await (reason === null ? settles(isPresent) : isPresent())) return;
  throw archive.errored ?? new Error(`can't import ${name} into containerd: ${reason ?? 'CRI does not list it'}`);
}

/** Imports the archive. Returns why that failed, or null. */
function importFailure(cri: CriClient, archive: Readable, signal: AbortSignal): Promise<string | null> {
  const { child, failure } = runCtr(cri.socket, ['import', '-'], signal);
  child.stdout.resume();
  archive.on('error', () => child.kill()).pipe(child.stdin.on('error', () => undefined));
  return failure.finally(() => archive.destroy());
}

/** Without the flag, which 1.6 lacks, the `ctr` of containerd 2 may exit before it has written the archive's end. */
async function localFlag(): Promise<string[]> {
  return (await runTool('ctr', ['images', 'export', '--help'])).output.includes('--local') ? ['--local'] : [];
}

/** `failure` resolves with the reason, or with null on success. */
function runCtr(
  socket: string,
  args: readonly string[],
  signal: AbortSignal,
): { child: ChildProcessWithoutNullStreams; failure: Promise<string | null> } {
  const child = spawn('ctr', [...ctrFlags(socket), 'images', ...args], { signal });
  const complaint = text(child.stderr).catch(() => '');
  const failure = once(child, 'close').then(
    async ([code]) => (code === 0 ? null : (await complaint).trim() || 'ctr was stopped'),
    (error: NodeJS.ErrnoException) =>
      isMissingProgram(error) ? "add the directory of its tool ctr to the peer's PATH" : error.message,
  );
  return { child, failure };
}
