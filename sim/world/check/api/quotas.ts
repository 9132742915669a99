// The oracle of quotas, judged from the committed history by counting what is there: a namespace never gets
// more of a kind than a quota in force allows, and what the quota says is used is what there is.
//
// Of pods, those that have ended do not count, and those on their way out may or may not: nobody knows how
// long they will take.

import type { ResourceQuota } from '../../../../cluster/objects/quota/ledger.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';
import { isActive } from '../facts/phases.ts';

export interface QuotasOracle { applied(state: State, changes: readonly Change[]): void }

interface Counted {
  /** In the quota. */
  readonly name: string;
  /** Null: all. Of others nobody knows, so there may be more than is counted. */
  readonly counts: ((object: KubeObject) => boolean) | null;
}

const counted: ReadonlyMap<ResourceName, Counted> = new Map<ResourceName, Counted>([
  [resources.secrets, { name: 'secrets', counts: null }],
  [resources.configMaps, { name: 'configmaps', counts: null }],
  [resources.pods, { name: 'pods', counts: (object) => isActive(object as Pod) }],
]);

export function createQuotasOracle(report: Report): QuotasOracle {
  function check(state: State, namespace: string, resource: ResourceName, grew: boolean): void {
    const kind = counted.get(resource), quotas = list(state, resources.resourceQuotas, namespace);
    if (kind === undefined || quotas.length === 0) return;
    const { name, counts } = kind, all = list(state, resource, namespace);
    const there = (counts === null ? all : all.filter(counts)).length;
    for (const quota of quotas as readonly ResourceQuota[]) {
      // A scoped quota counts only some of the pods.
      if (quota.spec?.scopes !== undefined || quota.spec?.scopeSelector !== undefined) continue;
      const { hard, used } = quota.status ?? {}, most = hard?.[name], said = used?.[name];
      if (most === undefined || said === undefined) continue;
      const place = keyOf(resources.resourceQuotas, quota);
      if (grew && there > Number(most)) {
        report('within-quota', `${place} allows ${most} ${name}, but there are ${there}`);
      } else if (counts === null ? Number(said) !== there : Number(said) < there) {
        report('within-quota', `${place} reports ${said} ${name} in use, but there are ${there}`);
      }
    }
  }

  return {
    applied(state, changes) {
      if (list(state, resources.resourceQuotas).length === 0) return;
      /** Whether there are more than before, by namespace and kind. */
      const touched = new Map<string, boolean>();
      const touch = (namespace: string, resource: ResourceName, grew: boolean): void => {
        const place = `${namespace} ${resource}`;
        touched.set(place, touched.get(place) === true || grew);
      };
      for (const { key, type } of changes) {
        const { resource, namespace } = splitKey(key);
        if (counted.has(resource)) touch(namespace, resource, type === 'ADDED');
        if (resource !== resources.resourceQuotas) continue;
        for (const each of counted.keys()) touch(namespace, each, false);
      }
      for (const [place, grew] of touched) {
        const [namespace = '', resource = ''] = place.split(' ');
        check(state, namespace, resource as ResourceName, grew);
      }
    },
  };
}
