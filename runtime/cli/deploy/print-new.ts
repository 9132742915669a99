// `shoal deploy --print --nodes N`: prints what a first deployment would write to a new cluster. It asks no cluster, and
// only reads the project and the user's Docker. Scenarios get a compose project from here.

import { at } from '../../../cluster/objects/fields.ts';
import { replicatedClassName } from '../../../cluster/objects/kinds/replicated-class.ts';
import { thisRelease } from '../../../cluster/release.ts';
import { imageConfigsVariable } from '../../../cluster/objects/records/images/image-config.ts';
import {
  asUnderDockerVariable,
  suiteVariable,
  workloadKind,
  workloadVariable,
} from '../../../cluster/objects/records/projects/test-template.ts';
import { asUnderDocker } from '../../admin/deploy/as-under-docker.ts';
import type { Compose } from '../../admin/deploy/compose/compose.ts';
import { inspectLocal } from '../../admin/deploy/images/local-images.ts';
import { orderedObjectsOf } from '../../admin/deploy/rollout/ordered-objects.ts';
import { partOf } from '../../admin/deploy/prepare.ts';
import { refuse } from '../../admin/deploy/request.ts';
import { selectServices } from '../../admin/deploy/compose/selection.ts';
import type { SelectionFlags } from '../../admin/deploy/compose/selection.ts';
import { factsWithoutCluster, surroundingsOf } from '../../admin/deploy/surroundings.ts';
import { objectName } from '../../admin/deploy/translate/context.ts';
import type { Manifest } from '../../admin/deploy/translate/context.ts';
import type { KnownConfig } from '../../admin/deploy/translate/deployed.ts';
import { imageNameOf } from '../../admin/deploy/translate/project.ts';
import { translate } from '../../admin/deploy/translate/translate.ts';
import { announceVolumes } from '../../admin/deploy-steps/plan.ts';
import { warn } from '../../admin/deploy-steps/report.ts';

export async function objectsForNewCluster(
  compose: Compose,
  flags: SelectionFlags,
  nodes: number,
): Promise<Manifest[]> {
  const { project: written, services } = await selectServices(compose, flags);
  const isAsUnderDocker = Boolean(process.env[asUnderDockerVariable]);
  const project = isAsUnderDocker ? asUnderDocker(written, warn, process.env[suiteVariable]) : written;
  const namespace = objectName(project.name);
  const hasOneNode = nodes === 1;
  const choice = hasOneNode ? { whyNot: 'the cluster has only one server' } : { className: replicatedClassName };
  const facts = { ...factsWithoutCluster(namespace, choice), level: thisRelease.maxLevel, hasOneNode };
  const configs = new Map<string, KnownConfig | undefined>();
  const given = new Map<string, KnownConfig>(JSON.parse(process.env[imageConfigsVariable] ?? '[]'));
  for (const name of services) {
    const image = imageNameOf(project, name);
    configs.set(name, given.get(image) ?? (await inspectLocal(image))?.config);
  }
  const surroundings = {
    ...(await surroundingsOf(compose, project, facts)),
    createsExternal: true,
    isAsUnderDocker,
    isSimulated: Boolean(process.env[workloadVariable]),
    configOf: (name: string) => configs.get(name),
  };
  const translation = translate({ ...project, name: namespace }, surroundings);
  const plan = partOf(translation.plan, services);
  refuse(translation.refusals);
  translation.warnings.forEach(warn);
  if (!isAsUnderDocker) announceVolumes(plan.claims, choice);
  for (const name of services) {
    const image = imageNameOf(project, name);
    const isBuilt = project.services[name]?.build !== undefined;
    if (configs.get(name) === undefined && !image.startsWith('shoal.dev/')) {
      const remedy = `docker compose ${isBuilt ? 'build' : 'pull'} ${name}`;
      warn(
        `services.${name}: your Docker lacks ${image}, so its volumes and health check are left out; run \`${remedy}\``,
      );
    } else if (isBuilt && !given.has(image)) {
      warn(`services.${name}.build: using ${image} as it is; after a change, run \`docker compose build\``);
    }
  }
  const workload = process.env[workloadVariable] ? at(written, 'x-shoal.workload') : undefined;
  if (workload === undefined) return orderedObjectsOf(plan);
  const carrier = { apiVersion: 'shoal.dev/v1', kind: workloadKind, metadata: { name: namespace }, spec: workload };
  return [...orderedObjectsOf(plan), carrier];
}
