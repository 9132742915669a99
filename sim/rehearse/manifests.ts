// Turns manifests, and objects dumped from a cluster, into what a cluster would store. A manifest is checked as the API
// would check it, except that Kubernetes' fields which Shoal doesn't run are welcome.

import { podFromTemplate } from '../../actors/leader/controllers/pod-template.ts';
import { conform } from '../../cluster/api/decoding/decode.ts';
import { builtIn } from '../../cluster/api/routing/registry.ts';
import { validateMetadata } from '../../cluster/api/write/metadata.ts';
import { sameContent } from '../../cluster/canonical.ts';
import { at, listAt, numberAt } from '../../cluster/objects/fields.ts';
import { isActive } from '../../cluster/objects/kinds/pod-state.ts';
import { quantityValue } from '../../cluster/objects/quantity.ts';
import { matchesSelector } from '../../cluster/objects/selector.ts';
import type { Json } from '../../cluster/objects/values/json.ts';
import type { KubeObject, Pod, PodTemplateSpec, Service } from '../../cluster/objects/types.ts';
import { badRequest, invalid, isProblem } from '../../cluster/protocol/status.ts';
import type { Problem } from '../../cluster/protocol/status.ts';
import { ApiError } from '../../sdk/client.ts';
import { BadInput } from '../world/artefact.ts';
import { applicationId } from '../scenario/runner/applications.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import { fieldAtFault } from '../scenario/file/surroundings/validate.ts';
import { isDumped } from '../scenario/file/manifests.ts';
import type { Manifest } from '../scenario/file/manifests.ts';
import { ownersAmong, workloadKinds } from './copy/owners.ts';
import { ofKind } from './copy/types.ts';
import { modelLimits } from './model/limits.ts';
import { namingContext } from './model/new-pods.ts';
import { unstored } from './model/placer.ts';

const restartMark = 'kubectl.kubernetes.io/restartedAt';

export interface Loaded {
  readonly objects: readonly KubeObject[];
  /** The ids of the applications whose pods have yet to be placed. */
  readonly fresh: ReadonlySet<string>;
  /** Whether some pods were dumped with their nodes. */
  readonly hasPlacements: boolean;
  /** The pods and ReplicaSets of a dump whose workload a manifest gives a new template. They are not among `objects`. */
  readonly outdated: readonly KubeObject[];
  /** Whether manifests are applied to a dump of a running cluster. */
  readonly isChange: boolean;
  /** The Services that selected running pods in the dump, and that a manifest gives a selector which matches nothing. */
  readonly emptied: readonly KubeObject[];
}

/** `nodes` names the nodes of the rehearsal. Pods of a dump that ran on none of them are placed anew. */
export function loadManifests(manifests: readonly Manifest[], nodes: ReadonlySet<string>): Loaded {
  const byId = new Map<string, { object: KubeObject; isDumped: boolean }>();
  /** The workloads whose manifest has the template that their pods have already. */
  const unrolled = new Set<string>();
  const services: [before: Service, after: Service][] = [];
  // A manifest replaces the dumped object, whichever file comes first.
  for (const [i, manifest] of manifests.toSorted((a, b) => Number(isDumped(b)) - Number(isDumped(a))).entries()) {
    let object = stored(manifest, `m${i}`);
    const id = `${object.apiVersion.split('/')[0]}/${applicationId(object)}`,
      live = byId.get(id);
    if (live?.isDumped && !isDumped(manifest) && workloadKinds.includes(object.kind)) {
      checkImmutable(live.object, object, manifest);
      object = appliedTo(live.object as Workload, object as Workload, manifest);
      if (sameContent(templateOf(live.object), templateOf(object))) unrolled.add(applicationId(object));
    }
    if (live?.isDumped && object.apiVersion === 'v1' && object.kind === 'Service')
      services.push([live.object as Service, object as Service]);
    byId.set(id, { object, isDumped: isDumped(manifest) });
  }
  const entries = [...byId.values()],
    all = entries.map(({ object }) => object);
  const ownerOf = ownersAmong(ofKind<Workload>(all, ...workloadKinds));
  const hasPlacements = ofKind<Pod>(all, 'Pod').some(
    ({ spec, status }) => status?.phase !== undefined && nodes.has(spec.nodeName ?? ''),
  );
  const isNew = entries.filter((entry) => !entry.isDumped || !hasPlacements).map(({ object }) => object);
  const fresh = new Set(ofKind(isNew, ...workloadKinds, 'Job', 'Pod').map((object) => ownerOf(object).id));
  const context = namingContext('j'),
    withJobPods = new Set(ofKind(all, 'Pod').map((pod) => ownerOf(pod).id));
  const outdated: KubeObject[] = [];
  const objects = entries.flatMap(({ object, isDumped: dumped }): KubeObject[] => {
    if (
      object.kind === 'Job' &&
      object.apiVersion === 'batch/v1' &&
      !dumped &&
      !withJobPods.has(applicationId(object))
    ) {
      const count = Math.min(
        numberAt(object, 'spec.parallelism') ?? 1,
        numberAt(object, 'spec.completions') ?? Infinity,
        modelLimits.podsMax + 1,
      );
      return Array.from({ length: at(object, 'spec.suspend') === true ? 0 : count }, () =>
        unplaced(podFromTemplate(object, at(object, 'spec.template') as PodTemplateSpec, context)),
      );
    }
    if (object.kind !== 'Pod' && object.kind !== 'ReplicaSet') return [object];
    const { id, workload } = ownerOf(object);
    if (!fresh.has(id) || workload === object) return [object];
    if (hasPlacements && dumped && workload !== undefined && workload.spec.replicas !== 0) {
      if (unrolled.has(id)) return [object];
      outdated.push(object);
    }
    // Its workload makes new pods.
    if (workload !== undefined || object.kind !== 'Pod') return [];
    const {
      spec: { nodeName, ...spec },
      status,
    } = object as Pod;
    if (status?.phase === 'Succeeded' || status?.phase === 'Failed') return [];
    return [unplaced(dumped ? { ...object, spec } : (object as Pod))];
  });
  const pods = ofKind<Pod>(all, 'Pod').filter(isActive);
  const templates = ofKind<Workload>(all, ...workloadKinds).map((workload) => ({
    ...workload,
    metadata: { ...workload.metadata, labels: workload.spec.template?.metadata?.labels ?? {} },
  }));
  const emptied = services
    .filter(([before, after]) => selectsAny(before, pods) && after.spec.selector !== undefined)
    .flatMap(([, after]) => (selectsAny(after, [...pods, ...templates]) ? [] : after));
  return { objects, fresh, hasPlacements, outdated, emptied, isChange: hasPlacements && fresh.size > 0 };
}

const selectsAny = ({ metadata: { namespace }, spec: { selector } }: Service, pods: readonly KubeObject[]): boolean =>
  selector !== undefined &&
  pods.some(
    ({ metadata }) => metadata.namespace === namespace && matchesSelector({ matchLabels: selector }, metadata.labels),
  );

/** Only the fields that read the same in a manifest and in a dump from any version of Kubernetes. */
function checkImmutable(live: KubeObject, given: KubeObject, { locate }: Manifest): void {
  const claimsOf = (object: KubeObject): unknown =>
    listAt(object, 'spec.volumeClaimTemplates').map((claim) => [
      at(claim, 'metadata.name'),
      at(claim, 'spec.storageClassName') ?? '',
      quantityValue(String(at(claim, 'spec.resources.requests.storage'))),
    ]);
  const field =
    ['selector', 'serviceName', 'podManagementPolicy'].find(
      (name) => !sameContent(at(live, `spec.${name}`) || null, at(given, `spec.${name}`) || null),
    ) ?? (sameContent(claimsOf(live), claimsOf(given)) ? undefined : 'volumeClaimTemplates');
  if (field === undefined || (field === 'selector' && given.kind === 'ReplicationController')) return;
  throw new BadInput(
    `${locate(['spec', field])}: the cluster would refuse this change to ${given.kind} "${given.metadata.name}": the field is immutable`,
  );
}

/** As with `kubectl apply`, a manifest without `replicas` leaves their number as it is. */
function appliedTo(live: Workload, given: Workload, { original, object }: Manifest): Workload {
  const keepsReplicas = at(original ?? object, 'spec.replicas') === undefined && live.spec.replicas !== undefined;
  const isSame = sameContent(templateOf(live), templateOf(given));
  return {
    ...given,
    ...(isSame && live.status && { status: live.status }),
    spec: { ...given.spec, ...(keepsReplicas && { replicas: live.spec.replicas }) },
  };
}

/** Without the mark of `kubectl rollout restart`, which applying a manifest doesn't remove. */
function templateOf(workload: KubeObject): object {
  const { metadata, spec } = (workload as Workload).spec.template ?? {};
  const annotations = Object.entries(metadata?.annotations ?? {}).filter(([key]) => key !== restartMark);
  return { spec, labels: metadata?.labels, annotations: Object.fromEntries(annotations) };
}

const unplaced = ({ status, ...pod }: Pod): Pod => pod;

/** Kinds that nothing here knows stay as they are. */
function stored(manifest: Manifest, uid: string): KubeObject {
  const given = manifest.original ?? manifest.object,
    { apiVersion, kind } = given,
    resource = builtIn.byKind(apiVersion, kind);
  const refuse = ({ problem }: Problem): BadInput =>
    new BadInput(`${manifest.locate(fieldAtFault(new ApiError(422, problem), given))}: ${problem.message}`);
  const { namespace, name = `${given.metadata.generateName ?? ''}${uid}`, ...rest } = given.metadata;
  const metadata = { ...rest, name, ...(resource?.namespaced !== false && { namespace: namespace || 'default' }) };
  const identified = <T extends object>(object: T & { metadata: object }): KubeObject =>
    ({ ...object, metadata: { ...unstored, uid, ...object.metadata } }) as unknown as KubeObject;
  if (resource === null) {
    // A custom resource's group has a dot, so this is a typo or a version that is no longer served.
    if (/^(v1|[a-z]+\/\w+)$/.test(apiVersion) && !isDumped(manifest)) {
      throw new BadInput(`${manifest.locate(['kind'])}: no matches for kind "${kind}" in version "${apiVersion}"`);
    }
    return identified({ ...given, metadata });
  }
  if (kind === 'Secret' || kind === 'CustomResourceDefinition') return identified({ apiVersion, kind, metadata });
  const decoded = conform(
    { value: JSON.parse(JSON.stringify({ ...given, metadata })) as Json, duplicates: [] },
    resource.schema,
    kind,
    resource.version,
  );
  if (isProblem(decoded)) throw refuse(decoded);
  const object = resource.defaults(identified(decoded.value as unknown as KubeObject));
  // A newer Kubernetes has accepted it, perhaps with fields that are unknown here.
  if (isDumped(manifest) || kind === 'Node') return object;
  const [complaint] = decoded.complaints;
  if (complaint !== undefined) throw refuse(badRequest(`${kind} "${name}": ${complaint}`));
  const created = resource.prepareCreate(object);
  const causes = [...validateMetadata(created, null, resource), ...resource.validate(created, null)].filter(
    ({ limitation }) => limitation === undefined,
  );
  if (causes.length > 0) throw refuse(invalid(resource, name, causes));
  return created;
}
