// Has Compose build a project's images, for the architectures that `build-platforms.ts` plans.

import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { ImageList } from '../../../../cluster/protocol/image-store.ts';
import { hostArchitecture } from '../../../host/architecture.ts';
import { planBuild, planOfCompose } from './build-platforms.ts';
import type { BuildPlan, PlacementFacts } from './build-platforms.ts';
import { succeed } from '../succeed.ts';
import { digestOf, hasTag, multiPlatformGuide } from './image-decisions.ts';
import type { Shortfall } from './image-decisions.ts';
import { inspectLocal } from './local-images.ts';
import type { Builder, Request } from '../request.ts';
import { imageIn, notesOf } from '../translate/deployed.ts';
import { kubernetesArchitecture } from '../translate/placement.ts';
import { imageNameOf } from '../translate/project.ts';

export interface BuildJob {
  readonly request: Pick<Request, 'builder' | 'compose' | 'project' | 'push' | 'recreate' | 'step'>;
  /** Further arguments for `docker compose build`. */
  readonly options: readonly string[];
  readonly placement: PlacementFacts;
  /** The workloads that run, or were last deployed. */
  readonly deployed: readonly unknown[];
  readonly stored: ImageList['items'];
}

/** Builds the services' images. Returns a shortfall for each tag that may have one. */
export async function buildImages(job: BuildJob, services: readonly string[]): Promise<Map<string, Shortfall>> {
  const { compose, project, step } = job.request;
  const builder = await (job.request.builder ?? askBuilder());
  const planned = await Promise.all(services.map(async (name) => ({ name, plan: await planOf(job, builder, name) })));
  const shortfalls = new Map<string, Shortfall>();

  function build(names: readonly string[], architectures: readonly string[]): Promise<boolean> {
    // Naming Docker's own platform would only make its older builder miss the cache.
    const isDefault = architectures.join() === builder.architecture;
    return compose.build(names, { platforms: isDefault ? [] : platformsOf(architectures), options: job.options });
  }
  function note(names: readonly string[], shortfall: Shortfall): void {
    for (const name of names) shortfalls.set(imageNameOf(project, name), shortfall);
  }
  async function carryOut({ current, attempts }: BuildPlan, names: readonly string[]): Promise<void> {
    const unchanged: string[] = [];
    if (current !== null && (await build(names, current)))
      for (const name of names) if (await isDeployed(job, imageNameOf(project, name))) unchanged.push(name);
    note(unchanged, 'unchanged');
    const due = names.filter((name) => !unchanged.includes(name));
    if (due.length === 0) return;
    if (!builder.keepsSeveral) note(due, 'one-per-image');
    for (const [index, architectures] of attempts.entries()) {
      if (index > 0) step(`building ${due.join(', ')} only for ${platformsOf(architectures).join()} instead`);
      if (await build(due, architectures)) return;
      note(due, 'failed');
    }
    const foreign = attempts.at(-1)?.find((architecture) => architecture !== builder.architecture);
    const advice = `; if it says "exec format error", your Docker needs an emulator for ${foreign}: see ${multiPlatformGuide}`;
    throw new Error(`the build failed, and nothing was changed${foreign === undefined ? '' : advice}`);
  }

  // Compose builds the services of one call in parallel, and orders those that need each other's images.
  for (const group of Map.groupBy(planned, ({ plan }) => JSON.stringify(plan)).values()) {
    const names = group.map(({ name }) => name);
    await carryOut(group[0]?.plan ?? planOfCompose, names);
  }
  return shortfalls;
}

const platformsOf = (architectures: readonly string[]): string[] => architectures.map((each) => `linux/${each}`);

async function planOf(job: BuildJob, builder: Builder, service: string): Promise<BuildPlan> {
  const { compose, project, recreate } = job.request;
  const { platform, build } = project.services[service] ?? {};
  if (platform !== undefined || at(build, 'platforms') !== undefined) return planOfCompose;
  const tag = imageNameOf(project, service);
  const users = Object.keys(project.services).filter((name) => imageNameOf(project, name) === tag);
  const digest = digestOf(imageIn(deployedWith(job, tag)));
  const platforms = job.stored.find((each) => each.digest === digest)?.platforms ?? [];
  const running = new Set(platforms.map((each) => each.split('/')[1] ?? ''));
  const plan = planBuild(users, [...running], builder, job.placement);
  if (plan === planOfCompose) return plan;
  // Early versions of Compose 2 can't list their variables.
  if (await compose.variable('DOCKER_DEFAULT_PLATFORM').catch(() => undefined)) return planOfCompose;
  return recreate === true ? { ...plan, current: null } : plan;
}

const deployedWith = ({ deployed }: BuildJob, tag: string): unknown =>
  deployed.find((workload) => hasTag(imageIn(workload), tag));

/** Whether the image that has the tag in the user's Docker is the one that is deployed. */
async function isDeployed(job: BuildJob, tag: string): Promise<boolean> {
  const workload = deployedWith(job, tag);
  const local = await inspectLocal(tag);
  if (local === null) return false;
  if (local.id === notesOf(workload)?.config?.id) return true;
  // On the containerd image store, the ID also covers a record of when the build ran. The cluster's digest doesn't.
  if (local.isFromRegistry !== undefined) return false;
  const digests = await job.request.push?.([tag]);
  return digests?.[0] === digestOf(imageIn(workload));
}

/** Docker may run on another machine, or in a virtual one. If it doesn't answer, the build says why. */
export async function askBuilder(): Promise<Builder> {
  const info = await succeed(['docker', 'info', '--format', '{{json .}}'])
    .then(({ output }) => JSON.parse(output) as unknown)
    .catch(() => null);
  return {
    architecture: kubernetesArchitecture(textAt(info, 'Architecture')) || hostArchitecture(),
    keepsSeveral: listAt(info, 'DriverStatus').flat().includes('io.containerd.snapshotter.v1'),
  };
}
