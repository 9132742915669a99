// Turns the output of `kubectl get -o yaml` into objects that a new cluster accepts, and keeps where their pods ran.

import { textAt, withoutAt } from '../../../../cluster/objects/fields.ts';
import { isBuiltIn, presumedWorkload } from '../../../../cluster/objects/kinds/applications.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { isDumped } from '../manifests.ts';
import type { Manifest } from '../manifests.ts';
import type { Caveats } from './caveats.ts';
import { idOf, namespaceOf, ofKind } from './objects.ts';
import type { Identity } from './objects.ts';

/** Every cluster makes its own. */
const clusterMade =
  /\/(Event|Endpoints|EndpointSlice|ControllerRevision|Lease|CSINode|VolumeAttachment|Job)\/|^default\/Service\/kubernetes$|\/ConfigMap\/kube-root-ca\.crt$|\/PriorityClass\/system-/;
const storedFields = [
  'status',
  'metadata.finalizers',
  'metadata.generation',
  'metadata.creationTimestamp',
  'spec.claimRef.uid',
  'spec.claimRef.resourceVersion',
];

/** Leaves out what controllers make again. A manifest replaces the dumped object of its name. */
export function restorable(manifests: readonly Manifest[], caveats: Caveats): Manifest[] {
  const ids = new Set(manifests.map(({ object }) => idOf(object)));
  const written = new Set(manifests.filter((each) => !isDumped(each)).map(({ object }) => idOf(object)));
  return manifests.flatMap((manifest) => {
    const { object, original } = manifest;
    if (object.kind === 'Node') return [];
    if (!isDumped(manifest)) return manifest;
    if (written.has(idOf(object)) || clusterMade.test(idOf(object)) || object.metadata.deletionTimestamp) return [];
    if (object.kind === 'Pod' && !isActive(object as Pod)) return [];
    const reference = controllerOf(original as KubeObject);
    if (reference !== null && (object.kind === 'Pod' || object.kind === 'ReplicaSet')) {
      const owner = identityOf(reference, object);
      // An operator doesn't run in a simulation, even if the dump has its resource.
      const isKnown = isBuiltIn(reference) && (ids.has(idOf(owner)) || ids.has(workloadIdOf(original as KubeObject)));
      if (!isKnown && !['Node', 'Job'].includes(owner.kind))
        caveats.skip(owner, 'the dump has its pods, but nothing that would replace them');
      return [];
    }
    // A claim that says it was bound counts as lost until its volume is there.
    const fields = object.kind === 'PersistentVolumeClaim' ? [...storedFields, 'metadata.annotations'] : storedFields;
    return { ...manifest, object: fields.reduce(withoutAt, object) };
  });
}

const identityOf = ({ kind, name }: { kind: string; name: string }, neighbour: Identity): Identity => ({
  kind,
  metadata: { namespace: namespaceOf(neighbour), name },
});

/** The same for a dumped pod and for its copy, whose template has another hash. */
export const workloadIdOf = (pod: KubeObject): string => idOf(identityOf(presumedWorkload(pod as Pod), pod));

/** The node of each dumped pod, by the id of its workload. */
export function placementsOf(manifests: readonly Manifest[]): Record<string, string[]> {
  const pods = ofKind<Pod>(
    manifests.filter(isDumped).flatMap(({ original }) => original ?? []),
    'Pod',
  ).filter(isActive);
  return Object.fromEntries(
    [...Map.groupBy(pods, workloadIdOf)].map(([id, own]) => [
      id,
      own.flatMap((pod) => textAt(pod, 'spec.nodeName') || []),
    ]),
  );
}
