// Summarizes claims with the copies of their volumes, and says why one is not healthy.

import { quantityValue } from '../../../../cluster/objects/quantity.ts';
import { classKey, classNameOf, selectedNodeAnnotation } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../../../cluster/objects/kinds/storage.ts';
import { fullnessOf, usedPercent } from '../../../../cluster/objects/records/volumes/volume-use.ts';
import type { ClaimView } from '../../../../cluster/protocol/dashboard.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { VolumeSummary } from '../../../../cluster/state/volumes/volume-listing.ts';
import { shortCause } from '../../status/applications/causes.ts';

/** `volume` is undefined unless the claim is bound to a volume of a built-in class. */
export function claimView(state: State, claim: PersistentVolumeClaim, volume: VolumeSummary | undefined): ClaimView {
  const {
    metadata: { namespace = '', name },
    spec,
    status,
  } = claim;
  const [shown, cause] = status?.phase === 'Bound' ? ofBound(volume) : ofUnbound(state, claim);
  return {
    namespace,
    name,
    status: shown,
    cause: shortCause(cause),
    storageClass: classNameOf(claim),
    sizeBytes: quantityValue(status?.capacity?.['storage'] ?? spec.resources?.requests?.['storage'] ?? '0') ?? 0,
    ...(volume?.use && {
      use: {
        bytes: volume.use.usedBytes,
        percent: usedPercent(volume.use),
        isNearlyFull: fullnessOf(volume.use) !== null,
      },
    }),
    copies:
      volume === undefined
        ? null
        : {
            required: volume.requiredCopies,
            all: volume.copies.map(({ node, state: copyState }) => ({ node, state: copyState })),
          },
  };
}

type Verdict = readonly [status: ClaimView['status'], cause: string];

function ofBound(volume: VolumeSummary | undefined): Verdict {
  if (volume === undefined) return ['Bound', ''];
  if (volume.health === 'Healthy') return ['Healthy', ''];
  const faults = volume.copies
    .filter(({ state }) => state !== 'InSync')
    .map(({ node, state, message }) => `the copy on ${node} is ${state.toLowerCase()}${message && `: ${message}`}`);
  return [
    volume.health,
    (volume.cause ?? faults.join('; ')) || `it has ${volume.goodCopies} of ${volume.wantedCopies} copies`,
  ];
}

function ofUnbound(state: State, claim: PersistentVolumeClaim): Verdict {
  const { volumeName } = claim.spec,
    className = classNameOf(claim);
  if (claim.status?.phase === 'Lost') return ['Lost', `its volume ${volumeName} is gone`];
  if (volumeName) return ['Pending', `it waits for the volume ${volumeName}`];
  if (className === '') return ['Pending', 'it has no storage class, and no volume matches it'];
  const found = get<StorageClass>(state, classKey(className));
  if (found === null) return ['Pending', `the storage class ${className} does not exist`];
  const isUnused =
    found.volumeBindingMode === 'WaitForFirstConsumer' && !claim.metadata.annotations?.[selectedNodeAnnotation];
  return isUnused
    ? ['Unused', '']
    : ['Pending', `it waits for ${found.provisioner} to create a volume; see the claim's events`];
}
