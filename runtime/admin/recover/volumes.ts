// Sorts the volumes by what a recovery does to them, and starts those whose copies the owner accepts.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import type { AcceptRequest, RecoveryFacts, RecoveryVolume } from '../../../cluster/state/recovery.ts';
import type { VolumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import { applicationsOf, checkApplications } from '../chores/applications.ts';
import { insist, obstacleIfNotYet, statusOf, volumesOf, waitFor } from '../chores/site.ts';
import type { ChoreContext } from '../chores/site.ts';

export interface VolumeOutlook {
  /** These go on from the copy on `node` if the owner accepts it. */
  readonly acceptable: readonly Candidate[];
  /** These wait for `shoal volume salvage`. `node` has the best copy that is left, if any is. */
  readonly doubtful: readonly { readonly volume: VolumeHealth; readonly node: string | undefined }[];
  /** Local volumes whose node is lost. */
  readonly stranded: readonly VolumeHealth[];
}

export interface Candidate {
  readonly volume: VolumeHealth;
  readonly node: string;
}

export const nameOf = ({ claim, name }: VolumeHealth): string => claim ?? name;

/** `status` is that of the peer whose log goes on. */
export function outlookOf(facts: RecoveryFacts, status: PeerStatus, survivors: readonly string[]): VolumeOutlook {
  const preferred = [status.name, ...survivors];
  const acceptable: Candidate[] = [];
  const doubtful: VolumeOutlook['doubtful'][number][] = [];
  for (const volume of facts.volumes.filter((each) => isAffected(each, survivors))) {
    const node = preferred.find((name) => volume.acceptableNodes?.includes(name));
    const left = volume.copies.filter((copy) => survivors.includes(copy.node));
    if (node !== undefined) acceptable.push({ volume, node });
    else doubtful.push({ volume, node: (left.find(({ current }) => current) ?? left[0])?.node });
  }
  const staying = [...survivors, ...(status.workers ?? []).map(({ name }) => name)];
  const stranded = (facts.localVolumes ?? []).filter(({ primary }) => !staying.includes(primary ?? ''));
  return { acceptable, doubtful, stranded };
}

/** A worker may have been lost too, so a copy on one counts like a copy on a lost member. */
const isAffected = ({ isUnconfirmed, copies }: RecoveryVolume, survivors: readonly string[]): boolean =>
  isUnconfirmed === true || copies.some(({ node }) => !survivors.includes(node));

/** Resolves once each volume has opened on its copy. One that fails doesn't hold up the others. */
export async function acceptCopies(site: ChoreContext, candidates: readonly Candidate[], epoch: number): Promise<void> {
  const failures = new Map<Candidate, string>();
  async function forEach(step: (candidate: Candidate) => Promise<string | null>): Promise<void> {
    for (const candidate of candidates.filter((each) => !failures.has(each)))
      await insist(site, () => step(candidate)).catch((error: Error) => failures.set(candidate, error.message));
  }
  await forEach(({ volume, node }) => accept(site, { volume: volume.name, node, epoch }));
  await forEach((candidate) => obstacleToOpening(site, candidate));
  if (failures.size === 0) return;
  const lines = [...failures].map(([{ volume }, message]) => `  ${nameOf(volume)}: ${message}`);
  throw new Error(
    ['the cluster is recovered, but these volumes have not started; see `shoal status`:', ...lines].join('\n'),
  );
}

const accept = ({ api }: ChoreContext, request: AcceptRequest): Promise<string | null> =>
  api.request('POST', `${volumesPath}/accept`, request).then(() => null, obstacleIfNotYet);

async function obstacleToOpening(site: ChoreContext, { volume, node }: Candidate): Promise<string | null> {
  const found = (await volumesOf(site)).volumes.find(({ name }) => name === volume.name);
  if (found === undefined) return null;
  if (found.salvageFailure !== undefined && found.goodCopies === 0) throw new Error(found.salvageFailure);
  return found.isSalvaging === true || found.goodCopies === 0
    ? `${node} has yet to open its copy of ${nameOf(volume)}`
    : null;
}

/** Waits for the workloads and domains of the namespaces that have all their volumes again, and prints what serves. */
export async function awaitSites(site: ChoreContext, { acceptable, doubtful, stranded }: VolumeOutlook): Promise<void> {
  const namespaceOf = ({ claim }: VolumeHealth): string | undefined => claim?.split('/')[0];
  const complete = new Set(acceptable.map(({ volume }) => namespaceOf(volume)));
  for (const volume of [...doubtful.map((each) => each.volume), ...stranded]) complete.delete(namespaceOf(volume));
  const expected = new Set<string>();
  for (const [subject, { workload }] of await applicationsOf(site))
    if (workload !== undefined && complete.has(workload.namespace)) expected.add(subject);
  for (const { host, namespaces } of (await statusOf(site)).domains ?? [])
    if (namespaces.every((namespace) => complete.has(namespace))) expected.add(`domain/${host}`);
  // Pods that were fenced, or lost with their node, still count as ready for a moment. Their volume isn't mounted then.
  const used = acceptable.filter(({ volume }) => volume.attachedTo !== null && complete.has(namespaceOf(volume)));
  await waitFor(
    site,
    async () => {
      const unmounted = (await volumesOf(site)).volumes.find(
        ({ name, attachedTo }) => attachedTo === null && used.some(({ volume }) => volume.name === name),
      );
      return unmounted === undefined ? null : `${nameOf(unmounted)} is not mounted yet`;
    },
    site.timing.settleMs,
  );
  await checkApplications(site, (subject, needed) => (expected.has(subject) ? needed : 0));
}
