// Hides the parts of the status and of the list of volumes that a caller's roles don't cover. What can't be traced to a
// namespace is hidden, unless it is known to name only nodes.

import { isNarrowed, seesInto } from '../../../../../cluster/api/access/observers.ts';
import { objectKey } from '../../../../../cluster/ids.ts';
import { textAt } from '../../../../../cluster/objects/fields.ts';
import { storage } from '../../../../../cluster/objects/kinds/storage.ts';
import type { BackupResult } from '../../../../../cluster/objects/records/backups/backup-record.ts';
import type { DrillResult } from '../../../../../cluster/objects/records/backups/drill-record.ts';
import type { BackupStatus } from '../../../../../cluster/protocol/backups.ts';
import type { Survival, ZoneSurvival } from '../../../../../cluster/protocol/dependencies.ts';
import type { UserInfo } from '../../../../../cluster/protocol/request.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { VolumeList } from '../../../../../cluster/state/volumes/volume-listing.ts';
import type { PeerStatus, Problem } from '../../../../peer/status.ts';
import { may } from '../callers.ts';

/** Takes a namespace, or `NAMESPACE/NAME`. */
type Sees = (name: string) => boolean;

/** Their messages name only nodes and settings. */
const aboutNodes: ReadonlySet<string> = new Set<Problem['reason']>([
  'BadAddress',
  'Behind',
  'BrokenPath',
  'ClockMismatch',
  'ClockSkew',
  'DuplicateMember',
  'GpuNotSetUp',
  'GpuUnavailable',
  'IoCostFailed',
  'MemberTooSmall',
  'NodeDeleted',
  'NoPodSubnet',
  'NotReady',
  'Paused',
  'PodNetwork',
  'Pressure',
  'ProcessRuntime',
  'QuorumInOneDomain',
  'TooFewMembers',
  'TooFewVoters',
  'Unreachable',
  'VotersRelayed',
]);

/** They belong to one namespace, but name another. */
const aboutTwoProjects: ReadonlySet<string> = new Set<Problem['reason']>(['DomainShared']);

const withheld = 'an administrator can see why';

export function statusFor(state: State, user: UserInfo, status: PeerStatus): PeerStatus {
  const servedBy = (namespaces: readonly string[]): string[] =>
    namespaces.filter((namespace) => may(state, user, 'list', 'ingresses', namespace));
  const domains = status.domains
    ?.map((domain) => ({ ...domain, namespaces: servedBy(domain.namespaces) }))
    .filter(({ namespaces }) => namespaces.length > 0);
  if (seesInto(state, user, '')) return { ...status, ...(domains && { domains }) };

  const sees = viewerOf((namespace) => seesInto(state, user, namespace));
  const isVisible = (problem: Problem): boolean =>
    aboutNodes.has(problem.reason) || (!aboutTwoProjects.has(problem.reason) && sees(homeOf(problem)));
  function visiblePart<T extends Survival | ZoneSurvival>(all: T): T {
    const exceptions = all.exceptions.filter((each) => sees(homeOf(each)));
    return { ...all, exceptions, omitted: all.omitted + all.exceptions.length - exceptions.length };
  }
  const zones = status.survival?.zones && visiblePart(status.survival.zones);
  const survival = status.survival && { ...visiblePart(status.survival), ...(zones && { zones }) };
  const { repairs, floatingIPs, backups, transfers, certificates } = status;
  return {
    ...status,
    problems: status.problems.filter(isVisible),
    ...(domains && { domains }),
    ...(survival && { survival }),
    ...(repairs && { repairs: repairs.filter(({ namespace }) => sees(namespace)) }),
    ...(floatingIPs && { floatingIPs: floatingIPs.filter(({ service }) => service === null || sees(service)) }),
    ...(backups && { backups: backups.map((backup) => backupFor(backup, sees)) }),
    ...(transfers && { transfers: transfers.filter(({ claim }) => sees(claim)) }),
    ...(certificates && { certificates: certificates.filter(({ secret }) => sees(secret)) }),
  };
}

/** A grant has the volumes of the namespaces whose claims it may list. Anyone else who may call the route has all. */
export function volumesFor(state: State, user: UserInfo, all: VolumeList): VolumeList {
  const listsVolumes = { verb: 'list', group: '', version: 'v1', resource: 'persistentvolumes', subresource: '' };
  if (!isNarrowed(state, user, { ...listsVolumes, namespace: '', name: '' })) return all;
  const sees = viewerOf((namespace) => may(state, user, 'list', 'persistentvolumeclaims', namespace));
  const homeOfVolume = (name: string): string =>
    textAt(get(state, objectKey(storage.volumes, '', name)), 'spec.claimRef.namespace');
  return {
    ...all,
    volumes: all.volumes.filter(({ claim, formerClaim }) => sees(claim ?? formerClaim ?? '')),
    tasks: all.tasks.filter(({ claim }) => sees(claim.namespace)),
    leftovers: all.leftovers?.filter(({ volume }) => sees(homeOfVolume(volume))) ?? [],
    // An orphan's namespace was deleted, so one of the same name is another project.
    deleted: all.deleted?.filter(({ namespace, isOrphan }) => !isOrphan && sees(namespace)) ?? [],
  };
}

/** Asks once for each namespace, so use it for one request only. */
function viewerOf(permits: (namespace: string) => boolean): Sees {
  const known = new Map<string, boolean>();
  return (name) => {
    const [namespace = ''] = name.split('/');
    if (!known.has(namespace)) known.set(namespace, permits(namespace));
    return known.get(namespace) === true;
  };
}

/** Empty if it belongs to no namespace. */
export function homeOf({
  namespace,
  subject,
}: Pick<Problem, 'subject'> & { readonly namespace?: string | undefined }): string {
  return namespace ?? /^(?:claim|certificate|namespace|networkpolicy|service)\/([^/]+)/.exec(subject)?.[1] ?? '';
}

function backupFor(backup: BackupStatus, sees: Sees): BackupStatus {
  const { last, drills } = backup;
  return {
    ...backup,
    last: last && resultFor(last, sees),
    ...(drills && {
      drills: {
        ...drills,
        last: drills.last && drillFor(drills.last, sees),
        claims: drills.claims.filter(({ claim }) => sees(claim)),
      },
    }),
  };
}

function resultFor(
  { outcome, message, node, startedAtMs, finishedAtMs, skipped }: BackupResult,
  sees: Sees,
): BackupResult {
  const own = skipped?.filter(({ claim }) => sees(claim)) ?? [];
  return {
    outcome,
    message: message && withheld,
    node,
    startedAtMs,
    finishedAtMs,
    ...(own.length > 0 && { skipped: own }),
  };
}

function drillFor(drill: DrillResult, sees: Sees): DrillResult {
  const parts = drill.parts.filter(({ name }) => name.includes('/') && sees(name));
  return { ...drill, failure: drill.failure && withheld, parts };
}
