// Turns Kubernetes' error messages into causes. The scheduler, the kubelet and admission report through the API in text
// alone, so their wording is matched here and nowhere else. No pattern can match inside an object's name.

import { listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { idOf, isWebhookConfiguration, namespaceOf, podSpecPathOf } from '../../file/surroundings/objects.ts';
import { missingPod, missingReason } from '../applications.ts';
import type { Workload } from '../applications.ts';
import { causeAt, stepsOf } from '../cause.ts';
import type { Cause, CauseKind } from '../cause.ts';
import type { AnyCluster } from '../any-cluster.ts';

/** Why a replica is missing, or a Job doesn't finish. */
export function obstacleOf(cluster: AnyCluster, workload: Workload, manifest: ObjectInput = workload): Cause {
  const pod = missingPod(cluster, workload);
  const wait = pod && cluster.programs.waitOf(pod);
  if (wait !== undefined)
    return { ...causeAt(wait.kind, manifest, fieldIn(manifest, wait.list)), detail: wait.service };
  const cause = causeOfComplaint(cluster, missingReason(cluster, workload), manifest);
  const isGoneForGood = pod === undefined && workload.kind === 'Pod';
  return cause ?? causeAt(isGoneForGood ? 'bare-pod' : 'unknown', manifest);
}

/** Whether the scheduler's message names a lack of this resource, of pod slots (`pods`) or of `attachments`. */
export function blamesLackOf(resource: string, complaint: string): boolean {
  if (resource === 'pods') return complaint.includes('Too many pods');
  return complaint.includes(resource === 'attachments' ? 'exceed max volume count' : `Insufficient ${resource}`);
}

export const blamesAntiAffinity = (complaint: string): boolean => complaint.includes('anti-affinity');

export const blamesMissingClass = (complaint: string): boolean => /not found|was found/.test(complaint);

export const blamesSpreading = (complaint: string): boolean => complaint.includes('topology spread constraints');

/**
 * The first matching pattern wins. Its capture group becomes the cause's `detail`, and `field` is a field of the pod
 * spec.
 */
const phrases: readonly (readonly [phrase: RegExp, kind: CauseKind, field: string])[] = [
  [/Multi-Attach error/, 'disk-held', 'volumes'],
  [/ReadWriteOncePod access mode/, 'exclusive-claim', 'volumes'],
  [/has no port named "([^"]+)"/, 'unnamed-port', 'containers'],
  [/couldn't find key (\S+)/, 'missing-key', ''],
  [/failed quota: \S+ must specify/, 'quota-needs-resources', ''],
  [/exceeded quota: /, 'quota-exceeded', 'containers'],
  [/violates PodSecurity/, 'pod-security', 'containers'],
  [/runAsUser breaks non-root policy/, 'root-user', ''],
  [/missing request for (cpu|memory) /, 'no-request', 'containers'],
  [/topology spread constraints/, 'topology-spread', 'topologySpreadConstraints'],
  [/ anti-affinity rules/, 'anti-affinity', 'affinity'],
  [/didn't have free ports/, 'host-port', 'containers'],
  [/\d Insufficient ([\w./-]*\w)/, 'no-room', 'containers'],
  [/volume node affinity|PersistentVolume|persistent volumes|volume (zone|count)/, 'volume-placement', 'volumes'],
  [/(node|pod) affinity/, 'affinity', 'affinity'],
  [/nodes are available/, 'unschedulable', ''],
];

const missableKinds = ['Secret', 'ConfigMap', 'PersistentVolumeClaim', 'ServiceAccount'];

/** Maps a Kubernetes error message to a cause. Undefined if the message isn't recognized. */
export function causeOfComplaint(cluster: AnyCluster, complaint: string, subject: ObjectInput): Cause | undefined {
  const webhook = webhookCause(cluster, complaint);
  if (webhook !== undefined) return webhook;
  for (const kind of missableKinds) {
    const name = new RegExp(`\\b${kind.toLowerCase()} "([^"]+)" not found`).exec(complaint)?.[1];
    if (name === undefined) continue;
    const detail = idOf({ kind, metadata: { namespace: namespaceOf(subject), name } });
    return { ...causeAt('missing-object', subject, fieldIn(subject, '')), detail };
  }
  for (const [phrase, kind, field] of phrases) {
    const match = phrase.exec(complaint);
    if (match !== null) return { ...causeAt(kind, subject, fieldIn(subject, field)), detail: match[1] };
  }
  return undefined;
}

export function webhookCause({ release }: AnyCluster, complaint: string): Cause | undefined {
  const name = /failed calling webhook "([^"]+)"/.exec(complaint)?.[1];
  if (name === undefined) return undefined;
  for (const { object } of release.filter((each) => isWebhookConfiguration(each.object))) {
    const index = listAt(object, 'webhooks').findIndex((each) => textAt(each, 'name') === name);
    if (index >= 0) return causeAt('webhook-down', object, ['webhooks', index, 'failurePolicy']);
  }
  return undefined;
}

/** Matches the message text, because server-side apply has no error code for duplicate keys. */
export const blamesDuplicateKey = (complaint: string): boolean => complaint.includes('duplicate entries for key');

const fieldIn = (workload: ObjectInput, field: string): Cause['field'] =>
  stepsOf(`${podSpecPathOf(workload) ?? 'spec'}.${field}`);
