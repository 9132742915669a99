// `shoal compose pull` and `build`. Neither changes a service: the next `up` or `run` uses their images.

import { fullName, parseImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { openProject } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { afterPull, remember, repositoryOf } from '../../admin/deploy/live/choices.ts';
import { openCompose, withAllProfiles } from '../../admin/deploy/compose/compose.ts';
import { claimNamespace } from '../../admin/deploy/releases/release-store.ts';
import { hasMovingTag, storedImagesFor } from '../../admin/deploy/images/images.ts';
import { inspectOnNode } from '../../admin/deploy/images/inspect-image.ts';
import { inspectLocal } from '../../admin/deploy/images/local-images.ts';
import { draftOf } from '../../admin/deploy/draft.ts';
import { buildOnly } from '../../admin/deploy/resolve-images.ts';
import { selectServices } from '../../admin/deploy/compose/selection.ts';
import { namespaceOf } from '../../admin/deploy/translate/translate.ts';
import { computer } from '../../client/computer.ts';
import { locked } from './terminal.ts';

export interface PullFlags extends ProjectFlags {
  readonly ignoreBuildable?: boolean;
  readonly quiet?: boolean;
  readonly includeDeps?: boolean;
  readonly ignorePullFailures?: boolean;
}

const pullMsMax = 10 * 60_000;

export async function pull(names: readonly string[], flags: PullFlags): Promise<void> {
  const live = await openProject(flags, true),
    compose = live.compose ?? (await openCompose(flags));
  const { project, services } = await selectServices(compose, { services: names, deps: flags.includeDeps === true });
  const all = (await withAllProfiles(compose, project)).services;
  const stored = (await storedImagesFor(live.client, live.namespace)).flatMap(({ tags }) =>
    tags.map(({ name }) => name),
  );
  const isBuildable = (image: string): boolean => Object.values(all).some((each) => each.build && each.image === image);
  const isOwn = (image: string, parsed = parseImageName(image)): boolean =>
    (flags.ignoreBuildable === true && isBuildable(image)) || (parsed !== null && stored.includes(fullName(parsed)));
  const images = services.flatMap((name) => {
    const { image = '', pull_policy: policy } = project.services[name] ?? {};
    return hasMovingTag(image) && !isOwn(image) && policy !== 'never' && policy !== 'build' ? image : [];
  });
  if ((await live.client.get(namespaceOf(live))) === null) await live.client.apply(namespaceOf(live));

  await locked(live, 'pull', 'copy', async ({ client, namespace, name }) => {
    await claimNamespace(client, namespace, name);
    /** The nodes may have credentials that this computer lacks. */
    async function askNode(image: string, error: Error): Promise<string | Error> {
      const answer = await inspectOnNode(client, {
        image,
        namespace,
        workload: {},
        node: undefined,
        pull: true,
        retry: false,
        timeoutMs: pullMsMax,
      });
      return (typeof answer !== 'string' && answer.ref?.split('@')[1]) || error;
    }
    for (const image of new Set(images)) {
      const digest = await compose
        .digestOf(image)
        .catch((error: Error) => (isBuildable(image) ? error : askNode(image, error)));
      if (digest instanceof Error) {
        computer().console.error(`can't pull ${image}: ${digest.message}`);
        if (flags.ignorePullFailures !== true && !isBuildable(image)) computer().process.exitCode = 1;
        continue;
      }
      await remember(client, namespace, {
        ...afterPull(all, `${image}@${digest}`, (await inspectLocal(image))?.id),
        published: isBuildable(image) ? { [repositoryOf(image)]: true } : {},
      });
      if (flags.quiet !== true)
        computer().console.error(`${image}: the next \`up\` or \`run\` uses ${digest.slice(0, 19)}`);
    }
  });
}

/** The options of `docker compose build` whose value may be the next argument. */
const takesValue = /^(--(build-arg|builder|memory|progress|provenance|sbom|ssh)|-m)$/;

/** Takes the arguments of Compose's own command, and builds for the nodes that can run each service. */
export async function build(args: readonly string[], flags: ProjectFlags): Promise<void> {
  const { client, namespace, compose: opened } = await openProject(flags, true);
  const compose = opened ?? (await openCompose(flags));
  const words = args.filter((word) => word !== '--');
  const { options = [], names = [] } = Object.groupBy(words, (word, index) =>
    word.startsWith('-') || takesValue.test(words[index - 1] ?? '') ? 'options' : 'names',
  );
  const deps = options.includes('--with-dependencies');
  const { project, services: selected } = await selectServices(compose, { services: names, deps });
  const services = selected.filter((name) => project.services[name]?.build !== undefined);
  // These build nothing, and write to the standard output.
  if (services.length === 0 || options.includes('--print') || options.includes('--check')) {
    computer().process.exitCode = await compose.pass(['build', ...args]);
    return;
  }
  const request = { compose, project, namespace, services, timeoutMs: pullMsMax, step: computer().console.error };
  const others = options.filter((option) => option !== '--with-dependencies');
  await buildOnly(client, request, await draftOf(client, request), others);
}
