// Summarizes the projects of `shoal deploy`. Their record is a ConfigMap that their users can write, so it may hold anything.

import { objectKey } from '../../../../cluster/ids.ts';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { DomainStatus } from '../../../../cluster/objects/network/domain.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import {
  isListCurrent,
  releaseListIn,
  releasesRecordName,
  rollbackTargetOf,
  statusOf,
} from '../../../../cluster/objects/records/projects/releases.ts';
import type { ConfigMap, KubeObject } from '../../../../cluster/objects/types.ts';
import type {
  DeploymentView,
  PointView,
  ProjectDetails,
  ProjectView,
  ReleaseView,
  TimelineEntry,
} from '../../../../cluster/protocol/dashboard.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { exclusionOf } from '../../../../cluster/state/backups/backup-claims.ts';
import { backupRecordKey } from '../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { pointRecordOf, pointSummaries } from '../../../../cluster/state/backups/restore-points.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { namespaceNamed } from '../../../../cluster/state/projects/previews.ts';
import { schedulesOf } from './schedules.ts';
import type { MayList } from './workloads.ts';
import { describeReleaseEvent } from '../../../../cluster/objects/records/projects/release-events.ts';
import { releaseEventsOf } from '../../../../cluster/state/projects/release-events.ts';

/** The project names that Compose accepts. */
const projectName = /^[a-z0-9][a-z0-9_-]{0,252}$/;
/** A long project name is cut to this length in its namespace's name, before a hash is appended. */
const stemLengthMax = 37;

const recordOf = (state: State, namespace: string): ConfigMap | null =>
  get<ConfigMap>(state, objectKey(resources.configMaps, namespace, 'shoal-deploy'));

/**
 * Summarizes the projects in the `within` namespaces, or in all namespaces if `within` is empty. `domains` lists the
 * domains that the user may see.
 */
export function projectsOf(
  state: State,
  within: string,
  domains: readonly DomainStatus[],
  mayList: MayList,
): ProjectView[] {
  const namespaces = within === '' ? list(state, resources.namespaces).map(({ metadata }) => metadata.name) : [within];
  const uses = domains.flatMap((domain) => domain.namespaces.map((namespace) => ({ namespace, domain })));
  const usesByNamespace = Map.groupBy(uses, ({ namespace }) => namespace);
  return namespaces
    .filter((namespace) => recordOf(state, namespace) !== null && mayList(resources.pods, namespace))
    .slice(0, dashboardLimits.objectsMax)
    .map((namespace) => {
      const name = textAt(recordOf(state, namespace), 'data.project');
      return {
        namespace,
        name: isNameOf(namespace, name) ? name : namespace,
        domains: usesByNamespace.get(namespace)?.map(({ domain }) => domain) ?? [],
      };
    });
}

/**
 * Whether the project name maps to this namespace, which may end in a hash. This keeps an edited record from making the
 * dashboard show commands for another project.
 */
function isNameOf(namespace: string, name: string): boolean {
  const spelling = name
    .replaceAll('_', '-')
    .replace(/^(?=\d)/, 'x')
    .replace(/-$/, '-x');
  const stem = /^(.+)-[0-9a-f]{10}$/.exec(namespace)?.[1];
  return projectName.test(name) && (spelling === namespace || spelling.slice(0, stemLengthMax) === stem);
}

/** The ends of the deployments and rollbacks in the namespaces whose records the user may read. Oldest first. */
export function releaseEntries(state: State, namespaces: readonly string[], mayList: MayList): TimelineEntry[] {
  return namespaces
    .filter((namespace) => releaseEventsOf(state, namespace).length > 0 && mayList(resources.configMaps, namespace))
    .flatMap((namespace) =>
      releaseEventsOf(state, namespace).map((event) => ({ namespace, event, atMs: Date.parse(event.at) })),
    )
    .sort((a, b) => a.atMs - b.atMs)
    .slice(-dashboardLimits.releaseEntriesMax)
    .map(({ namespace, event, atMs }) => ({
      atMs,
      kind: event.failure === undefined ? 'release' : 'release-failed',
      node: '',
      text: describeReleaseEvent(namespace, event),
    }));
}

export function projectDetails(state: State, namespace: string, mayList: MayList): ProjectDetails {
  const maySeeRecords = mayList(resources.configMaps, namespace);
  const deployments = maySeeRecords ? deploymentsOf(recordOf(state, namespace)) : null;
  const releases = maySeeRecords ? releasesOf(state, namespace) : null;
  if (!mayList(storage.claims, namespace)) return { deployments, releases, points: null, excludedClaims: null };
  const setAside = pointRecordOf(state, namespace)?.setAside?.point;
  const points = pointSummaries(state, namespace).map(
    ({ name, reason, phase, takenAtMs, claims, lacking, bytes, message }): PointView => ({
      name,
      reason,
      phase,
      takenAtMs,
      claims,
      lacking,
      bytes,
      message,
      isSetAside: name === setAside,
    }),
  );
  return { deployments, releases, points, ...unsavedParts(state, namespace) };
}

function unsavedParts(
  state: State,
  namespace: string,
): Pick<ProjectDetails, 'excludedClaims' | 'newerClaims' | 'isNewerThanBackup'> {
  const backupAtMs = get<BackupRecord>(state, backupRecordKey(null))?.last?.startedAtMs ?? Infinity;
  const isNewer = (object: KubeObject | null): boolean =>
    Date.parse(object?.metadata.creationTimestamp ?? '') > backupAtMs;
  const excludedClaims: string[] = [];
  const newerClaims: string[] = [];
  for (const claim of list<PersistentVolumeClaim>(state, storage.claims, namespace)) {
    const { name } = claim.metadata;
    if (exclusionOf(state, claim) !== null) excludedClaims.push(name);
    else if (isNewer(claim)) newerClaims.push(name);
  }
  return {
    excludedClaims,
    ...(newerClaims.length > 0 && { newerClaims }),
    ...(isNewer(namespaceNamed(state, namespace)) && { isNewerThanBackup: true }),
  };
}

/** What the project's page opens with, beside its details. */
export function projectSettings(
  state: State,
  namespace: string,
  mayList: MayList,
  nowMs: number,
): Pick<ProjectDetails, 'schedules' | 'variables'> {
  const stored = get(state, objectKey(resources.secrets, namespace, 'shoal-deploy.variables'));
  // A key with a dot is a note of the command's, not a variable.
  const names = Object.keys(fieldsOf(at(stored, 'data'))).filter((key) => !key.startsWith('.'));
  return {
    schedules: mayList(resources.cronJobs, namespace) ? schedulesOf(state, namespace, nowMs) : null,
    variables: mayList(resources.secrets, namespace) ? names.length : null,
  };
}

function releasesOf(state: State, namespace: string): ReleaseView[] | null {
  const record = get<ConfigMap>(state, objectKey(resources.configMaps, namespace, releasesRecordName));
  const all = releaseListIn(record);
  if (all === null || !isListCurrent(record, recordOf(state, namespace))) return null;
  return all.releases
    .toReversed()
    .map((release) => ({
      number: release.number,
      status: statusOf(all, release),
      failure: release.failure ?? '',
      user: release.user,
      commit: release.commit,
      atMs: Date.parse(release.startedAt ?? release.deployedAt ?? '') || null,
      currentAtMs: Date.parse(release.deployedAt ?? '') || null,
      isRollbackTarget: release.number === rollbackTargetOf(all),
      images: release.images,
      migrations: release.migrations,
      points: release.points.map(({ name }) => name),
    }));
}

function deploymentsOf(record: ConfigMap | null): DeploymentView[] {
  let history: unknown;
  try {
    history = JSON.parse(textAt(record, 'data.history'));
  } catch {
    return [];
  }
  const isUnfinished = at(history, 'isUnfinished') === true;
  const finished = (['current', 'previous'] as const)
    .filter((role) => listAt(history, role).length > 0)
    .map((role) => ({
      role,
      atMs: Date.parse(textAt(history, `deployedAt.${role}`)) || null,
      isRollbackTarget: role === (isUnfinished ? 'current' : 'previous'),
      images: imagesOf(listAt(history, role)),
    }));
  if (!isUnfinished) return finished;
  const images = imagesOf(listAt(history, 'attempted'));
  return [{ role: 'unfinished', atMs: null, isRollbackTarget: false, images }, ...finished];
}

function imagesOf(units: readonly unknown[]): DeploymentView['images'] {
  const containers = units.flatMap((unit) => listAt(unit, 'workload.spec.template.spec.containers'));
  const byService = new Map(containers.map((container) => [textAt(container, 'name'), textAt(container, 'image')]));
  return [...byService].map(([service, image]) => ({ service, image }));
}
