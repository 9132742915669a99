// Reports lost restore points, replaced volumes that no point has, and the services that an unfinished data rollback keeps
// stopped. Other checks take those for stopped on purpose.

import { objectKey } from '../../../cluster/ids.ts';
import { ingresses } from '../../../cluster/objects/network/ingress.ts';
import { pageHostsOf } from '../../../cluster/objects/network/site.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { backupRecordKey } from '../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../../cluster/objects/records/backups/backup-record.ts';
import { pointRecords, timeOfPoint } from '../../../cluster/objects/records/backups/restore-points.ts';
import type { PointRecord } from '../../../cluster/objects/records/backups/restore-points.ts';
import { stoppedReplicasAnnotation } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import {
  isListCurrent,
  releaseListIn,
  releasesRecordName,
} from '../../../cluster/objects/records/projects/releases.ts';
import type { Deployment, KubeObject } from '../../../cluster/objects/types.ts';
import { pointRecordOf, volumesSetAside } from '../../../cluster/state/backups/restore-points.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';
import { workloads } from '../../../cluster/objects/kinds/workloads.ts';
import { wantsNoPods } from '../../../cluster/objects/records/projects/servers.ts';

/** Keeps the message short in a large project. */
const namesShownMax = 8;

/** By the kind of the latest operation, which may have taken over from the data rollback. */
const advice = {
  dataRollback: 'deploy a fix or run `shoal deploy --rollback --data`',
  rollback: 'deploy a fix or run `shoal deploy --rollback`',
  deploy: 'run `shoal deploy` again',
};

export function rollbackProblems(state: State): Problem[] {
  const namespaces = new Set(list<PointRecord>(state, pointRecords).map(({ namespace }) => namespace));
  return [...namespaces]
    .flatMap((namespace) => [
      unfinishedRollback(state, namespace),
      lostPoint(state, namespace),
      unsavedVolumes(state, namespace),
    ])
    .filter((problem) => problem !== null);
}

/** The command that took the point may have ended long before. */
function lostPoint(state: State, namespace: string): Problem | null {
  const point = pointRecordOf(state, namespace)?.points.find(({ lostAtMs }) => lostAtMs !== undefined);
  const backupAtMs = get<BackupRecord>(state, backupRecordKey(null))?.completeAtMs ?? 0;
  if (point?.lostAtMs === undefined || point.lostAtMs < backupAtMs) return null;
  const message =
    `The restore point ${point.name} of ${namespace} was lost: ${point.message}. ` +
    `\`shoal deploy --rollback --data\` can't return to the data of ${timeOfPoint(point)}. Earlier points and backups are not affected.`;
  return { reason: 'RestorePointLost', subject: `namespace/${namespace}`, namespace, message };
}

function unsavedVolumes(state: State, namespace: string): Problem | null {
  const record = pointRecordOf(state, namespace);
  const volumes = record === null ? [] : volumesSetAside(state, record);
  if (volumes.length === 0) return null;
  const names = volumes.map(({ metadata, spec }) => `${metadata.name} (${spec.claimRef?.name})`);
  const message =
    `A restore has replaced data of ${namespace} that no restore point has, so a second rollback can't undo it. ` +
    `The data is kept in these volumes: ${shortList(names)}. An administrator can bind one to a new claim, and copy from it. ` +
    `\`shoal compose -p ${namespace} dismiss\` gives them up.`;
  return { reason: 'VolumesSetAside', subject: `namespace/${namespace}`, namespace, message };
}

function unfinishedRollback(state: State, namespace: string): Problem | null {
  const idle = [
    ...list<Deployment>(state, resources.deployments, namespace).filter(isStopped),
    ...list(state, workloads.daemonSets, namespace).filter(wantsNoPods),
  ];
  if (idle.length === 0) return null;
  const configMap = (name: string): KubeObject | null => get(state, objectKey(resources.configMaps, namespace, name));
  const record = configMap(releasesRecordName);
  const operation = releaseListIn(record)?.operation;
  if (operation === undefined || !isListCurrent(record, configMap('shoal-deploy'))) return null;
  const names = operation.stopped ?? operation.resumes;
  const stopped = idle.filter(({ metadata }) => names.includes(metadata.name));
  if (stopped.length === 0) return null;

  const services = [...new Set(stopped.flatMap((deployment) => serviceOf(deployment) ?? []))];
  const sites = list(state, ingresses, namespace)
    .filter((ingress) => services.includes(serviceOf(ingress) ?? ''))
    .flatMap(pageHostsOf);
  const sentences = [
    `A rollback of the data of ${namespace} has not started its services again.`,
    `Stopped services: ${shortList(services)}.`,
    ...(sites.length > 0 ? [`Sites that are down: ${shortList(sites)}.`] : []),
    `Unless a command is still running, ${advice[operation.kind]} in the project's folder.`,
  ];
  return { reason: 'RollbackUnfinished', subject: `namespace/${namespace}`, namespace, message: sentences.join(' ') };
}

const serviceOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.['app.kubernetes.io/name'];

const isStopped = ({ metadata, spec }: Deployment): boolean =>
  spec.replicas === 0 && metadata.annotations?.[stoppedReplicasAnnotation] !== undefined;

function shortList(names: readonly string[]): string {
  const shown = names.slice(0, namesShownMax).join(', ');
  return names.length > namesShownMax ? `${shown} and ${names.length - namesShownMax} more` : shown;
}
