// Turns a workload's services, tasks, manifests and trace into replicas.

import { BadInput } from '../../world/artefact.ts';
import { collectManifests } from '../../scenario/manifests.ts';
import { drawMs, randomFor } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { WorkloadSpec } from '../model/schema.ts';
import { podSpecOf, templateOf } from '../model/types.ts';
import type { Replica, Service, Template } from '../model/types.ts';
import { dlrmPods, openbPods } from '../traces/pods.ts';
import { readDeployment } from './deployments.ts';
import type { ReplicaGroup } from './deployments.ts';
import { rankerOf } from './priorities.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';

export interface Workload extends Pick<WorkloadSpec, 'tasks' | 'fill'> {
  readonly groups: readonly ReplicaGroup[];
  readonly traced: readonly Replica[];
}

const tooMany = `a workload may have at most ${labLimits.replicasMax} replicas`;

export function loadWorkload({ services, tasks, manifests, trace, fill }: WorkloadSpec, section: Section): Workload {
  const objects = collectManifests(manifests, section.baseDir, (path) => section.locate(['manifests', ...path]));
  const rank = rankerOf(objects),
    groups = objects.flatMap((manifest) => readDeployment(manifest, section, rank) ?? []);
  if (
    fill !== undefined &&
    [...services, ...tasks, ...groups.map(({ template }) => template.spec)].some((each) => each.priority)
  ) {
    throw mistake(section, ['fill'], 'no pod leaves during a fill, so priorities have no effect; remove them');
  }
  const traced = trace === undefined ? [] : loadTrace(trace, fill === undefined, section);
  const sizes = services
    .map(({ count = 1, replicas }) => count * replicas)
    .concat(groups.map(({ replicas }) => replicas));
  if (sizes.reduce((sum, size) => sum + size, traced.length) > labLimits.replicasMax)
    throw mistake(section, [], tooMany);
  for (const { name, count, replicas, minReady, maxPerNode, ...requests } of services) {
    for (let n = 1; n <= (count ?? 1); n++) {
      const service = { name: count === undefined ? name : `${name}-${n}`, minReady, maxPerNode };
      groups.push({ replicas, template: templateFor(requests, service, service.name) });
    }
  }
  for (const [name, { length }] of Map.groupBy(groups, ({ template }) => template.service?.name)) {
    if (length > 1) throw mistake(section, [], `${length} services are named ${name}; rename them`);
  }
  if (groups.length + traced.length + tasks.length === 0)
    throw mistake(section, [], 'the manifests hold no Deployment');
  return { groups, traced, tasks, fill };
}

function loadTrace(
  { format, file }: NonNullable<WorkloadSpec['trace']>,
  timed: boolean,
  section: Section,
): readonly Replica[] {
  const replicas = section.readTrace(file, format === 'openb' ? openbPods(timed) : dlrmPods(timed));
  const late = replicas.filter(({ fromMs }) => fromMs >= section.durationMs).length;
  if (timed && late > 0) section.note(`${late} of the ${replicas.length} pods in ${file} arrive after the run ends.`);
  if (format === 'dlrm') section.note('The RDMA and disk requests of the DLRM trace are not modelled.');
  return replicas;
}

export function drawReplicas({ groups, traced, tasks }: Workload, seed: number, durationMs: number): Replica[] {
  const replicas = groups
    .flatMap(({ template, replicas: length }) =>
      Array.from({ length }, (): Replica => ({ template, fromMs: 0, untilMs: Infinity })),
    )
    .concat(traced);
  for (const [i, task] of tasks.entries()) {
    const random = randomFor(seed, `tasks ${i}`),
      template = templateFor(task, null, `task-${i + 1}`);
    for (let fromMs = drawMs(task.every, random); fromMs < durationMs; fromMs += drawMs(task.every, random)) {
      if (replicas.length >= labLimits.replicasMax) {
        throw new BadInput(`tasks[${i}]: ${tooMany}; choose a longer "every"`);
      }
      replicas.push({ template, fromMs, untilMs: fromMs + drawMs(task.for, random) });
    }
  }
  return replicas;
}

type Requests = Omit<WorkloadSpec['tasks'][number], 'every' | 'for'>;

function templateFor(requests: Requests, service: Service | null, defaultImage: string): Template {
  const { cpu, memory, gpu, nodeSelector, labels, image = defaultImage, priority, preemptionPolicy } = requests;
  const template = templateOf(
    {
      ...podSpecOf(cpu, memory, gpu, image),
      nodeSelector,
      ...(priority === undefined ? {} : { priority }),
      ...(preemptionPolicy === undefined ? {} : { preemptionPolicy }),
    },
    service,
  );
  return { ...template, labels: { ...template.labels, ...labels } };
}
