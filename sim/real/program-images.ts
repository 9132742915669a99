// Builds the images in which a scenario's programs run on real hosts. It needs neither Docker nor a network.
// An image has three layers: this computer's Node.js, the program's package, and what fits it to the manifests' containers.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Container } from '../../cluster/objects/types.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { packageFolderOf } from '../programs/kernel/layout.ts';
import type { ImageRule } from '../scenario/file/schema.ts';
import { containersOf, templateOf, titleOf } from '../scenario/file/surroundings/objects.ts';
import { patternOf } from '../scenario/file/image-names.ts';
import { BadInput } from '../world/artefact.ts';
import { writeArchive, writeLayer } from './image/archive.ts';
import type { Entries, Image, Layer } from './image/archive.ts';
import { fitToContainers } from './image/fit.ts';
import type { ImageUser } from './image/fit.ts';
import { nodeLayerEntries } from './image/node-layer.ts';
import { packageEntries } from './image/package-layer.ts';
import { imagePaths, inImage, searchPath } from './image/paths.ts';

export interface ProgramImages {
  /** In the format of `docker save`. */
  readonly archives: string[];
  /** The images in them, as the manifests name them. */
  readonly built: string[];
  /** Sentences for the report. */
  readonly notes: string[];
}

/**
 * Builds those of `images` that have a `program`. `objects` are the manifests that use them, and `lastCommands` will be
 * run in their pods. Rejects with `BadInput` if a container couldn't behave as it does in the simulator.
 */
export async function buildProgramImages(
  rules: readonly ImageRule[],
  images: readonly string[],
  dir: string,
  objects: readonly ObjectInput[] = [],
  lastCommands: readonly (readonly string[])[] = [],
): Promise<ProgramImages> {
  const plans = [...new Set(images)].flatMap((name) => planOf(name, rules, objects, lastCommands) ?? []);
  if (plans.length === 0) return { archives: [], built: [], notes: [] };
  const scratch = await mkdtemp(join(dir, 'layers-'));
  const layers = new Map<string, Layer>();

  /** Programs of one package often have the same files. */
  async function layerOf(entries: Entries): Promise<Layer> {
    const key = JSON.stringify([...entries].sort(([a], [b]) => (a < b ? -1 : 1)));
    const layer = layers.get(key) ?? (await writeLayer(entries, join(scratch, `${layers.size}.tar`)));
    layers.set(key, layer);
    return layer;
  }

  try {
    const node = await layerOf(await nodeLayerEntries());
    const made: Image[] = [];
    for (const { tag, workingDir, files, fitting } of plans) {
      const settings = {
        Entrypoint: [imagePaths.start],
        Env: [`PATH=${searchPath}`, 'HOME=/root'],
        WorkingDir: workingDir,
      };
      made.push({ tag, settings, layers: [node, await layerOf(files), await layerOf(fitting)] });
    }
    const archive = join(dir, 'programs.tar');
    await writeArchive(made, archive);
    const notes = [...new Set(plans.flatMap((plan) => plan.notes))];
    return { archives: [archive], built: plans.map(({ name }) => name), notes };
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

interface ImagePlan {
  readonly name: string;
  readonly tag: string;
  readonly workingDir: string;
  readonly files: Entries;
  readonly fitting: Entries;
  readonly notes: readonly string[];
}

function planOf(
  name: string,
  rules: readonly ImageRule[],
  objects: readonly ObjectInput[],
  lastCommands: readonly (readonly string[])[],
): ImagePlan | undefined {
  const matching = rules.filter(({ match }) => patternOf(match).matches(name));
  const program = matching.find((rule) => rule.program !== undefined)?.program;
  if (program === undefined) return undefined;
  if (name.includes('@'))
    throw new BadInput(`the image that is built for ${program} can't have the digest of ${name}; name it by a tag`);
  const commands = matching.find((rule) => rule.commands !== undefined)?.commands ?? {};
  const fitting = fitToContainers(program, commands, usersOf(name, objects), lastCommands);
  const files = packageEntries([program, ...Object.values(commands)], fitting.modules);
  return {
    name,
    tag: /:[^/]*$/.test(name) ? name : `${name}:latest`,
    workingDir: inImage(packageFolderOf(program)),
    files: files.entries,
    fitting: fitting.entries,
    notes: [...files.notes, ...fitting.notes],
  };
}

function usersOf(image: string, objects: readonly ObjectInput[]): ImageUser[] {
  return objects.flatMap((object) => {
    const spec = templateOf(object)?.spec;
    const containers: Container[] = spec === undefined ? [] : containersOf(spec);
    return containers
      .filter((container) => container.image === image)
      .map((container) => ({ container, title: `the container ${container.name} of ${titleOf(object)}` }));
  });
}
