// Who each controller is to admission: the user that the same controller has in Kubernetes.
//
// Controllers that are not listed skip webhooks and policies. They keep derived data (endpoints, quota usage) or the
// cluster itself (node health, fencing, keys) up to date, which a webhook needs in order to be reachable at all.
// The CustomResourceDefinition finalizer skips them in Kubernetes too.

import { controllerManager } from '../../../cluster/api/internal/write.ts';
import type { Author } from '../../../cluster/api/internal/write.ts';

const account = (name: string): Author => ({
  manager: controllerManager,
  user: `system:serviceaccount:kube-system:${name}`,
});

/** By the controller's name. */
const authors: Readonly<Record<string, Author>> = {
  garbage: account('generic-garbage-collector'),
  namespace: account('namespace-controller'),
  deployment: account('deployment-controller'),
  replicaset: account('replicaset-controller'),
  replicationmanager: account('replication-controller'),
  daemonset: account('daemon-set-controller'),
  statefulset: account('statefulset-controller'),
  cronjob: account('cronjob-controller'),
  job: account('job-controller'),
  'job-stranded': account('job-controller'),
  'ttl-after-finished': account('ttl-after-finished-controller'),
  horizontalpodautoscaler: { ...account('horizontal-pod-autoscaler'), through: 'scale' },
  'volume-claims': account('persistent-volume-binder'),
  'volume-matching': account('persistent-volume-binder'),
  volumes: account('persistent-volume-binder'),
  'taint-eviction': account('node-controller'),
  'pod-collection': account('pod-garbage-collector'),
  rebalance: { ...account('rebalancer'), through: 'eviction' },
};

export const authorOf = (controller: string): Author => authors[controller] ?? { manager: controllerManager };
