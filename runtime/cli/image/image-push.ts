// `shoal image push`: decides what to push under which names, checks that a node can run it, and shows the progress.

import { styleText } from 'node:util';
import { runtimeOf } from '../../../actors/agents/pod/runtime-fit.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { fullName, parseImageName, shortName } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { buildFor } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Build } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { capabilitiesOf } from '../../../cluster/ports/engine-capabilities.ts';
import { architectureOf } from '../../admin/deploy/images/build-platforms.ts';
import { exportFromDocker } from '../../admin/images/docker-export.ts';
import type { Export } from '../../admin/images/docker-export.ts';
import { heldLayers, pushImage } from '../../admin/images/push.ts';
import type { Push, PushEvent } from '../../admin/images/push.ts';
import { isArchive, openArchive } from '../../admin/images/source.ts';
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
    const { source, name } = await showReading(argument, progress, (watch) => open(argument, renamed, flags, watch));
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
  const names = images.map((image) => shortName(fullName(imageName(image))));
  const scopeOf = memoize((repository: string) => imageScope(flags, 'create', repository, namespace));
  const { repository } = imageName(images[0] ?? '');
  const held = async (digests: readonly string[]): ReturnType<typeof heldLayers> =>
    heldLayers(endpointOf(flags), repository, await scopeOf(repository), digests);
  const [nodes, source] = await Promise.all([
    nodesOf(flags),
    showReading(images.join(', '), progress, (watch) => exportFromDocker({ names, held, ...watch })),
    scopeOf(repository),
  ]);

  async function pushOne(image: string, onSent: () => void): Promise<string> {
    const named = source.images.filter((each) => each.names.some((name) => isNameOf(image, name)));
    // Push an image on its own if its name isn't found in the export. The container engine may have renamed it, as
    // Podman does with `localhost/`.
    if (images.length > 1 && named.length === 0)
      return (await pushUntagged([image], flags, namespace, progress)).join();
    const archived = images.length === 1 ? source.images : named;
    const builds = archived.flatMap((each) => each.builds).filter(({ platform }) => platform.startsWith('linux/'));
    if (builds.length === 0) throw new Error(`${image} is not a Linux image`);
    checkNodes(image, builds, nodes, (text) => progress.note(styleText('yellow', `warning: ${text}`)));
    const { digest } = await pushImage(endpointOf(flags), {
      names: [{ ...imageName(image), tag: null }],
      namespace: await scopeOf(imageName(image).repository),
      builds,
      read: source.read,
      report(event) {
        show(image, event, progress, tick);
        if (event.type === 'sent') onSent();
      },
    });
    progress.done(`pushed ${image}@${digest}`);
    return digest;
  }

  const pushes: Promise<string>[] = [];
  try {
    // The uploads take turns, so that a shared layer is sent once. The waits for the copies overlap.
    for (const image of images) {
      const sent = Promise.withResolvers<void>();
      const pushed = pushOne(image, sent.resolve);
      pushes.push(pushed);
      await Promise.race([sent.promise, pushed]);
    }
    return await Promise.all(pushes);
  } finally {
    await Promise.allSettled(pushes);
    await source.close();
  }
}

type ExportWatch = Pick<Export, 'onRead' | 'onFallback' | 'onLinger'>;

/** Docker's classic store sends nothing until it has written the whole export, so time passes without bytes. */
async function showReading<T>(what: string, progress: Progress, read: (watch: ExportWatch) => Promise<T>): Promise<T> {
  const tick = throttled(progress);
  const startMs = performance.now();
  let hasBytes = false;
  const timer = setInterval(() => {
    if (!hasBytes) tick(`waiting for the export of ${what}: ${Math.round((performance.now() - startMs) / 1_000)} s`);
  }, 1_000);
  return read({
    onRead(bytes) {
      hasBytes = bytes > 0;
      if (hasBytes) tick(`reading ${what}: ${megabytes(bytes)}`);
    },
    onFallback: (reason) => progress.note(`exported all of ${what}, not only the new layers: ${reason}`),
    onLinger: () => progress.note(`preparing Docker to export only the new layers of ${what} next time`),
  }).finally(() => clearInterval(timer));
}

function isNameOf(image: string, spelling: string): boolean {
  const name = parseImageName(spelling);
  return name !== null && fullName(name) === fullName(imageName(image));
}

/** `name` is null if the archive's own names apply. */
async function open(
  argument: string,
  renamed: ImageName | null,
  flags: ScopeFlags,
  watch: ExportWatch,
): Promise<{ source: Source; name: ImageName | null }> {
  if (await isArchive(argument)) return { source: await openArchive(argument, watch.onRead), name: renamed };
  const isId = /^(sha256:)?[0-9a-f]{12}([0-9a-f]{52})?$/.test(argument),
    given = isId ? null : imageName(argument);
  const name = renamed ?? (given?.digest === null ? given : null);
  if (name === null) throw new WrongCall(`${argument} has no tag; give it one with --as NAME:TAG`);
  // Without a tag, Docker would save every tag of the repository.
  const names = [given === null ? argument : shortName(fullName(given))];
  const held = async (digests: readonly string[]): ReturnType<typeof heldLayers> =>
    heldLayers(endpointOf(flags), name.repository, await imageScope(flags, 'create', name.repository), digests);
  return { source: await exportFromDocker({ names, held, ...watch }), name };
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
