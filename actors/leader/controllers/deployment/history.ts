// A Deployment's revisions: which ReplicaSet carries which template, their numbers, and which are forgotten.
// Source: Kubernetes, "Deployments: Rolling Back", "Clean up Policy", and pkg/controller/deployment/util.
// What always holds: two templates are the same when they differ in the pod-template-hash label, or in how a
// quantity is spelled.

import type { Deployment, ObjectMeta, PodTemplateSpec, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import { hashText } from '../../../../cluster/random.ts';
import { canonicalText, sameContent } from '../../../../cluster/canonical.ts';
import { schemaOf } from '../../../../cluster/api/kinds/schema.ts';
import { spelledLike } from '../../../../cluster/api/write/quantities.ts';

export const hashLabel = 'pod-template-hash';
export const revisionAnnotation = 'deployment.kubernetes.io/revision';
export const historyAnnotation = 'deployment.kubernetes.io/revision-history';
export const desiredAnnotation = 'deployment.kubernetes.io/desired-replicas';
export const maxAnnotation = 'deployment.kubernetes.io/max-replicas';

/** Annotations of a Deployment that its ReplicaSets do not take over. */
const ownAnnotations: readonly string[] = [
  'kubectl.kubernetes.io/last-applied-configuration', revisionAnnotation, historyAnnotation,
  desiredAnnotation, maxAnnotation, 'deprecated.deployment.rollback.to',
];

const historyTextMax = 2_000;

/** Letters that can't spell a word; a digit of the hash picks one, as in Kubernetes' SafeEncodeString. */
const safeLetters = 'bcdfghjklmnpqrstvwxz2456789';

/** The pod-template-hash. `collisionCount` moves it away from a name that somebody else has taken. */
export function templateHash(template: PodTemplateSpec, collisionCount: number): string {
  const digits = String(hashText(`${canonicalText(template)}${collisionCount === 0 ? '' : collisionCount}`));
  let text = '';
  for (const digit of digits) text += safeLetters[digit.charCodeAt(0) % safeLetters.length] ?? '';
  return text;
}

export const templateSchema = schemaOf('io.k8s.api.core.v1.PodTemplateSpec');

export function sameTemplate(a: PodTemplateSpec, b: PodTemplateSpec): boolean {
  return sameContent(spelledLike(withoutHash(a), b, templateSchema), withoutHash(b));
}

function withoutHash(template: PodTemplateSpec): PodTemplateSpec {
  const { [hashLabel]: _, ...labels } = template.metadata?.labels ?? {};
  return { ...template, metadata: { ...template.metadata, labels } };
}

export function withHash(template: PodTemplateSpec, hash: string): PodTemplateSpec {
  return {
    ...template,
    metadata: { ...template.metadata, labels: { ...template.metadata?.labels, [hashLabel]: hash } },
  };
}

/** Oldest first, then by name. */
export function byAge(sets: readonly ReplicaSet[]): readonly ReplicaSet[] {
  const created = (set: ReplicaSet): number => parseTime(set.metadata.creationTimestamp) ?? 0;
  return [...sets].sort((a, b) => created(a) - created(b) || (a.metadata.name < b.metadata.name ? -1 : 1));
}

/** The ReplicaSet that carries the Deployment's template now; the oldest, should there be several. */
export function findNewSet(deployment: Deployment, sets: readonly ReplicaSet[]): ReplicaSet | null {
  const matching = byAge(sets).filter((set) => sameTemplate(set.spec.template, deployment.spec.template));
  if (matching.length < 2) return matching[0] ?? null;
  // Earlier releases made a revision for each spelling of a quantity. Going back to the oldest would be a rollout.
  const latest = matching.reduce((a, b) => exactRevisionOf(b) > exactRevisionOf(a) ? b : a);
  return matching.find((set) => sameContent(withoutHash(set.spec.template), withoutHash(latest.spec.template))) ?? latest;
}

/** Revisions are 64-bit integers, which a number can't hold. */
const parseRevision = (text = ''): bigint => /^[0-9]{1,19}$/.test(text) ? BigInt(text) : 0n;

export function exactRevisionOf(object: { readonly metadata: ObjectMeta }): bigint {
  return parseRevision(object.metadata.annotations?.[revisionAnnotation]);
}

export function exactMaxRevision(sets: readonly ReplicaSet[]): bigint {
  // Like Kubernetes, ignore what doesn't fit into 64 bits.
  return sets.map(exactRevisionOf).reduce((most, one) => one > most && one < 2n ** 63n ? one : most, 0n);
}

/** The annotations of the ReplicaSet that is the newest revision from now on. */
export function newSetAnnotations(
  deployment: Deployment, known: Readonly<Record<string, string>> | undefined, revision: bigint | number,
): Readonly<Record<string, string>> {
  const out: Record<string, string> = { ...known };
  for (const [key, value] of Object.entries(deployment.metadata.annotations ?? {})) {
    if (!ownAnnotations.includes(key)) out[key] = value;
  }
  const old = known?.[revisionAnnotation];
  if (old !== undefined && parseRevision(old) >= revision) return out;
  out[revisionAnnotation] = String(revision);
  if (old !== undefined) out[historyAnnotation] = withinBound([known?.[historyAnnotation], old]);
  return out;
}

/**
 * `1,3,7`: the revisions that a ReplicaSet had before; the oldest are cut off where the list grows too
 * long.
 */
function withinBound(parts: readonly (string | undefined)[]): string {
  const revisions = parts.filter((part) => part !== undefined && part !== '').join(',').split(',');
  while (revisions.length > 1 && revisions.join(',').length > historyTextMax) revisions.shift();
  return revisions.join(',');
}

/** Old ReplicaSets beyond `revisionHistoryLimit`: empty ones, the lowest revisions first. */
export function setsToForget(deployment: Deployment, oldSets: readonly ReplicaSet[]): readonly ReplicaSet[] {
  const limit = deployment.spec.revisionHistoryLimit;
  if (limit === undefined) return [];
  const alive = oldSets.filter((set) => set.metadata.deletionTimestamp === undefined);
  const surplus = alive.length - limit;
  if (surplus <= 0) return [];
  return [...byAge(alive)]
    .sort((a, b) => Number(exactRevisionOf(a) - exactRevisionOf(b)))
    .slice(0, surplus)
    .filter((set) => (set.status?.replicas ?? 0) === 0 && (set.spec.replicas ?? 1) === 0
      && (set.metadata.generation ?? 0) <= (set.status?.observedGeneration ?? 0));
}
