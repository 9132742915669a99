// Gets images from the user's Docker, if possible without the layers that the cluster has. Whatever goes wrong with
// that, `docker save` follows.

import { messageOf } from '../../../cluster/error-message.ts';
import { numberAt, textAt, textsAt } from '../../../cluster/objects/fields.ts';
import { bytesOf } from '../../../cluster/objects/records/images/stored-images.ts';
import type { ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { usesContainerdStore } from '../../engines/shared/runtime-storage.ts';
import type { DockerInfo } from '../../engines/shared/runtime-storage.ts';
import { findLocalEngine } from './local-engine.ts';
import type { LocalEngine } from './local-engine.ts';
import { receiveNewLayers, teachDigests } from './new-layers.ts';
import type { DockerImage } from './new-layers.ts';
import { openFromDocker } from './source.ts';
import type { Source } from './source.ts';

export interface Export {
  /** As Docker knows them. */
  readonly names: readonly string[];
  /** Those of these layers that the cluster has. */
  held(digests: readonly string[]): Promise<readonly ImageBlob[]>;
  /** Is told how many bytes have been copied to temporary files. */
  onRead(bytes: number): void;
  /** Is told why an attempt to export only the new layers has failed. */
  onFallback(reason: string): void;
  /** Is told if the process can't exit yet, because Docker is being prepared for the next export. */
  onLinger?(): void;
}

interface Survey {
  readonly engine: LocalEngine;
  readonly images: readonly DockerImage[];
  readonly isClassic: boolean;
  /** False if Docker is known to have a loopback of its own, in a virtual machine. */
  readonly sharesLoopback: boolean;
  /** The sizes of the layers that the cluster has, by digest. */
  readonly held: Map<string, number>;
}

/** `docker save` of a smaller image takes about as long as a push. */
const partialBytesMin = 8e6;
/** The classic store compresses what it pushes, which is about four times as slow as saving it. */
const pushedShareMax = 1 / 4;
/** The same share, compressed. */
const receivedShareMax = 1 / 10;
const lingerNoticeMs = 2_000;

export async function exportFromDocker(wanted: Export): Promise<Source> {
  let failure: string | undefined;
  function giveUp(error: unknown): null {
    // An aborted call to Docker has the listener's error as its cause.
    failure = messageOf(error instanceof Error && error.name === 'AbortError' ? (error.cause ?? error) : error);
    return null;
  }
  const survey = await surveyImages(wanted).catch(giveUp);
  async function save(): Promise<Source> {
    wanted.onRead(0);
    const saved = await openFromDocker(wanted.names, wanted.onRead, survey?.held);
    // If saving fails too, as for an image that doesn't exist, its own error is enough.
    if (failure !== undefined) wanted.onFallback(failure);
    return saved;
  }
  if (survey === null || !survey.sharesLoopback) return save();
  const partial = isWorthPushing(survey) ? await exportNewLayers(wanted, survey).catch(giveUp) : null;
  if (partial !== null) return withFallback(partial, survey.held, save);
  const whole = await save();
  if (!survey.isClassic) return whole;
  // This makes the next export quick. It runs beside the upload and the rollout, and only the process's exit waits.
  const taught = teachDigests(survey.engine, whole).catch(() => undefined);
  async function close(): Promise<void> {
    const notice = setTimeout(() => wanted.onLinger?.(), lingerNoticeMs);
    void taught
      .finally(() => clearTimeout(notice))
      .then(whole.close)
      .catch(() => undefined);
  }
  return { ...whole, close };
}

/** Null if only `docker save` is of use. */
async function surveyImages({ names, held }: Export): Promise<Survey | null> {
  const engine = await findLocalEngine();
  if (engine === null) return null;
  const images = await Promise.all(names.map((name) => inspect(engine, name)));
  // Removing the tag of a push would delete an image that has no other.
  if (images.some(({ isTagged }) => !isTagged) || largestOf(images) < partialBytesMin) return null;
  const digests = [...new Set(images.flatMap(({ layers }) => layers))];
  const [info, layers] = await Promise.all([engine('GET', '/info'), held(digests).catch(() => [])]);
  return {
    engine,
    images,
    isClassic: !usesContainerdStore(info as DockerInfo),
    sharesLoopback: process.platform === 'linux' && textAt(info, 'OperatingSystem') !== 'Docker Desktop',
    held: new Map(layers.map(({ digest, size }) => [digest, size])),
  };
}

async function inspect(engine: LocalEngine, name: string): Promise<DockerImage> {
  const facts = await engine('GET', `/images/${name}/json`);
  return {
    name,
    id: textAt(facts, 'Id'),
    layers: textsAt(facts, 'RootFS.Layers'),
    sizeBytes: numberAt(facts, 'Size') ?? 0,
    isTagged: textsAt(facts, 'RepoTags').length > 0,
  };
}

const largestOf = (images: readonly DockerImage[]): number => Math.max(...images.map(({ sizeBytes }) => sizeBytes));

function isWorthPushing({ images, isClassic, held }: Survey): boolean {
  if (!isClassic) return held.size > 0;
  return images.every(({ layers, sizeBytes }) => {
    const heldBytes = bytesOf(layers.map((digest) => ({ digest, size: held.get(digest) ?? 0 })));
    return sizeBytes - heldBytes <= pushedShareMax * sizeBytes;
  });
}

function exportNewLayers(wanted: Export, { engine, images, isClassic, held }: Survey): Promise<Source> {
  // The classic store also sends each layer whose digest it doesn't know, and doesn't say beforehand which those are.
  const bytesMax = isClassic ? receivedShareMax * largestOf(images) * images.length : Infinity;
  return receiveNewLayers({
    engine,
    images,
    isClassic,
    held,
    askHeld: wanted.held,
    onReceive(bytes) {
      if (bytes > bytesMax) throw new Error('Docker was sending so much that saving was quicker');
      wanted.onRead(bytes);
    },
  });
}

/** The cluster may lose a layer between saying that it has it and the upload. */
function withFallback(partial: Source, held: ReadonlyMap<string, number>, save: () => Promise<Source>): Source {
  let whole: Promise<Source> | undefined;
  return {
    images: partial.images,
    async *read(blob) {
      const source = held.has(blob.digest) ? await (whole ??= save()) : partial;
      yield* source.read(blob);
    },
    async close() {
      await partial.close();
      await (await whole?.catch(() => undefined))?.close();
    },
  };
}
