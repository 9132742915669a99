// Workloads whose pods run, but couldn't be replaced: a quota that came later demands limits or requests that they lack.

import { withDefaultLimits } from '../../../cluster/api/admission/limitranger.ts';
import { resourceName } from '../../../cluster/ids.ts';
import { at } from '../../../cluster/objects/fields.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { fits, scopesOf } from '../../../cluster/objects/quota/ledger.ts';
import type { ResourceQuota } from '../../../cluster/objects/quota/ledger.ts';
import { unsaid } from '../../../cluster/objects/quota/pods.ts';
import { usageOf } from '../../../cluster/objects/quota/usage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';
import { wantsNoPods } from '../../../cluster/objects/records/projects/servers.ts';

const workloadResources = [resources.deployments, resourceName('apps/statefulsets'), resourceName('apps/daemonsets')];

export function refusedTemplates(state: State): Problem[] {
  const problems = new Map<string, Problem>();
  for (const quota of list<ResourceQuota>(state, resources.resourceQuotas))
    for (const resource of workloadResources)
      for (const workload of list(state, resource, quota.metadata.namespace)) {
        const problem = problemOf(state, workload, quota);
        if (problem !== null) problems.set(keyOf(resource, workload), problem);
      }
  return [...problems.values()];
}

function problemOf(state: State, workload: KubeObject, quota: ResourceQuota): Problem | null {
  const { kind, metadata } = workload;
  const { namespace = '', name } = metadata;
  if (wantsNoPods(workload)) return null;
  const pod = withDefaultLimits(state, { metadata: { namespace }, spec: at(workload, 'spec.template.spec') } as Pod);
  const lack = unsaid(pod, Object.keys(quota.status?.hard ?? {}).sort());
  if (lack === null || !fits(scopesOf(quota), usageOf(resources.pods, pod))) return null;
  return {
    reason: 'PodsWouldBeRefused',
    subject: `${kind.toLowerCase()}/${namespace}/${name}`,
    namespace,
    message:
      `${kind} ${namespace}/${name} can't replace a pod that stops, because of the quota ${quota.metadata.name}: ${lack}. ` +
      'Set those in the workload, or give the namespace a LimitRange with defaults.',
  };
}
