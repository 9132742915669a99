// Pod: the unit that is scheduled and run. Its columns tell at a glance what its containers do.
// Source: Kubernetes, pkg/registry/core/pod and pkg/printers/internalversion (printPod).

import type { Resource } from '../../model/resource.ts';
import type { KubeObject, Pod, PodSpec, StatusCause } from '../../../objects/types.ts';
import { ageColumn, nameColumn, orNone, text, wide } from '../shared/columns.ts';
import { validateEphemeralContainers } from './ephemeral.ts';
import { kind, statusOf, statusStrategy, withStatus } from '../shared/kind.ts';
import { containersReady, podState, readinessGates, restarts } from './podprint.ts';
import { admittedPodSpec, defaultPodOnly, defaultPodSpec, qosClass } from './podspec.ts';
import { validatePodAddresses } from './pod-addresses.ts';
import { validatePodUpdate } from './podupdate.ts';
import { validatePodSpec } from './podvalidate.ts';
import { gatedStatus, isGated } from './schedulinggates.ts';
import { forbidden } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';
import { resizedSpec, validateResize } from './pod-resize.ts';
import { validateAppArmorAnnotations, validateAppArmorUpdate } from '../shared/apparmor.ts';
import { hasOptionalLease, leaseSecondsOf } from '../../../objects/records/nodes/fencing.ts';

const loose = (object: KubeObject): Loose<Pod> => object as Loose<Pod>;

export const pod: Resource = kind({
  group: '', version: 'v1', resource: 'pods', singular: 'pod', kind: 'Pod', shortNames: ['po'],
  categories: ['all'], subresources: ['status', 'log', 'binding', 'exec', 'attach', 'portforward', 'proxy',
    'ephemeralcontainers', 'eviction', 'resize'],
  hasGeneration: true,
  columns: [
    nameColumn,
    text('Ready', 'Ready containers out of all containers.', (object) => containersReady(loose(object))),
    text('Status', 'Summary of the container states.', (object) => podState(loose(object))),
    text('Restarts', 'Container restarts, and time since the last one.',
      (object, now) => restarts(loose(object), now)),
    ageColumn,
    wide(text('IP', 'Address of the pod.', (object) => orNone(podIp(loose(object))))),
    wide(text('Node', 'Node that the pod is bound to.', (object) => orNone(loose(object).spec?.nodeName))),
    wide(text('Nominated Node', 'Node nominated for the pod by preemption.',
      (object) => orNone(nominatedNode(object)))),
    wide(text('Readiness Gates', 'Readiness gates passed, out of all.',
      (object) => readinessGates(loose(object)))),
  ],
  fields: {
    'spec.nodeName': (object) => loose(object).spec?.nodeName ?? '',
    'spec.restartPolicy': (object) => loose(object).spec?.restartPolicy ?? '',
    'spec.schedulerName': (object) => loose(object).spec?.schedulerName ?? '',
    'spec.serviceAccountName': (object) => loose(object).spec?.serviceAccountName ?? '',
    'spec.hostNetwork': (object) => String(loose(object).spec?.hostNetwork ?? false),
    'status.phase': (object) => loose(object).status?.phase ?? '',
    'status.podIP': (object) => podIp(loose(object)) ?? '',
    'status.nominatedNodeName': (object) => nominatedNode(object) ?? '',
  },
  defaults: (object) => {
    const spec = defaultPodOnly(defaultPodSpec(loose(object).spec ?? {}));
    return { ...object, spec } as Pod;
  },
  prepareCreate: (object, by) =>
    withStatus(admitted(object, !by?.isApiOnly), {
      phase: 'Pending', qosClass: qosClass(loose(object).spec ?? {}), ...gatedStatus(loose(object).spec),
    }),
  prepareUpdate: (object, old) =>
    statusStrategy.prepareUpdate(admitted(ranked(object, old), loose(old).spec?.serviceAccountName !== undefined), old),
  prepareStatus: (object, old) => {
    const status = statusOf(object) as Pod['status'];
    const kept = loose(old).status?.qosClass;
    const qos = status?.qosClass ?? kept;
    // Labels and annotations may come with a status. A write that has none leaves them alone.
    const { labels, annotations } = object.metadata;
    const metadata = { ...old.metadata, ...labels && { labels }, ...annotations && { annotations } };
    return withStatus({ ...old, metadata }, qos === undefined ? status : { ...status, qosClass: qos });
  },
  prepareEphemeralContainers: (object, old) => {
    const { ephemeralContainers } = loose(object).spec ?? {};
    return { ...old, spec: { ...loose(old).spec, ephemeralContainers } } as Pod;
  },
  prepareResize: (object, old) => ({ ...old, spec: resizedSpec(loose(object).spec ?? {}, loose(old).spec ?? {}) }) as Pod,
  validate,
  graceSeconds: (object) => {
    const { spec } = loose(object);
    // A negative period means the shortest one.
    const seconds = spec?.terminationGracePeriodSeconds ?? 30;
    // A fenced pod must stay until its node has stopped it or its lease has expired.
    const shortest = seconds < 0 || leaseSecondsOf(object as Pod) !== null || hasOptionalLease(object as Pod) ? 1 : 0;
    return mayBeRunning(object) ? Math.max(seconds, shortest) : 0;
  },
  acceptsGrace: mayBeRunning,
});

/** A pod that was never scheduled, or has ended, needs no time to stop. */
function mayBeRunning(object: KubeObject): boolean {
  const { spec, status } = loose(object);
  return Boolean(spec?.nodeName) && status?.phase !== 'Succeeded' && status?.phase !== 'Failed';
}

const admitted = (object: KubeObject, defaultsAccount: boolean): KubeObject =>
  ({ ...object, spec: admittedPodSpec(loose(object).spec ?? {}, defaultsAccount) }) as Pod;

/** With the rank that the pod was given when it was made, where an update does not speak of it. */
function ranked(object: KubeObject, old: KubeObject): KubeObject {
  const before = (loose(old).spec ?? {}) as Rank, spec = (loose(object).spec ?? {}) as Rank;
  const { priority = before.priority, preemptionPolicy = before.preemptionPolicy } = spec;
  if (priority === spec.priority && preemptionPolicy === spec.preemptionPolicy) return object;
  const rank = {
    ...preemptionPolicy === undefined ? {} : { preemptionPolicy },
    ...priority === undefined ? {} : { priority },
  };
  return { ...object, spec: { ...spec, ...rank } } as Pod;
}

interface Rank { readonly priority?: number; readonly preemptionPolicy?: string }

function validate(
  object: KubeObject, old: KubeObject | null, subresource = '',
): readonly StatusCause[] {
  const errors: Errors = [];
  const spec: Loose<PodSpec> = loose(object).spec ?? {};
  if (old !== null) validatePodAddresses(errors, object, old);
  if (old === null) validateAppArmorAnnotations(errors, loose(object));
  else validateAppArmorUpdate(errors, loose(object), loose(old));
  // As Kubernetes does: an update is judged by what it changes.
  if (subresource === 'ephemeralcontainers') {
    validateEphemeralContainers(errors, spec, 'spec', loose(old ?? object).spec ?? {});
  } else if (subresource === 'resize') validateResize(errors, spec, loose(old ?? object));
  else if (old !== null) validatePodUpdate(errors, spec, loose(old).spec ?? {});
  else {
    validatePodSpec(errors, spec, 'spec');
    if (spec.nodeName && isGated(spec)) {
      forbidden(errors, 'spec.nodeName', 'cannot be set until all schedulingGates have been cleared');
    }
    if ((spec.ephemeralContainers ?? []).length > 0) {
      forbidden(errors, 'spec.ephemeralContainers', 'cannot be set on create');
    }
  }
  return errors;
}

function podIp({ status }: Loose<Pod>): string | undefined {
  return status?.podIPs?.[0]?.ip || status?.podIP;
}

const nominatedNode = (object: KubeObject): string | undefined =>
  (statusOf(object) as Pod['status'])?.nominatedNodeName;
