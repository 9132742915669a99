// The pure decisions behind `resolve-images.ts`: which images to build, which digests to record for later deployments,
// and which images to refuse. `images.ts` decides which digest a tag resolves to.

import type { Node } from '../../../../cluster/objects/types.ts';
import { architectureOf } from './build-platforms.ts';
import { afterPull } from '../live/choices.ts';
import type { Choices } from '../live/choices.ts';
import type { ReadImage } from './image-configs.ts';
import type { Request } from '../request.ts';
import { objectName } from '../translate/context.ts';
import type { Project } from '../translate/project.ts';

/** The digest in `TAG@DIGEST`, or an empty string if the image isn't pinned. */
export const digestOf = (image: string): string => image.split('@')[1] ?? '';

export const hasTag = (pinned: string, tag: string): boolean => pinned.startsWith(`${tag}@`);

export interface BuildFacts {
  readonly build: NonNullable<Request['build']>;
  /** The user's Docker has an image with the service's tag. */
  readonly isLocal: boolean;
  /** The cluster knows a digest for the service's tag. */
  readonly isKnown: boolean;
}

/**
 * - `build`: build it, and push the result.
 * - `push`: push what the user's Docker has.
 * - `keep`: stay with the digest that the cluster knows.
 */
export type BuildAction = 'build' | 'push' | 'keep';

export const buildsEverything = (build: BuildFacts['build']): boolean => build === true || build === 'always';

/** Decides how to get the image of a service that has a `build` key. Not called if its published image is used. */
export function buildActionOf({ build, isLocal, isKnown }: BuildFacts): BuildAction {
  if (buildsEverything(build)) return 'build';
  if (isLocal) return 'push';
  if (isKnown) return 'keep';
  return build === 'missing' ? 'build' : 'push';
}

export interface TagFacts {
  readonly service: string;
  readonly tag: string;
  /** The `TAG@DIGEST` that the service is about to run. */
  readonly pinned: string;
  /** The command line or the compose file asks for the registry's newest image. */
  readonly isPulled: boolean;
  /** The image is about to run for the first time, and comes from a registry rather than from the cluster's store. */
  readonly isNewFromRegistry: boolean;
  /** The ID of the image with this tag in the user's Docker. */
  readonly localId: string | undefined;
  /** All of the project's services, including those of inactive profiles. */
  readonly services: Project['services'];
  readonly request: Pick<Request, 'services' | 'oneOff'>;
  /** The images that a service runs now, last ran, or has recorded for its next deployment. */
  ownImagesOf(service: string): readonly string[];
}

/** Returns the digests to record so that, as in Docker, a tag means the same image for all services. */
export function choicesForTag(facts: TagFacts): Choices {
  const { services, pinned } = facts;
  if (facts.isPulled) return afterPull(services, pinned, facts.localId);
  if (!facts.isNewFromRegistry) return {};
  const unrecorded = Object.keys(services).filter((name) => lacksRecord(name, facts));
  return { images: Object.fromEntries(unrecorded.map((name) => [objectName(name), pinned])) };
}

/**
 * Whether the tag's digest must be recorded separately for the service `name`, because the service uses the tag but
 * will have no workload that pins it.
 */
function lacksRecord(name: string, { service, tag, services, request, ownImagesOf }: TagFacts): boolean {
  if (name === service) return name === request.oneOff;
  if (services[name]?.image !== tag || request.services.includes(name)) return false;
  return !ownImagesOf(name).some((image) => hasTag(image, tag));
}

export interface Finding {
  readonly severity: 'refusal' | 'warning';
  readonly text: string;
}

export interface FindingFacts {
  readonly service: string;
  readonly found: ReadImage;
  /** The image is about to run for the first time. */
  readonly isNew: boolean;
  /** The image needs a build, which this dry run skips. */
  readonly skipsBuild: boolean;
}

/**
 * The warning or refusal for an image, if any. An unreadable image is refused only if it is new, so that a registry
 * outage doesn't block other changes.
 */
export function findingOf({ service, found, isNew, skipsBuild }: FindingFacts): Finding | null {
  const key = `services.${service}.image`;
  if (found.problem !== undefined && isNew) return { severity: 'refusal', text: `${key}: ${found.problem}` };
  if (found.problem !== undefined)
    return warning(`${key}: its volumes and health check are not checked: ${found.problem}`);
  if (skipsBuild)
    return warning(`services.${service}.build: a dry run builds nothing, so this plan is for the last build`);
  if (found.config !== undefined && digestOf(found.image) === '')
    return warning(`${key}: it has no digest, so a rollback may not bring it back`);
  return null;
}

/** Why a built image may lack an architecture of its nodes. */
export type Shortfall = 'unchanged' | 'failed' | 'one-per-image';

export const multiPlatformGuide = 'https://docs.docker.com/build/building/multi-platform/';

const shortfallTexts: Readonly<Record<Shortfall, string>> = {
  unchanged: 'It has not changed, so it is kept; `--force-recreate` builds it for the nodes of today',
  failed: `The build for more architectures failed. It needs base images for them, and an emulator: see ${multiPlatformGuide}`,
  'one-per-image': `To build for several architectures, turn on Docker's containerd image store: see ${multiPlatformGuide}`,
};

const namedNodesMax = 5;

export interface ArchitectureFacts {
  readonly service: string;
  /** The only one that the image has. */
  readonly architecture: string;
  /** Those that could run the service otherwise. */
  readonly nodes: readonly Node[];
  readonly shortfall: Shortfall | undefined;
  /** The image is about to run for the first time. */
  readonly isNew: boolean;
}

/** Warns if the image keeps the service off some of its nodes, and refuses a new one that keeps it off all. */
export function architectureFindingOf(facts: ArchitectureFacts): Finding | null {
  const { service, architecture, nodes, shortfall, isNew } = facts;
  const unfit = nodes.filter((node) => architectureOf(node) !== architecture);
  if (unfit.length === 0) return null;
  const names = unfit.slice(0, namedNodesMax).map((node) => `${node.metadata.name} (${architectureOf(node)})`);
  const more = unfit.length > namedNodesMax ? ` or ${unfit.length - namedNodesMax} more` : '';
  const advice = shortfall === undefined ? '' : `. ${shortfallTexts[shortfall]}`;
  const text = `services.${service}: its image is only for ${architecture}, so it can't run on ${names.join(', ')}${more}`;
  if (unfit.length < nodes.length || !isNew) return warning(text + advice);
  return { severity: 'refusal', text: `${text}, and no other node suits it${advice}` };
}

export const warning = (text: string): Finding => ({ severity: 'warning', text });

/** Returns `amd64` or `arm64` if the platforms include exactly one of the two, and otherwise undefined. */
export function soleArchitecture(platforms: readonly string[]): string | undefined {
  const [only, other] = new Set(platforms.flatMap((platform) => /^linux\/(amd64|arm64)/.exec(platform)?.[1] ?? []));
  return other === undefined ? only : undefined;
}
