// The routes below `/shoal/v1/backup/` (protocol/backups.ts): they set the schedule, hand each due backup to one
// member, and record the results.

import { cronZone, scheduleError } from '../../../../../cluster/api/resources/shared/cron.ts';
import { backupLimits } from '../../../../../cluster/limits/backup.ts';
import {
  backupRecordKey,
  backupRecords,
  newBackupRecord,
} from '../../../../../cluster/objects/records/backups/backup-record.ts';
import type {
  BackupRecord,
  BackupResult,
  BackupSchedule,
} from '../../../../../cluster/objects/records/backups/backup-record.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { isReadyNode } from '../../../../../cluster/objects/conditions.ts';
import { textAt } from '../../../../../cluster/objects/fields.ts';
import { fullName, shortName } from '../../../../../cluster/objects/records/images/image-name.ts';
import { owningPeer } from '../../../../../cluster/objects/network/node-network.ts';
import { createOp, deleteOp, updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import {
  count,
  flag,
  having,
  listOf,
  matching,
  oneOf,
  optional,
  orNull,
  text,
} from '../../../../../cluster/objects/values/shape.ts';
import { blobId, blobsOf } from '../../../../../cluster/objects/records/images/stored-images.ts';
import { backupPath } from '../../../../../cluster/protocol/backups.ts';
import type {
  BackupPlan,
  PlannedImage,
  ResultReport,
  ScheduleChange,
} from '../../../../../cluster/protocol/backups.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { plannedClaims } from '../../../../../cluster/state/backups/backup-claims.ts';
import { unsavedFolders } from '../../../../../cluster/state/backups/unsaved-data.ts';
import { distinctUses, imageNamed, imagesIn } from '../../../../../cluster/state/images/images.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import { identityOf } from '../../../../../cluster/state/backups/restore.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { mayStartBackup, timeAfter } from '../../../status/backups/backup-times.ts';
import { nodeOf } from '../../../status/nodes/member-nodes.ts';
import { backupResponse } from './backup.ts';
import { administrators } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { deciding, noSuchRoute } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';
import { parseRepository } from '../volumes/task-requests.ts';
import { scheduleDefaults } from '../../../../../cluster/backup/saved-schedule.ts';
import { resumeAdvice } from '../../../status/backups/backup-status.ts';
import { periodsOf } from '../../../../../cluster/backup/retention.ts';
import { serversIn } from '../../../../../cluster/state/nodes/servers.ts';
import { isClaimMargins } from '../../../../../cluster/objects/records/backups/backup-margins.ts';

export const backupRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: backupPath,
    callers: administrators,
    summary: "Streams the cluster's state at one revision.",
    handle: ({ core, hooks, respond }) => hooks.fresh((isFresh) => respond(backupResponse(core.state, isFresh))),
  },
  {
    method: 'GET',
    path: `${backupPath}/plan`,
    callers: administrators,
    summary: 'Lists the nodes, images and claims that a backup covers.',
    handle: decidingBackups((state) => ({ response: json(planOf(state)) })),
  },
  {
    method: 'PATCH',
    path: `${backupPath}/schedule`,
    callers: administrators,
    summary: 'Sets or changes the schedule.',
    handle: onSchedule((_state, record, body, birth) => {
      if (!isScheduleChange(body)) return refusal('the body is not a backup schedule');
      return body.none === true ? declineSchedule(record) : changeSchedule(record, body, birth.nowWallMs);
    }),
  },
  {
    method: 'DELETE',
    path: `${backupPath}/schedule`,
    callers: administrators,
    summary: 'Removes the schedule.',
    handle: onSchedule((_, record) =>
      writing(record, { ...record, schedule: null, paused: null, run: null, isDeclined: false }),
    ),
  },
  {
    method: 'POST',
    path: `${backupPath}/runs`,
    callers: administrators,
    summary: 'Hands a due backup to `node`, unless another member is taking it.',
    handle: onSchedule((state, record, body, birth) => startRun(state, record, textAt(body, 'node'), birth)),
  },
  {
    method: 'POST',
    path: `${backupPath}/results`,
    callers: administrators,
    summary: "Records a backup's result.",
    handle: decidingBackups((state, birth, { body }) => recordResult(state, body, birth)),
  },
  {
    method: 'DELETE',
    path: `${backupPath}/results/{name}`,
    callers: administrators,
    summary: "Forgets the results of this node's own schedule.",
    handle: decidingBackups((state, _, { request, params }) => {
      const own = get(state, backupRecordKey(params.name));
      return own === null
        ? { response: noSuchRoute(request) }
        : { ops: [deleteOp(backupRecords, own)], response: json({}) };
    }),
  },
];

function decidingBackups(decide: (state: State, birth: Birth, call: RouteCall) => Decision): Route['handle'] {
  return deciding((state, call) => decide(state, call.birth(), call));
}

function onSchedule(
  decide: (state: State, record: BackupRecord, body: unknown, birth: Birth) => Decision,
): Route['handle'] {
  return decidingBackups((state, birth, { body }) => decide(state, recordOf(state, null, birth), body, birth));
}

function planOf(state: State): BackupPlan {
  const nodes = serversIn(state)
    .filter((node) => owningPeer(node) !== null)
    .map((node) => ({ name: node.metadata.name, isReady: isReadyNode(node) }));
  const ready = new Set(nodes.filter(({ isReady }) => isReady).map(({ name }) => name));
  const images = new Map<string, PlannedImage>();
  const uses = imagesIn(state).length === 0 ? [] : distinctUses(state);
  for (const { name, user } of uses) {
    const image = imageNamed(state, name, user.metadata.namespace);
    if (image === null || images.has(image.digest)) continue;
    images.set(image.digest, {
      digest: image.digest,
      name: shortName(fullName(name)),
      blobs: blobsOf(image.builds).map(blobId),
      nodes: image.copies.filter((node) => ready.has(node)),
    });
  }
  return {
    nodes,
    images: [...images.values()],
    cluster: identityOf(state),
    claims: plannedClaims(state),
    folders: unsavedFolders(state),
    takesJointly: true,
  };
}

const isScheduleChange = (value: unknown): value is ScheduleChange =>
  having({
    times: optional(text),
    timeZone: optional(text),
    keep: optional(count),
    keepHourly: optional(count),
    keepDaily: optional(count),
    keepWeekly: optional(count),
    pauseMsMax: optional(count),
    destination: optional(having({ key: matching(/^[\w+/=]+$/), directory: orNull(matching(/^\//)) })),
    now: optional(flag),
    resume: optional(flag),
    none: optional(flag),
  })(value);

function declineSchedule(record: BackupRecord): Decision {
  if (record.schedule ?? record.paused)
    return refusal(
      'there is a backup schedule; to go without backups, first end it with `shoal backup schedule --off`',
    );
  return writing(record, { ...record, isDeclined: true });
}

function changeSchedule(record: BackupRecord, change: ScheduleChange, nowMs: number): Decision {
  const { paused } = record;
  if (paused && change.destination === undefined && (change.resume !== true || paused.key === ''))
    return refusal(`the schedule is paused since the restore; ${resumeAdvice(paused.key !== '')}`);
  const old = record.schedule ?? paused ?? null;
  const before = old ?? scheduleDefaults;
  const destination = change.destination ?? old;
  const repository = parseRepository(destination?.repository);
  if (destination === null || (repository ?? destination.directory) === null)
    return refusal('there is no backup schedule yet; pass --key-file, and --repository or --directory');
  const schedule: BackupSchedule = {
    key: destination.key,
    repository,
    directory: destination.directory,
    times: change.times ?? before.times,
    timeZone: change.timeZone ?? before.timeZone,
    keep: change.keep ?? before.keep,
    ...periodsOf({ ...old, ...change }),
    pauseMsMax: change.pauseMsMax ?? before.pauseMsMax,
  };
  const flaw = flawOf(schedule, nowMs) ?? flawOfPeriods(schedule);
  if (flaw !== null) return refusal(flaw);
  if (change.dryRun === true) return { response: json({}) };
  const next = {
    ...record,
    schedule,
    paused: null,
    isDeclined: false,
    ...((change.now === true || paused) && { requestedAtMs: nowMs }),
  };
  if (change.destination === undefined) return writing(record, next, { requestedAtMs: next.requestedAtMs });
  // A new destination has no backup yet, whatever has gone to the old one.
  const isSame = old?.repository?.id === repository?.id && old?.directory === schedule.directory;
  const results = isSame ? {} : { last: null, completeAtMs: null, failuresInRow: 0 };
  return writing(record, { ...next, ...results, run: null, requestedAtMs: nowMs }, { requestedAtMs: nowMs });
}

function flawOf(schedule: BackupSchedule, nowMs: number): string | null {
  const { times, timeZone, keep } = schedule;
  const error = scheduleError(times);
  if (error !== null) return `"${times}" is not a time of day or a cron expression: ${error}`;
  if (cronZone(timeZone) === null) return `unknown time zone "${timeZone}"; use a name such as Europe/Berlin`;
  if (!Number.isSafeInteger(keep) || keep < 1) return 'the number of backups to keep must be a whole number above 0';
  return timeAfter(schedule, nowMs) - nowMs < backupLimits.gapMsMax ? null : `"${times}" names no time within a year`;
}

function flawOfPeriods(schedule: BackupSchedule): string | null {
  const counts = Object.values(periodsOf(schedule));
  return counts.every(Number.isSafeInteger) ? null : 'the numbers of hours, days and weeks must be whole numbers';
}

function startRun(state: State, record: BackupRecord, node: string, { uid, nowWallMs }: Birth): Decision {
  if (!mayStartBackup(state, record, node, nowWallMs))
    return { response: failure(409, 'Conflict', 'no backup is due, or another member is taking it') };
  const lost = record.run && {
    node: record.run.node,
    startedAtMs: record.run.startedAtMs,
    finishedAtMs: nowWallMs,
    outcome: 'failed' as const,
    message: 'its peer stopped meanwhile',
  };
  const run = { id: uid, node, startedAtMs: nowWallMs };
  return writing(record, { ...(lost === null ? record : withResult(record, lost)), run, requestedAtMs: null }, run);
}

const isReport = (value: unknown): value is ResultReport =>
  having({
    id: optional(text),
    node: text,
    startedAtMs: count,
    outcome: oneOf('complete', 'incomplete', 'failed'),
    message: text,
    skipped: optional(listOf(having({ claim: text, reason: text }))),
    hookWarning: optional(text),
    tight: optional(listOf(isClaimMargins)),
  })(value);

function recordResult(state: State, report: unknown, birth: Birth): Decision {
  if (!isReport(report) || report.startedAtMs > birth.nowWallMs + backupLimits.gapMsMax)
    return refusal('the body is not the result of a backup');
  const { id, node, startedAtMs, outcome } = report;
  const record = recordOf(state, id === undefined ? node : null, birth);
  if (id === undefined ? nodeOf(state, node) === null : record.run?.id !== id)
    return { response: failure(409, 'Conflict', `${node} is not taking this backup`) };
  const cut = (words: string): string => words.slice(0, backupLimits.messageCharsMax).toWellFormed();
  const skipped = report.skipped?.slice(0, backupLimits.skippedMax);
  const notes = {
    message: cut(report.message),
    ...(skipped && { skipped: skipped.map(({ claim, reason }) => ({ claim: cut(claim), reason: cut(reason) })) }),
    ...(report.hookWarning && { hookWarning: cut(report.hookWarning) }),
    ...(report.tight && { tight: report.tight.slice(0, backupLimits.skippedMax) }),
  };
  const next = withResult(record, { node, startedAtMs, finishedAtMs: birth.nowWallMs, outcome, ...notes });
  const orphans = list<BackupRecord>(state, backupRecords).filter(({ owner }) => owner && !nodeOf(state, owner));
  return { ops: [writeOp(record, next), ...orphans.map((each) => deleteOp(backupRecords, each))], response: json({}) };
}

function withResult(record: BackupRecord, last: BackupResult): BackupRecord {
  const next = { ...record, run: null, last };
  if (last.outcome === 'complete') return { ...next, completeAtMs: last.startedAtMs, failuresInRow: 0 };
  return { ...next, failuresInRow: record.failuresInRow + 1, failuresTotal: record.failuresTotal + 1 };
}

/** The stored record, or a new one. */
function recordOf(state: State, owner: string | null, birth: Birth): BackupRecord {
  return get<BackupRecord>(state, backupRecordKey(owner)) ?? newBackupRecord(owner, birth);
}

const writeOp = (record: BackupRecord, next: BackupRecord): Op =>
  record.metadata.resourceVersion === '' ? createOp(backupRecords, next) : updateOp(backupRecords, record, next);

const writing = (record: BackupRecord, next: BackupRecord, answer: object = {}): Decision => ({
  ops: [writeOp(record, next)],
  response: json(answer),
});

const refusal = (message: string): Decision => ({ response: failure(400, 'BadRequest', message) });
