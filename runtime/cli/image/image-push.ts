// `shoal image push`: decides what to push under which names, checks that a node can run it, and shows the progress.

import { styleText } from 'node:util';
import { runtimeOf } from '../../../actors/agents/pod/runtime-fit.ts';
import { fullName, parseImageName, shortName } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { buildFor } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Build } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { capabilitiesOf } from '../../../cluster/ports/engine-capabilities.ts';
import { architectureOf } from '../../admin/deploy/images/build-platforms.ts';
import { pushImage } from '../../admin/images/push.ts';
import type { Push, PushEvent } from '../../admin/images/push.ts';
import { isArchive, openArchive, openFromDocker } from '../../admin/images/source.ts';
import type { Source } from '../../admin/images/source.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { imageScope } from './image-scope.ts';
import type { ScopeFlags } from './image-scope.ts';
import { imageName, megabytes } from './image-words.ts';
import { createProgress } from '../../client/progress.ts';
import type { Progress } from '../../client/progress.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';

export interface PushFlags extends ScopeFlags {
  readonly as?: string;
  readonly minCopies?: number;
}

export async function push(sources: readonly string[], flags: PushFlags): Promise<void> {
  if (flags.as !== undefined && sources.length > 1) throw new WrongCall('--as names one image, but several were given');
  const renamed = flags.as === undefined ? null : taggedName(flags.as);
  const endpoint = endpointOf(flags),
    progress = createProgress(),
    tick = throttled(progress);
  const warn = (text: string): void => progress.note(styleText('yellow', `warning: ${text}`));
  for (const argument of sources) {
    const { source, name } = await open(argument, renamed, (bytes) => tick(`reading ${argument}: ${megabytes(bytes)}`));
    try {
      if (name !== null && source.images.length > 1)
        throw new WrongCall(`--as names one image, but ${argument} holds ${source.images.length}`);
      const nodes = await nodesOf(flags);
      // All of them are checked before the first tag moves.
      const pushes = namedImages(source, name, argument, warn).map(({ names, builds: all }) => {
        const shown = shortName(fullName(names[0])),
          builds = all.filter(({ platform }) => platform.startsWith('linux/'));
        if (builds.length === 0)
          throw new Error(`${shown} is for ${platformsOf(all)}, but Shoal runs only Linux images`);
        const lacking = checkNodes(shown, builds, nodes, warn);
        if (lacking !== '')
          warn(`${shown} has no build for ${lacking}; keep its pods off those nodes with the label kubernetes.io/arch`);
        return { names, shown, builds };
      });
      for (const { names, shown, builds } of pushes) {
        const report = (event: PushEvent): void => show(shown, event, progress, tick);
        const { digest, namespace, copies, copiesWanted } = await pushImage(endpoint, {
          names,
          namespace: await imageScope(flags, 'create', names[0].repository),
          builds,
          read: source.read,
          copiesMin: flags.minCopies,
          report,
        });
        for (const each of names)
          progress.done(`pushed ${shortName(fullName(each))}@${digest} to ${copies.join(', ')}`);
        if (namespace !== undefined) progress.note(`${shown} is for the pods of namespace ${namespace}`);
        if (copies.length < copiesWanted)
          warn(
            `it has ${copies.length} of ${copiesWanted} copies so far; \`shoal status\` reports it until it has all`,
          );
      }
    } finally {
      await source.close();
    }
  }
}

/**
 * Pushes images of the user's Docker without moving a tag, and returns their digests. Images pushed by a user with
 * namespace-scoped access are usable only in `namespace`.
 */
export async function pushUntagged(
  images: readonly string[],
  flags: ClientFlags,
  namespace: string,
  progress = createProgress(),
): Promise<string[]> {
  const tick = throttled(progress);
  const onRead = (bytes: number): void => tick(`reading ${images.join(', ')}: ${megabytes(bytes)}`);
  const nodes = await nodesOf(flags);
  const source = await openFromDocker(
    images.map((image) => shortName(fullName(imageName(image)))),
    onRead,
  );

  async function pushOne(image: string, archived: Source['images']): Promise<string> {
    const builds = archived.flatMap((each) => each.builds).filter(({ platform }) => platform.startsWith('linux/'));
    if (builds.length === 0) throw new Error(`${image} is not a Linux image`);
    checkNodes(image, builds, nodes, (text) => progress.note(styleText('yellow', `warning: ${text}`)));
    const { digest } = await pushImage(endpointOf(flags), {
      names: [{ ...imageName(image), tag: null }],
      namespace: await imageScope(flags, 'create', imageName(image).repository, namespace),
      builds,
      read: source.read,
      report: (event) => show(image, event, progress, tick),
    });
    progress.done(`pushed ${image}@${digest}`);
    return digest;
  }

  try {
    const digests: string[] = [];
    for (const image of images) {
      const named = source.images.filter(({ names }) => names.some((name) => isNameOf(image, name)));
      if (images.length === 1) digests.push(await pushOne(image, source.images));
      else if (named.length > 0) digests.push(await pushOne(image, named));
      // Push an image on its own if its name isn't found in the export. The container engine may have renamed it, as
      // Podman does with `localhost/`.
      else digests.push(...(await pushUntagged([image], flags, namespace, progress)));
    }
    return digests;
  } finally {
    await source.close();
  }
}

function isNameOf(image: string, spelling: string): boolean {
  const name = parseImageName(spelling);
  return name !== null && fullName(name) === fullName(imageName(image));
}

/** `name` is null if the archive's own names apply. */
async function open(
  argument: string,
  renamed: ImageName | null,
  onRead: (bytes: number) => void,
): Promise<{ source: Source; name: ImageName | null }> {
  if (await isArchive(argument)) return { source: await openArchive(argument, onRead), name: renamed };
  const isId = /^(sha256:)?[0-9a-f]{12}([0-9a-f]{52})?$/.test(argument),
    given = isId ? null : imageName(argument);
  const name = renamed ?? (given?.digest === null ? given : null);
  if (name === null) throw new WrongCall(`${argument} has no tag; give it one with --as NAME:TAG`);
  // Without a tag, Docker would save every tag of the repository.
  return { source: await openFromDocker([given === null ? argument : shortName(fullName(given))], onRead), name };
}

/** `renamed` replaces the archive's own names. Images without a name are left out. */
function namedImages(
  { images }: Source,
  renamed: ImageName | null,
  argument: string,
  warn: (text: string) => void,
): Pick<Push, 'names' | 'builds'>[] {
  const named = images.flatMap(({ names, builds }) => {
    const [first, ...others] =
      renamed === null ? names.filter((each) => !each.includes('@')).map(taggedName) : [renamed];
    return first === undefined ? [] : [{ names: [first, ...others] as const, builds }];
  });
  if (named.length === 0) throw new WrongCall(`no image in ${argument} has a name; give it one with --as NAME:TAG`);
  if (named.length < images.length)
    warn(`skipping ${images.length - named.length} of the ${images.length} images in ${argument}, for lack of a name`);
  return named;
}

function taggedName(text: string): ImageName {
  const name = imageName(text);
  if (name.digest !== null) throw new WrongCall(`push to a tag, not to ${text}; the push prints the digest`);
  return name;
}

/** Empty for a user who may only push. */
const nodesOf = (flags: ClientFlags): Promise<readonly Node[]> =>
  openClient(flags)
    .json<{ items: Node[] }>('GET', '/api/v1/nodes')
    .then(
      ({ items }) => items.filter((node) => !isWitnessNode(node)),
      () => [],
    );

const platformsOf = (builds: readonly Build[]): string => builds.map(({ platform }) => platform).join(', ');

/**
 * Returns the nodes' platforms that the image lacks. It is refused if it lacks all, because moving the tag would break
 * the pods that run it now.
 */
function checkNodes(
  shown: string,
  builds: readonly Build[],
  nodes: readonly Node[],
  warn: (text: string) => void,
): string {
  const known = nodes.filter((node) => architectureOf(node) !== '');
  const unfit = known.filter((node) => buildFor(builds, architectureOf(node)) === null);
  const lacking = [...new Set(unfit.map((node) => `linux/${architectureOf(node)}`))].join(',');
  if (unfit.length > 0 && unfit.length === known.length) {
    throw new Error(
      `${shown} is for ${platformsOf(builds)}, which no node can run; build it with \`docker build --platform ${lacking}\``,
    );
  }
  if (known.length > 0 && !known.some(({ status }) => capabilitiesOf(runtimeOf(status?.nodeInfo)).images)) {
    warn(
      `every node uses the process runtime, which can't run images; pods of ${shown} stay Pending until a node has Docker or containerd`,
    );
  }
  return lacking;
}

function show(shown: string, event: PushEvent, progress: Progress, tick: (text: string) => void): void {
  switch (event.type) {
    case 'sending': {
      const { doneBytes, totalBytes } = event;
      return tick(`sending ${shown}: ${Math.floor((100 * doneBytes) / totalBytes)}% of ${megabytes(totalBytes)}`);
    }
    case 'sent': {
      const { layers, ofLayers, wireBytes } = event,
        rest = layers < ofLayers ? '; the cluster had the others' : '';
      return progress.done(
        `sent ${layers} of ${ofLayers} layer${ofLayers === 1 ? '' : 's'} of ${shown} (${megabytes(wireBytes)})${rest}`,
      );
    }
    case 'copying':
      return progress.step(`copying ${shown}: on ${event.image.copies.length} of ${event.image.copiesPossible} nodes`);
    case 'retrying':
      return progress.note(`${event.reason}; trying again`);
  }
}

/** A terminal's line is rewritten ten times a second. A log gets a line every two seconds. */
function throttled(progress: Progress): (text: string) => void {
  const intervalMs = process.stdout.isTTY ? 100 : 2_000;
  let lastMs = performance.now();
  return (text) => {
    if (performance.now() - lastMs < intervalMs) return;
    lastMs = performance.now();
    progress.step(text);
  };
}
