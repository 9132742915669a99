// `exitCodeFrom`: one service of a compose project is the test, as with Compose's `--exit-code-from`.

import { withAt, withoutAt } from '../../../cluster/objects/fields.ts';
import { objectName } from '../../../cluster/objects/records/projects/object-name.ts';
import { followsAnnotation, needsAnnotation } from '../../../cluster/objects/records/projects/start-order.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { BadInput } from '../../world/artefact.ts';
import type { ComposeProject } from './compose.ts';
import type { Manifest } from './manifests.ts';
import type { MustPass } from './must-pass.ts';
import { annotationOf, templateOf } from './surroundings/objects.ts';
import { serviceOf } from './template-replicas.ts';

export interface Suite {
  /** As objects spell it. It is also the name of its container. */
  readonly service: string;
  readonly mustPass: MustPass;
  /** The Job that runs it. */
  readonly job: string;
}

/** Turns the service into a Job that runs once, whatever its `restart` and `replicas` say. */
export function withSuite(
  project: ComposeProject,
  given: string,
  mustPass: MustPass,
  place: string,
): { project: ComposeProject; suite: Suite } {
  const service = objectName(given);
  const workloads = project.manifests.filter(({ object }) => templateOf(object) !== undefined);
  const [own, ...others] = workloads.filter(({ object }) => containersOf(object).includes(service));
  if (own === undefined) {
    const known = [...new Set(workloads.flatMap(({ object }) => containersOf(object)))].join(', ');
    throw new BadInput(
      `${place}: there is no service "${given}"; the project has ${known}. If it has a profile, set COMPOSE_PROFILES`,
    );
  }
  const [sharer] = containersOf(own.object).filter((name) => name !== service);
  if (sharer !== undefined)
    throw new BadInput(
      `${place}: ${sharer} uses the network of ${given}, which ends with the suite; give ${given} "network_mode: service:${sharer}" instead`,
    );
  const manifests = project.manifests
    .filter((each) => !others.includes(each))
    .map((each) => (each === own ? { ...own, object: jobOf(own.object) } : each));
  const suite = { service, mustPass, job: own.object.metadata.name ?? '' };
  return { project: withoutWaitingFor(suite, { ...project, manifests }), suite };
}

/** The run ends with the suite, so what waits for that end is left out. What only follows its start doesn't wait. */
function withoutWaitingFor({ service, job }: Suite, project: ComposeProject): ComposeProject {
  const suiteId = `Job/${job}`;
  const all = [...project.manifests, ...project.seeds];
  const listedIn = ({ object }: Manifest, key: string): string[] => annotationOf(object, key)?.split(',') ?? [];
  const leftOut = new Set(all.filter((each) => listedIn(each, needsAnnotation).includes(suiteId)));
  // The loop also visits those that it adds.
  for (const { object } of leftOut) {
    const id = `${object.kind}/${object.metadata.name}`;
    for (const each of all)
      if ([needsAnnotation, followsAnnotation].some((key) => listedIn(each, key).includes(id))) leftOut.add(each);
  }

  function kept(manifest: Manifest): Manifest[] {
    if (leftOut.has(manifest)) return [];
    const followed = listedIn(manifest, followsAnnotation);
    if (!followed.includes(suiteId)) return [manifest];
    const { [followsAnnotation]: _, ...others } = manifest.object.metadata.annotations ?? {};
    const rest = followed.filter((id) => id !== suiteId).join();
    const annotations = rest === '' ? others : { ...others, [followsAnnotation]: rest };
    return [{ ...manifest, object: withAt(manifest.object, 'metadata.annotations', annotations) }];
  }

  const names = new Set([...leftOut].map(({ object }) => serviceOf(object)));
  return {
    ...project,
    manifests: project.manifests.flatMap(kept),
    seeds: project.seeds.flatMap(kept),
    notes: [...project.notes, ...[...names].map((name) => `${name} doesn't run, since it waits for ${service} to end`)],
  };
}

/** The built-in checks that leave a suite alone, because its exit code is the whole verdict. */
export const waiversOf = ({ service }: Suite): string[] =>
  ['jobs', 'exits', 'crashes'].map((name) => `${name}/${service}`);

const containersOf = (workload: ObjectInput): string[] =>
  templateOf(workload)?.spec.containers.map(({ name }) => name) ?? [];

function jobOf(workload: ObjectInput): ObjectInput {
  const { metadata, spec } = templateOf(workload) ?? {};
  const containers = spec?.containers.map((container) => withoutAt(container, 'readinessProbe'));
  const template = { metadata, spec: { ...spec, containers, restartPolicy: 'Never' } };
  const job: ObjectInput = { apiVersion: 'batch/v1', kind: 'Job', metadata: workload.metadata };
  return withAt(job, 'spec', { backoffLimit: 0, template });
}
