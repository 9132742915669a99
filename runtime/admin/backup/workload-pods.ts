// The pods that a workload would make, for telling which claims it uses while none of them runs.

import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';

/** As `group/resource`. All have the version v1. */
export const workloadResources = [
  'apps/deployments',
  'apps/statefulsets',
  'apps/daemonsets',
  'batch/cronjobs',
] as const;

/** Of a StatefulSet's pods, it is the one whose ordinal ends the name `claim`. */
export function podOf(workload: KubeObject, claim: string): Pod {
  const { name, namespace } = workload.metadata;
  const spec = at(workload, 'spec.template.spec') ?? at(workload, 'spec.jobTemplate.spec.template.spec');
  const own = listAt(workload, 'spec.volumeClaimTemplates')
    .map((template) => textAt(template, 'metadata.name'))
    .map((each) => ({
      name: each,
      persistentVolumeClaim: { claimName: `${each}-${name}-${/\d+$/.exec(claim)?.[0]}` },
    }));
  const volumes: unknown = [...listAt(spec, 'volumes'), ...own];
  return { metadata: { name, namespace }, spec: { ...(spec as object), volumes } } as Pod;
}
