// A plan as manifests, for a program that rolls it out by itself. Annotations give the order that rollout.ts keeps.

import { listAt, withAt } from '../../../../cluster/objects/fields.ts';
import {
  followsAnnotation,
  needsAnnotation,
  seedAnnotation,
} from '../../../../cluster/objects/records/projects/start-order.ts';
import { exportOf } from '../live/exports.ts';
import { seedAttemptsMax } from './rollout.ts';
import { unlessEmpty } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { namespaceOf } from '../translate/translate.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';
import { cronJobsOf } from '../translate/schedules.ts';

export function orderedObjectsOf(plan: Plan): Manifest[] {
  const exports = plan.claims.flatMap((claim) => exportOf(plan, claim) ?? []);
  return [
    namespaceOf(plan),
    ...exports,
    ...plan.claims,
    ...plan.units.flatMap((unit) => [...objectsOfUnit(unit, plan), ...cronJobsOf(unit)]),
  ];
}

function objectsOfUnit({ secrets, network, workload, seed, after }: Unit, { units }: Plan): Manifest[] {
  const workloadsOf = (dependencies: Unit['after']): Manifest[] =>
    units.filter((other) => dependencies.some(({ name }) => name === other.name)).map((other) => other.workload);
  const needs = workloadsOf(after.filter(({ needsHealth }) => needsHealth));
  const follows = workloadsOf(after.filter(({ needsHealth }) => !needsHealth));
  if (seed === undefined) return [...secrets, ...network, prepared(workload, needs, follows)];
  const job = prepared(withAt(seed.job, 'spec.backoffLimit', seedAttemptsMax - 1), needs, follows, {
    [seedAnnotation]: 'true',
  });
  return [...secrets, ...network, job, prepared(workload, [...needs, job], follows)];
}

function prepared(
  workload: Manifest,
  needs: readonly Manifest[],
  follows: readonly Manifest[],
  marks: Readonly<Record<string, string>> = {},
): Manifest {
  const listed = (key: string, others: readonly Manifest[]): Record<string, string> =>
    others.length === 0 ? {} : { [key]: others.map(({ kind, metadata }) => `${kind}/${metadata.name}`).join() };
  const annotations = {
    ...workload.metadata.annotations,
    ...marks,
    ...listed(needsAnnotation, needs),
    ...listed(followsAnnotation, follows),
  };
  // A deployment pins each image by its digest, so a node that has it never asks the registry, even for `latest`.
  const path = 'spec.template.spec.containers';
  const containers = listAt(workload, path).map((each) => ({ ...(each as object), imagePullPolicy: 'IfNotPresent' }));
  return withAt(
    { ...workload, metadata: { ...workload.metadata, annotations: unlessEmpty(annotations) } },
    path,
    containers,
  );
}
