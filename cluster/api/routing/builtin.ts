// Every kind that Shoal stores, in the order in which discovery lists them. The API is driven by this table
// alone: a kind is added by adding its `Resource` here.

import { customResourceDefinition } from '../custom/kind.ts';
import type { Resource } from '../model/resource.ts';
import {
  mutatingAdmissionPolicy, mutatingAdmissionPolicyBinding, mutatingWebhookConfiguration,
  validatingAdmissionPolicy, validatingAdmissionPolicyBinding, validatingWebhookConfiguration,
} from '../policy/admissionregistration.ts';
import { apiService } from '../resources/apiregistration.ts';
import { controllerRevision, daemonSet, statefulSet } from '../resources/apps.ts';
import { autoscaler, autoscalerV1 } from '../resources/autoscaling.ts';
import { cronJob, job } from '../resources/batch.ts';
import { binding } from '../resources/binding.ts';
import { certificateSigningRequest } from '../certificates/kind.ts';
import { priorityClass, runtimeClass } from '../resources/classes.ts';
import { configMap } from '../resources/configmap.ts';
import { deployment } from '../resources/deployment.ts';
import { deviceClass, resourceClaim, resourceClaimTemplate, resourceSlice } from '../resources/dynamicresources.ts';
import { endpoints } from '../resources/network/endpoints.ts';
import { endpointSlice } from '../resources/network/endpointslice.ts';
import { event } from '../resources/event.ts';
import { newEvent } from '../resources/eventsgroup.ts';
import { flowSchema, priorityLevelConfiguration } from '../resources/flowcontrol.ts';
import { lease } from '../resources/lease.ts';
import { nodeMetrics, podMetrics } from '../resources/metrics.ts';
import { namespace } from '../resources/namespace.ts';
import { ingress, ingressClass, ipAddress, networkPolicy, serviceCidr } from '../resources/network/networking.ts';
import { node } from '../resources/node.ts';
import { pod } from '../resources/pod/pod.ts';
import { podTemplate, replicationController } from '../resources/pod/podtemplate.ts';
import { podDisruptionBudget } from '../resources/policy.ts';
import { limitRange, resourceQuota } from '../resources/quotas.ts';
import { clusterRole, clusterRoleBinding, role, roleBinding } from '../resources/rbac.ts';
import { replicaSet } from '../resources/replicaset.ts';
import { secret } from '../resources/secret.ts';
import { service } from '../resources/network/service.ts';
import { serviceAccount } from '../resources/serviceaccount.ts';
import {
  csiDriver, csiNode, csiStorageCapacity, storageClass, volumeAttachment, volumeAttributesClass,
} from '../resources/storage.ts';
import { persistentVolume, persistentVolumeClaim } from '../resources/volumes.ts';

export const resourceTable: readonly Resource[] = [
  binding, configMap, endpoints, event, limitRange, namespace, node, persistentVolume, persistentVolumeClaim,
  pod, podTemplate, replicationController, resourceQuota, secret, serviceAccount, service,
  mutatingAdmissionPolicy, mutatingAdmissionPolicyBinding, mutatingWebhookConfiguration,
  validatingAdmissionPolicy, validatingAdmissionPolicyBinding, validatingWebhookConfiguration,
  customResourceDefinition,
  apiService,
  controllerRevision, daemonSet, deployment, replicaSet, statefulSet,
  autoscaler, autoscalerV1,
  cronJob, job,
  certificateSigningRequest,
  lease,
  endpointSlice,
  newEvent,
  flowSchema, priorityLevelConfiguration,
  ingress, ingressClass, ipAddress, networkPolicy, serviceCidr,
  runtimeClass,
  podDisruptionBudget,
  clusterRole, clusterRoleBinding, role, roleBinding,
  deviceClass, resourceClaim, resourceClaimTemplate, resourceSlice,
  priorityClass,
  csiDriver, csiNode, csiStorageCapacity, storageClass, volumeAttachment, volumeAttributesClass,
];

/** What is served besides, though nothing of it is stored. */
export const measuredKinds: readonly Resource[] = [nodeMetrics, podMetrics];

/** The resource of a request path; null where Shoal serves no such thing. `plural` is lower case. */
export function findResource(group: string, version: string, plural: string): Resource | null {
  return resourceTable.find((resource) =>
    resource.group === group && resource.version === version && resource.resource === plural) ?? null;
}

/** The resource of an object, by its `apiVersion` (`v1`, `apps/v1`) and `kind`. */
export function resourceByKind(apiVersion: string, kind: string): Resource | null {
  return resourceTable.find((resource) =>
    resource.kind === kind && apiVersionOf(resource) === apiVersion) ?? null;
}

function apiVersionOf(resource: Resource): string {
  return resource.group === '' ? resource.version : `${resource.group}/${resource.version}`;
}
