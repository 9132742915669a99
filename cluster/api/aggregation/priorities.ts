// In which order clients should look at groups and their versions: what an APIService says of it for what the
// cluster serves itself.
//
// Source: Kubernetes 1.36, pkg/controlplane/apiserver/aggregator.go and cmd/kube-apiserver/app; for custom
// kinds pkg/controlplane/controller/crdregistration; for metrics.k8s.io metrics-server's manifests.

import { registrationGroup } from '../resources/apiservices.ts';

export interface Priority {
  /** `groupPriorityMinimum`: the group with the highest comes first. */
  readonly group: number;
  /** `versionPriority`: within its group. */
  readonly version: number;
}

/** Group, version, the group's priority, the version's; `core` is the group without a name. */
const table = `
core v1 18000 1
apps v1 17800 15
events.k8s.io v1 17750 15
authentication.k8s.io v1 17700 15
authorization.k8s.io v1 17600 15
autoscaling v1 17500 15
autoscaling v2 17500 30
batch v1 17400 15
certificates.k8s.io v1 17300 15
networking.k8s.io v1 17200 15
policy v1 17100 15
rbac.authorization.k8s.io v1 17000 15
storage.k8s.io v1 16800 15
apiextensions.k8s.io v1 16700 15
admissionregistration.k8s.io v1 16700 15
scheduling.k8s.io v1 16600 15
coordination.k8s.io v1 16500 15
node.k8s.io v1 16300 15
discovery.k8s.io v1 16200 15
resource.k8s.io v1 16200 21
flowcontrol.apiserver.k8s.io v1 16100 21
metrics.k8s.io v1beta1 100 100
`;

const priorities: ReadonlyMap<string, Priority> = new Map([
  // It has no APIService of its own, and comes before all others.
  [`${registrationGroup}/v1`, { group: 20_000, version: 1 }],
  ...table.trim().split('\n').map((line) => {
    const [group = '', version = '', ofGroup, ofVersion] = line.split(' ');
    return [`${group === 'core' ? '' : group}/${version}`,
      { group: Number(ofGroup), version: Number(ofVersion) }] as const;
  }),
]);

/** Of custom kinds. */
const others: Priority = { group: 1_000, version: 100 };

export const isBuiltIn = (group: string, version: string): boolean => priorities.has(`${group}/${version}`);

export const priorityOf = (group: string, version: string): Priority =>
  priorities.get(`${group}/${version}`) ?? others;
