// The cause of a symptom or finding, as structured data. Severity, advice and patches are derived from the cause, never
// from message text.

import type { YamlPath } from '../../../cluster/objects/values/yaml.ts';
import { idOf } from '../file/surroundings/objects.ts';
import type { Identity } from '../file/surroundings/objects.ts';

export interface Cause {
  readonly kind: CauseKind;
  /** The object at fault, such as `default/Service/web`. It may differ from the object that shows the symptom. */
  readonly object: string;
  readonly field?: YamlPath | undefined;
  /** Tells apart two causes of one kind: the name of a port, a key, a resource or a client. */
  readonly detail?: string | undefined;
  /** The finding is uncertain, because the manifests also allow a harmless explanation. */
  readonly inDoubt?: boolean | undefined;
  /** Other objects that are just as much at fault. */
  readonly sharedWith?: readonly string[] | undefined;
}

export type CauseKind =
  | 'unknown'
  | SchedulingCause
  | StartCause
  | LossCause
  | ReleaseCause
  | PathCause
  | DataCause
  | MisfitCause;

/** Why a pod finds no node. */
const schedulingCauses = [
  'topology-spread',
  'anti-affinity',
  'host-port',
  'no-room',
  'exclusive-claim',
  'volume-placement',
  'affinity',
  'unschedulable',
] as const;
type SchedulingCause = (typeof schedulingCauses)[number];

/** Reasons other than scheduling why a pod doesn't start or doesn't finish. */
type StartCause =
  | 'webhook-down'
  | 'quota-exceeded'
  | 'quota-needs-resources'
  | 'pod-security'
  | 'missing-object'
  | 'missing-key'
  | 'disk-held'
  | 'root-user'
  | 'unnamed-port'
  | 'waits-for-service'
  | 'never-exits'
  | 'bare-pod';

/** Why ready pods are lost. Where several apply, the earliest in this list is reported. */
export const lossCauses = [
  'hook-recreated',
  'no-readiness-probe',
  'preempted',
  'rollout-strategy',
  'evicted',
  'probe-kills',
  'node-lost',
] as const;
export type LossCause = (typeof lossCauses)[number];

/** Why a write, an eviction or an autoscaler fails. */
type ReleaseCause =
  | 'invalid'
  | 'change-refused'
  | 'unstable-api'
  | 'duplicate-key'
  | 'budget-blocks'
  | 'replicas-removed'
  | 'replicas-overrule'
  | 'no-request';

/** Why a request doesn't reach a pod that answers it. */
type PathCause =
  | 'missing-service'
  | 'missing-port'
  | 'address-withdrawn'
  | 'path-removed'
  | 'selector'
  | 'port-name'
  | 'port-protocol'
  | 'port-closed'
  | 'port-unconfirmed'
  | 'stray-pods'
  | 'node-local'
  | 'workload-deleted'
  | 'scaled-to-zero'
  | 'ingress-policy'
  | 'egress-policy'
  | 'dns-policy';

/** Why stored data can no longer be read. */
type DataCause =
  | 'store-deleted'
  | 'store-is-hook'
  | 'definition-deleted'
  | 'workload-renamed'
  | 'workload-removed'
  | 'volume-replaced'
  | 'folder-changed'
  | 'mount-moved'
  | 'mount-read-only'
  | 'path-setting'
  | 'credential-changed'
  | 'hidden-volume'
  | 'local-data';

/** Configuration mistakes that are found by reading or rehearsing the manifests. */
type MisfitCause =
  | 'budget-selects-nothing'
  | 'missing-scale-target'
  | 'rival-autoscaler'
  | 'similar-name'
  | 'pruned-too-early'
  | 'sleep-outlasts-grace'
  | 'progress-deadline'
  | 'impatient-liveness-probe'
  | 'no-pre-stop'
  | 'rollout-held'
  | 'stale-config'
  | 'tolerates-closed-node'
  | 'tolerates-outage'
  | 'ordered-quorum'
  | 'single-replica';

export const findsNoNode = ({ kind }: Cause): boolean => schedulingCauses.some((each) => each === kind);

export const causeAt = (kind: CauseKind, object: Identity, field?: YamlPath): Cause => ({
  kind,
  object: idOf(object),
  ...(field && { field }),
});

/** Splits a field path such as `spec.ports[0].name` into keys and indexes. */
export const stepsOf = (field: string): YamlPath =>
  (field.match(/[^.[\]]+/g) ?? []).map((step) => (/^\d+$/.test(step) ? Number(step) : step));
