// `shoal volume salvage` brings a deleted claim back or starts one from a chosen copy, and `shoal volume prune` erases
// deleted volumes and leftover files.

import {
  copiesAnnotation,
  replicatedClassName,
  replicatedProvisioner,
} from '../../../cluster/objects/kinds/replicated-class.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { leftoverName, splitVolumeName } from '../../../cluster/state/volumes/leftovers.ts';
import type { Leftover } from '../../../cluster/state/volumes/leftovers.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type {
  PruneAnswer,
  PruneRequest,
  SalvageAnswer,
  SalvageRequest,
  VolumeList,
  VolumeSummary,
} from '../../../cluster/state/volumes/volume-listing.ts';
import { computer } from '../../client/computer.ts';
import { openClient, patient } from '../../client/requests.ts';
import type { ClientFlags, RawClient } from '../../client/requests.ts';
import { listVolumes, watchVolumes } from '../../client/volume-tasks.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { agreed } from '../../client/ask.ts';
import { leftoverTable } from './volume.ts';
import { bringBack, chooseDeleted, deletedTable, formerClaimOf } from './volume-deleted.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import { projectClient } from '../../admin/deploy/live/client.ts';

export interface SalvageFlags extends ClientFlags {
  readonly namespace: string;
  readonly from?: string;
  readonly yes?: boolean;
}

export interface PruneFlags extends ClientFlags {
  readonly force?: boolean;
  readonly yes?: boolean;
}

/** How long `prune` waits for the nodes. They go on without it. */
const pruneWaitMs = 60_000;
/**
 * How long `shoal volume salvage` waits for the node to open the chosen copy of the volume. The node keeps trying after
 * the command has timed out.
 */
const salvageWaitMs = 60_000;

export async function salvage(given: string, flags: SalvageFlags): Promise<void> {
  const { console } = computer();
  const client = openClient(flags);
  const all = await listVolumes(client);
  const claim = given.includes('/') ? given : `${flags.namespace}/${given}`;
  const deleted = chooseDeleted(all, claim, flags.from);
  if (deleted !== null) return bringBack(projectClient(endpointOf(flags)), deleted, claim, flags);
  const request = requestFor(all, claim, given, flags.from);
  const isSplit = request.split === true;
  const volume = isSplit ? splitVolumeName(request) : request.volume;
  const isNew = !all.volumes.some(({ name }) => name === volume);
  const post = (dryRun: boolean, id = request.id): Promise<SalvageAnswer> =>
    client.json('POST', `${volumesPath}/salvage`, { ...request, id, dryRun });
  const { id, sizeBytes, loss, rebuilds } = await post(true);
  const objects = isNew ? await missingObjects(client, claim, volume, sizeBytes, isSplit) : [];
  for (const { path, body } of objects) await client.json('POST', `${path}?dryRun=All`, body);
  console.log(`${isNew ? 'The new claim ' : ''}${given} will start from ${leftoverName({ ...request, id })}.\n${loss}`);
  if (isSplit) console.log(`That file becomes its only copy. The volume ${request.volume} goes on unchanged.`);
  else if (rebuilds)
    console.log(
      'The files of the other copies are kept as leftovers. New copies are made from this one where there is room, ' +
        'and until then it takes writes alone.',
    );
  if (flags.yes !== true) await agreed(given);
  // A file that is split off is no longer listed, so that comes last: an interrupted command can then be repeated.
  if (!isSplit) await post(false, id);
  for (const { path, body } of objects) await client.json('POST', path, body);
  if (isSplit) await post(false, id);
  if (rebuilds) await awaitOpening(client, { volume, node: request.node }, given);
  console.log(`Salvaged ${given}. Check its data before you delete anything with \`shoal volume prune\`.`);
}

/**
 * Waits until the node has opened the salvaged copy. An accepted request doesn't prove that the copy still exists,
 * because the cluster checks it only against the node's last report.
 */
async function awaitOpening(
  client: RawClient,
  { volume, node }: Pick<SalvageRequest, 'volume' | 'node'>,
  given: string,
): Promise<void> {
  const untilMs = computer().nowMs() + salvageWaitMs;
  const advice = `\`shoal volume salvage ${given}\` lists the other copies`;
  await watchVolumes(client, ({ volumes }) => {
    const { copies = [], isSalvaging = false, salvageFailure } = volumes.find(({ name }) => name === volume) ?? {};
    if (salvageFailure !== undefined)
      throw new Error(`the salvage was undone, because ${salvageFailure}; the volume has its earlier copies again`);
    const source = copies.find((copy) => copy.node === node);
    if (!isSalvaging && source?.state === 'InSync') return true;
    if (!isSalvaging && source?.state === 'Missing') throw new Error(`the copy on node ${node} is missing; ${advice}`);
    if (computer().nowMs() <= untilMs) return undefined;
    const cause = source?.message ? ` (${source.message})` : '';
    throw new Error(`node ${node} has yet to open the copy${cause}, and keeps trying; ${advice}`);
  });
}

/** A volume that has no claim goes by its own name. */
function requestFor(all: VolumeList, claim: string, given: string, from = ''): SalvageRequest {
  const { volumes, leftovers = [] } = all;
  const own = volumes.find((each) => each.claim === claim || each.name === given);
  const [, node, volume = own?.name, id = ''] = /^([^:]+)(?::([\w-]+)\.([\w-]+)(?:\.img)?)?$/.exec(from) ?? [];
  if (own?.type === 'local') throw new Error(`${claim} is a local claim, which has only one copy`);
  if (node === undefined || volume === undefined) throw missingChoice(claim, own, leftovers);
  if (own?.name === splitVolumeName({ volume, id })) {
    if (own.copies.length > 0) throw new Error(`${claim} has already been salvaged from ${from}`);
    return { volume, node, id, split: true };
  }
  if (own !== undefined && volume !== own.name)
    throw new Error(`${from} is not a copy of ${claim}, which has the volume ${own.name}; name a new claim for it`);
  return own === undefined ? requestForNewClaim(all, { volume, node, id }) : { volume, node, id };
}

/** A leftover of a volume that still exists is split off from it. */
function requestForNewClaim(
  { volumes, leftovers = [], canSplit }: VolumeList,
  request: SalvageRequest,
): SalvageRequest {
  const existing = volumes.find(({ name }) => name === request.volume);
  if (existing === undefined) return request;
  const isLeftover = leftovers.some((file) => leftoverName(file) === leftoverName(request));
  // A peer that doesn't know `split` would start the existing volume from that file.
  if (canSplit !== true || !isLeftover)
    throw new Error(`that volume still exists; run \`shoal volume salvage ${existing.claim ?? existing.name}\``);
  return { ...request, split: true };
}

function missingChoice(claim: string, own: VolumeSummary | undefined, leftovers: readonly Leftover[]): Error {
  const choices = [
    ...(own?.copies ?? []).map(
      (copy) => `${copy.node} (${copy.state}${copy.current && copy.state !== 'InSync' ? ', was in sync' : ''})`,
    ),
    ...leftovers.filter((file) => own === undefined || file.volume === own.name).map(leftoverName),
  ];
  if (choices.length === 0)
    return new Error(`no node reports a copy or deleted data for ${claim}; see \`shoal volume\``);
  return new WrongCall(`pick a copy with --from:\n  ${choices.join('\n  ')}`);
}

/** The claim comes first, so that no other volume is provisioned for it and an interrupted command can be repeated. */
async function missingObjects(
  client: RawClient,
  claim: string,
  volume: string,
  sizeBytes: number,
  hasOneCopy: boolean,
): Promise<{ path: string; body: object }[]> {
  const [namespace = '', name = ''] = claim.split('/');
  const claimsPath = `/api/v1/namespaces/${encodeURIComponent(namespace)}/persistentvolumeclaims`;
  const size = { storage: mebibytes(sizeBytes) };
  const shared = { storageClassName: replicatedClassName, accessModes: ['ReadWriteOnce'] };
  const volumeSpec = {
    ...shared,
    capacity: size,
    claimRef: { namespace, name },
    csi: { driver: replicatedProvisioner, volumeHandle: volume },
    persistentVolumeReclaimPolicy: 'Retain',
  };
  const metadata = { name: volume, ...(hasOneCopy && { annotations: { [copiesAnnotation]: '1' } }) };
  const newVolume = { path: '/api/v1/persistentvolumes', body: { metadata, spec: volumeSpec } };
  const found = await client.send('GET', `${claimsPath}/${encodeURIComponent(name)}`);
  if (found.status === 404) {
    const spec = { ...shared, resources: { requests: size }, volumeName: volume };
    return [{ path: claimsPath, body: { metadata: { name }, spec } }, newVolume];
  }
  if (found.status === 200 && JSON.parse(found.body).spec.volumeName === volume) return [newVolume];
  throw new Error(
    `can't create the claim ${claim}: ${found.status === 200 ? 'it exists; name a new one' : found.body}`,
  );
}

export async function prune(names: readonly string[], flags: PruneFlags): Promise<void> {
  // The volume of a claim that has just been deleted may still be mounted.
  const client = patient(openClient(flags));
  const post = (request: PruneRequest): Promise<PruneAnswer> =>
    client.json('POST', `${volumesPath}/prune`, { ...request, force: flags.force === true });
  const { files, deleted = [], points = [] } = await post({ names, dryRun: true });
  if (deleted.length > 0) computer().console.log(deletedTable(deleted));
  for (const point of points) computer().console.log(`The restore point ${point} has a copy, and goes too.`);
  if (files.length > 0) computer().console.log(leftoverTable(files, (await listVolumes(client)).volumes));
  if (flags.yes !== true) await agreed('prune', 'This data will be erased for good. ');
  // Only what was shown, whatever else has become a leftover since.
  const shown = [...deleted.map(({ name }) => name), ...files.map(leftoverName)];
  await post({ names: shown });
  const untilMs = computer().nowMs() + pruneWaitMs;
  await watchVolumes(client, (found) => {
    const [left] = [
      ...(found.deleted ?? []).map(({ name, nodes }) => ({ name, node: nodes[0] })),
      ...(found.leftovers ?? []).map((file) => ({ name: leftoverName(file), node: file.node })),
    ].filter(({ name }) => shown.includes(name));
    if (left === undefined) return true;
    if (computer().nowMs() > untilMs)
      throw new Error(`node ${left.node} has yet to delete ${left.name}; it keeps trying`);
    return undefined;
  });
  if (deleted.length > 0) computer().console.log(`Erased the data of ${deleted.map(formerClaimOf).join(', ')}.`);
  if (files.length > 0) computer().console.log(`Deleted ${files.length} ${files.length === 1 ? 'file' : 'files'}.`);
}
