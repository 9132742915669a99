// APIServices as the state has them: which group-versions others serve than the cluster itself.
//
// What always holds: what is found is a function of the list of APIServices, made once for it, so that asking
// for it costs a request one look into a table; the core group and that of the APIServices themselves are
// never another's, or nobody could take back what was registered wrongly.
// Source: kube-aggregator pkg/apis/apiregistration/v1.

import { resourceName } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import { list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Condition, KubeObject } from '../../objects/types.ts';

export interface ApiService extends KubeObject {
  readonly spec: {
    readonly group?: string;
    readonly version?: string;
    /** Missing: the cluster serves it itself. */
    readonly service?: { readonly namespace?: string; readonly name?: string; readonly port?: number };
    /** PEM in base64, as in JSON. */
    readonly caBundle?: string;
    readonly insecureSkipTLSVerify?: boolean;
    readonly groupPriorityMinimum: number;
    readonly versionPriority: number;
  };
  readonly status?: { readonly conditions?: readonly Condition[] };
}

/** Of an APIService that a Service in the cluster serves. */
export interface Aggregated extends ApiService {
  readonly spec: ApiService['spec'] & { readonly service: NonNullable<ApiService['spec']['service']> };
}

export const registrationGroup = 'apiregistration.k8s.io';
export const apiServices: ResourceName = resourceName(`${registrationGroup}/apiservices`);

/** `kube-aggregator.kubernetes.io/automanaged`: whether, and how, the cluster keeps it up to date. */
export const managedLabel = 'kube-aggregator.kubernetes.io/automanaged';

export const isAggregated = (one: ApiService): one is Aggregated =>
  one.spec.service !== undefined && (one.spec.group ?? '') !== '' && one.spec.group !== registrationGroup;

export const isAvailable = ({ status }: ApiService): boolean =>
  status?.conditions?.some((one) => one.type === 'Available' && one.status === 'True') === true;

export const localCondition = (lastTransitionTime: string): Condition => ({
  type: 'Available', status: 'True', lastTransitionTime, reason: 'Local',
  message: 'Local APIServices are always available',
});

const none: ReadonlyMap<string, Aggregated> = new Map();
const found = new WeakMap<readonly KubeObject[], ReadonlyMap<string, Aggregated>>();

/** Peers answer this API themselves until the server registered for it is available. */
const builtinMetrics = 'v1beta1.metrics.k8s.io';

/** By `group/version`. */
export function aggregatedIn(state: State): ReadonlyMap<string, Aggregated> {
  const all = list<ApiService>(state, apiServices);
  if (all.length === 0) return none;
  let known = found.get(all);
  if (known === undefined) {
    const others = all.filter(isAggregated).filter((one) => isAvailable(one) || one.metadata.name !== builtinMetrics);
    known = others.length === 0 ? none
      : new Map(others.map((one) => [`${one.spec.group ?? ''}/${one.spec.version ?? ''}`, one]));
    found.set(all, known);
  }
  return known;
}
