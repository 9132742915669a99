// Which keys of an object its writer can choose. Objects with the keys of a schema share their hidden classes and key
// strings, while a chosen key may need both to itself, and then takes over a hundred bytes.

import type { ResourceName } from '../../ids.ts';

/**
 * - `fields`: those of a built-in kind.
 * - `map`: chosen keys, whose values have fields again.
 * - `open`: chosen at every depth.
 * - `custom`: the top level of a custom resource.
 * - `set`: a set of managed fields, in which a client may name any field.
 */
export type Keys = 'fields' | 'map' | 'open' | 'custom' | 'set';

/** The group of a custom kind always has a dot in its name. */
export function keysOf(resource: ResourceName): Keys {
  if (resource.startsWith('core/')) return 'fields';
  const group = resource.slice(0, resource.indexOf('/'));
  return group.includes('.') && !builtInGroups.has(group) ? 'custom' : 'fields';
}

export function keysBelow(keys: Keys, name: string): Keys {
  if (keys === 'fields') return keysByField.get(name) ?? keys;
  if (keys === 'custom') return name === 'metadata' ? 'fields' : 'open';
  return keys === 'map' ? 'fields' : keys;
}

export function isChosen(keys: Keys, name: string): boolean {
  if (keys === 'fields') return false;
  if (keys === 'set') return !commonSteps.has(name);
  return keys !== 'custom' || !topFields.has(name);
}

const words = (text: string): string[] => text.trim().split(/\s+/);

const topFields = new Set(words('apiVersion kind metadata spec status'));

const builtInGroups = new Set(
  words(`
    admissionregistration apiextensions apiregistration certificates coordination discovery events
    flowcontrol.apiserver networking node rbac.authorization resource scheduling storage
  `).map((name) => `${name}.k8s.io`),
);

const maps = words(`
  labels annotations matchLabels nodeSelector selector limits requests hard used capacity allocatable overhead
  podFixed min max defaultRequest maxLimitRequestRatio allocatedResources allocatedResourceStatuses binaryData
  stringData volumeAttributes options attachmentMetadata properties patternProperties definitions dependencies
  extra disruptedPods deprecatedTopology attributes counters consumedCapacity unverifiedUserAnnotations
`);

const keysByField = new Map<string, Keys>([
  ...maps.map((name) => [name, 'map'] as const),
  ...words('data parameters default example enum').map((name) => [name, 'open'] as const),
  ['fieldsV1', 'set'],
]);

/** Steps that the sets of ordinary objects have in common. One that is missing here only makes an estimate higher. */
const commonSteps = new Set([
  '.',
  ...words(`
    metadata labels annotations generateName ownerReferences finalizers spec status data type name namespace kind app
    replicas selector matchLabels template strategy rollingUpdate maxSurge maxUnavailable progressDeadlineSeconds
    revisionHistoryLimit containers initContainers image imagePullPolicy command args env envFrom value valueFrom ports
    containerPort port targetPort protocol resources limits requests cpu memory volumeMounts mountPath readOnly volumes
    configMap secret secretName defaultMode emptyDir livenessProbe readinessProbe startupProbe httpGet path scheme
    failureThreshold successThreshold periodSeconds timeoutSeconds initialDelaySeconds securityContext
    terminationMessagePath terminationMessagePolicy terminationGracePeriodSeconds dnsPolicy enableServiceLinks
    restartPolicy schedulerName serviceAccount serviceAccountName nodeName nodeSelector tolerations affinity
    topologySpreadConstraints maxSkew topologyKey whenUnsatisfiable labelSelector conditions lastProbeTime
    lastTransitionTime lastUpdateTime lastHeartbeatTime message reason observedGeneration availableReplicas
    readyReplicas updatedReplicas containerStatuses hostIP hostIPs podIP podIPs ip phase startTime sessionAffinity
    internalTrafficPolicy holderIdentity leaseDurationSeconds acquireTime renewTime leaseTransitions count
    firstTimestamp lastTimestamp involvedObject source component reportingComponent reportingInstance
  `).map((name) => `f:${name}`),
]);
