// The objects of a new preview. One command creates them all, so the namespace never exists without its limits.

import { resourceName } from '../../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../../cluster/ids.ts';
import { previewLimits } from '../../../../../cluster/limits/previews.ts';
import { boundaryLabel, networkPolicies } from '../../../../../cluster/objects/kinds/network-policy.ts';
import { boundaryPeers } from '../../../../../cluster/objects/network/boundary-peers.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import { quantityMilli, quantityValue } from '../../../../../cluster/objects/quantity.ts';
import {
  confinedLabel,
  enforceLabel,
  gpusAllowedLabel,
  grantsNamespace,
} from '../../../../../cluster/objects/records/grants.ts';
import { previewAnnotation, previewHolderLabel } from '../../../../../cluster/objects/records/previews.ts';
import type { Preview, PreviewTerms } from '../../../../../cluster/objects/records/previews.ts';
import type { ObjectMeta } from '../../../../../cluster/objects/types.ts';
import { mebibytes } from '../../../../../cluster/objects/values/amounts.ts';
import { podRangeTextsOf } from '../../../../../cluster/state/network/network-settings.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { enforceSizesLabel } from '../../../../../cluster/state/volumes/enforced-sizes.ts';

export interface Draft {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: Partial<ObjectMeta> & { name: string };
  readonly [field: string]: unknown;
}

export const previewObjectName = 'shoal-preview';

/** Other projects publish ports on the nodes' addresses, and a later pod range is almost always private too. */
const privateRanges = ['10.0.0.0/8', '100.64.0.0/10', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16'];
const rbac = 'rbac.authorization.k8s.io';

/** The Namespace comes first. They skip the API, so they spell out its defaults. */
export function previewObjects(
  state: State,
  name: string,
  holder: string,
  terms: PreviewTerms,
): [ResourceName, Draft][] {
  const { domains, storage, lifetimeMs } = terms;
  const preview: Preview = { name, holder, domains, storage, lifetimeMs, ageMs: 0 };
  const labels = {
    'kubernetes.io/metadata.name': name,
    [confinedLabel]: name,
    [enforceLabel]: 'baseline',
    [enforceSizesLabel]: 'true',
    ...(terms.gpus === true && { [gpusAllowedLabel]: 'true' }),
  };
  const namespace = {
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: { name, labels, annotations: { [previewAnnotation]: JSON.stringify(preview) } },
    spec: { finalizers: ['kubernetes'] },
    status: { phase: 'Active' },
  };
  return [
    [resources.namespaces, namespace],
    [resources.resourceQuotas, quotaOf(name, terms)],
    [resourceName('core/limitranges'), defaultLimitsOf(name, terms)],
    [networkPolicies, boundaryOf(state, name)],
    [resources.roleBindings, holderBindingOf(name, holder)],
  ];
}

/** With a status, because a quota isn't in force until its use has been counted. */
function quotaOf(namespace: string, { cpus, memory, storage }: PreviewTerms): Draft {
  const hard = {
    'limits.cpu': cpus,
    'limits.memory': memory,
    'limits.ephemeral-storage': storage,
    'requests.storage': storage,
    pods: `${previewLimits.podsMax}`,
    persistentvolumeclaims: `${previewLimits.claimsMax}`,
    // The nodes' ports are production's, and a budget could hold up a drain.
    'services.loadbalancers': '0',
    'services.nodeports': '0',
    'count/poddisruptionbudgets.policy': '0',
  };
  const used = Object.fromEntries(Object.keys(hard).map((key) => [key, '0']));
  const metadata = { name: previewObjectName, namespace };
  return { apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard }, status: { hard, used } };
}

function defaultLimitsOf(namespace: string, { cpus, memory, storage }: PreviewTerms): Draft {
  const { containerShare, podsMax } = previewLimits;
  const shareOf = (size: string, share: number): string => mebibytes((quantityValue(size) ?? 0) * share, Math.floor);
  const limit = {
    type: 'Container',
    default: {
      cpu: `${Math.floor((quantityMilli(cpus) ?? 0) * containerShare)}m`,
      memory: shareOf(memory, containerShare),
      // A compose file can't lower this one, so it must leave room for all pods.
      'ephemeral-storage': shareOf(storage, 1 / podsMax),
    },
    // Otherwise an idle preview would reserve its whole limit.
    defaultRequest: { cpu: '0', memory: '0', 'ephemeral-storage': '0' },
  };
  const metadata = { name: previewObjectName, namespace };
  return { apiVersion: 'v1', kind: 'LimitRange', metadata, spec: { limits: [limit] } };
}

/** It admits no IPv6, where the LAN's addresses look like the internet's. */
function boundaryOf(state: State, namespace: string): Draft {
  const { inside, outside } = boundaryPeers([...privateRanges, ...podRangeTextsOf(state)]);
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: previewObjectName, namespace, generation: 1, labels: { [boundaryLabel]: 'preview' } },
    spec: {
      podSelector: {},
      policyTypes: ['Ingress', 'Egress'],
      ingress: [{ from: inside }],
      egress: [{ to: [...inside, ...outside] }],
    },
  };
}

export const holderBindingOf = (namespace: string, holder: string): Draft => ({
  apiVersion: `${rbac}/v1`,
  kind: 'RoleBinding',
  metadata: { name: previewObjectName, namespace, labels: { [previewHolderLabel]: holder } },
  roleRef: { apiGroup: rbac, kind: 'ClusterRole', name: 'edit' },
  subjects: [{ kind: 'ServiceAccount', name: holder, namespace: grantsNamespace }],
});
