// Has the cluster keep the volume of a claim that is deleted, and claims it again. A colleague can't list volumes, so
// the project remembers its deleted claims itself.

import { volumeKeepingLimits } from '../../../cluster/limits/kept-volumes.ts';
import { at, fieldsOf, textAt } from '../../../cluster/objects/fields.ts';
import { keepVolumeAnnotation } from '../../../cluster/objects/kinds/kept-volumes.ts';
import { confinedClaimAnnotation } from '../../../cluster/objects/kinds/open-volumes.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { within } from '../../client/waiting.ts';
import { readChoices, remember } from '../deploy/choices.ts';
import type { Deletion } from '../deploy/choices.ts';
import { kinds } from '../deploy/installed.ts';
import { sourceAnnotation } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';

/** The leader binds a kept volume at once, so this only has to outlast an election. */
const bindMsMax = 60_000;

/** Call it before deleting the claim. False if it has no volume. Claims with the same `time` come back together. */
export async function keepVolumeOf(client: Client, claim: KubeObject, time: string): Promise<boolean> {
  if (volumeOf(claim) === '') return false;
  const { namespace = '' } = claim.metadata;
  await client.patch(claim, { metadata: { annotations: { [keepVolumeAnnotation]: 'true' } } });
  const earlier = without(await recentDeletions(client, namespace), [claim]);
  const claims = [...(earlier.find((each) => each.at === time)?.claims ?? []), manifestOf(claim)];
  const deletions = [...earlier.filter((each) => each.at !== time), { at: time, claims }];
  await remember(client, namespace, { deletions: deletions.slice(-volumeKeepingLimits.perNamespaceMax) });
  return true;
}

/** Oldest first. The cluster decides what has expired, so this allows for a clock that differs. */
export async function recentDeletions(client: Client, namespace: string): Promise<readonly Deletion[]> {
  const { deletions = [] } = await readChoices(client, namespace);
  const oldestMs = computer().wallMs() - 2 * volumeKeepingLimits.hours * 3_600_000;
  return deletions.filter((each) => Date.parse(each.at) > oldestMs);
}

/** The names of the claims that have since taken the place of these. */
export async function successorsOf(client: Client, namespace: string, claims: readonly Manifest[]): Promise<string[]> {
  const { items } = await client.list(kinds.claim, { namespace });
  const sourceOf = ({ metadata }: KubeObject | Manifest): string =>
    metadata.annotations?.[sourceAnnotation] ?? metadata.name;
  const replaces = (newer: KubeObject, old: Manifest): boolean =>
    volumeOf(newer) !== volumeOf(old) &&
    (newer.metadata.name === old.metadata.name || sourceOf(newer) === sourceOf(old));
  return items.filter((newer) => claims.some((old) => replaces(newer, old))).map(({ metadata }) => metadata.name);
}

/** False if the cluster no longer has the volume. */
export async function claimAgain(client: Client, namespace: string, saved: Manifest): Promise<boolean> {
  const claim = { ...saved, ...kinds.claim, metadata: { ...saved.metadata, namespace } };
  // After an interrupted `down`, the old claim may still be bound, and about to go.
  const isSettled = async (): Promise<boolean> => textAt(await client.get(claim), 'metadata.deletionTimestamp') === '';
  if (!(await within({ pollMs: 300, timeoutMs: bindMsMax }, isSettled)))
    throw new Error(`the volume ${claim.metadata.name} is still being deleted; run this again once it is gone`);
  if ((await client.get(claim)) === null) await client.create(claim);
  const isBound = async (): Promise<boolean> => textAt(await client.get(claim), 'status.phase') === 'Bound';
  if (!(await within({ pollMs: 300, timeoutMs: bindMsMax }, isBound))) {
    await client.delete(claim);
    return false;
  }
  await remember(client, namespace, { deletions: without(await recentDeletions(client, namespace), [claim]) });
  return true;
}

const volumeOf = (claim: object): string => textAt(claim, 'spec.volumeName');

const without = (deletions: readonly Deletion[], others: readonly object[]): Deletion[] =>
  deletions
    .map((each) => ({
      ...each,
      claims: each.claims.filter((claim) => !others.map(volumeOf).includes(volumeOf(claim))),
    }))
    .filter(({ claims }) => claims.length > 0);

function manifestOf(claim: KubeObject): Manifest {
  const { name, labels, annotations = {} } = claim.metadata;
  const own = Object.entries(annotations).filter(
    ([key]) => !key.includes('kubernetes.io/') && key !== confinedClaimAnnotation,
  );
  const { accessModes, storageClassName, volumeMode, volumeName } = fieldsOf(at(claim, 'spec'));
  // A claim that was waiting to grow asks for more than its volume has.
  const requests = at(claim, 'status.capacity') ?? at(claim, 'spec.resources.requests');
  return {
    ...kinds.claim,
    metadata: { name, labels, annotations: { ...Object.fromEntries(own), [keepVolumeAnnotation]: 'true' } },
    spec: { accessModes, storageClassName, volumeMode, volumeName, resources: { requests } },
  };
}
