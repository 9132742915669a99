// Confinement: keeps the pods of a colleague's namespace from the nodes' files and from other namespaces' images.
// Unlike PodSecurity it also refuses workloads, so that an update doesn't stop old pods for new ones that can't start.

import { drillImageAnnotation } from '../../objects/records/backups/drill-record.ts';
import { listAt, textAt } from '../../objects/fields.ts';
import { confinedLabel } from '../../objects/records/grants.ts';
import { parseImageName } from '../../objects/records/images/image-name.ts';
import { gpuRequestOf } from '../../objects/kinds/gpu-requests.ts';
import { imagesOfSpec, podTemplateOf } from '../../objects/kinds/pod-images.ts';
import { imageKey } from '../../objects/records/images/stored-images.ts';
import type { StoredImage } from '../../objects/records/images/stored-images.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { confinementOf } from '../../state/images/images.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import type { Subject } from './podsecurity/checks.ts';
import { detailsOf, findings } from './podsecurity/levels.ts';
import { confinedClaimAnnotation, isConfinedClaim } from '../../objects/kinds/open-volumes.ts';
import type { State } from '../../state/state.ts';

/**
 * Refuses what a confined namespace may not have. Only what a write adds is refused, so stored objects can still be
 * scaled and deleted.
 */
export function checkConfinement(write: Admission): Problem | null {
  const { object, old, writing } = write,
    { state, route } = writing;
  const origin = confinementOf(state, route.namespace);
  if (origin === undefined || object === null || route.subresource === 'status') return null;
  // A restore brings back earlier revisions. Their pods are judged if they get any.
  if (object.kind === 'ReplicaSet') return null;
  const isForeign = (digest: string): boolean =>
    ![undefined, route.namespace, origin].includes(get<StoredImage>(state, imageKey(digest))?.namespace);
  const before = old === null ? [] : breachesOf(old, isForeign);
  const added = breachesOf(object, isForeign).filter((each) => !before.includes(each));
  return added.length === 0
    ? null
    : denied(
        write,
        `namespace ${route.namespace} is confined (label ${confinedLabel}), which forbids ${added.join(', ')}; ` +
          'leave that out, or ask an administrator to run it in another namespace',
      );
}

/** An update can't remove the mark. */
export const markConfinedClaim = ({ old, writing }: Admission, object: KubeObject): KubeObject =>
  object.kind === 'PersistentVolumeClaim' && (old === null || isConfinedClaim(old))
    ? withConfinedMark(writing.state, object)
    : object;

/** For every new claim, also one that skips admission. */
export function withConfinedMark<T extends KubeObject>(state: State, claim: T): T {
  const { metadata } = claim;
  if (isConfinedClaim(claim) || confinementOf(state, metadata.namespace ?? '') === undefined) return claim;
  return {
    ...claim,
    metadata: { ...metadata, annotations: { ...metadata.annotations, [confinedClaimAnnotation]: 'true' } },
  };
}

/** What a confined namespace would refuse of this object. `isForeign` tells another namespace's image by its digest. */
export function breachesOf(object: KubeObject, isForeign: (digest: string) => boolean): string[] {
  if (object.kind === 'PersistentVolumeClaim')
    return imageBreaches(object.metadata.annotations?.[drillImageAnnotation] ?? '', isForeign);
  const { metadata = {}, spec } = podTemplateOf(object) ?? {};
  if (spec === undefined) return [];
  const insecure = findings({ level: 'baseline', version: 'latest' }, { metadata, spec } as Subject);
  // The node mounts these with its own address, so the server would hand over any namespace's export.
  const exports = listAt(spec, 'volumes').filter((volume) => textAt(volume, 'nfs.server') !== '');
  // A CDI file can hand over any device or folder of the node, and a grant allows only GPUs.
  const shared = spec.containers === undefined ? [] : [...gpuRequestOf({ metadata, spec }).shared.values()];
  const devices = shared.flatMap(({ cdi = [] }) => cdi).filter((name) => !name.includes('/gpu='));
  return [
    ...devices.map((name) => `a CDI device that is no GPU ("${name}")`),
    ...insecure.map((finding) => detailsOf([finding])),
    ...exports.map((volume) => `NFS without a claim (volume "${textAt(volume, 'name')}")`),
    ...imagesOfSpec(spec).flatMap((image) => imageBreaches(image, isForeign)),
  ];
}

function imageBreaches(image: string, isForeign: (digest: string) => boolean): string[] {
  const name = parseImageName(image);
  // An engine finds any image that it holds by the first digits of its ID.
  if (/^(sha256:)?[0-9a-f]+$/.test(image) || name?.repository === 'shoal.dev/loaded')
    return [`image IDs ("${image}" needs a name and a tag)`];
  return name?.digest && isForeign(name.digest) ? [`another namespace's image ("${image}")`] : [];
}
