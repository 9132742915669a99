// Makes a week's copies slow, runs its Jobs, and judges what must hold however long a copy takes. draw-large.ts
// describes the fields of such a week.

import { pointLimits } from '../../cluster/limits/restore-points.ts';
import { project } from './shop.ts';
import { pointsTaken, saying, says } from './told.ts';
import { demand } from './violation.ts';

/** The claim of the shop's last volume. */
export const largeClaimOf = ({ first }) => first.extra?.volume ?? 'data';

export function slowCopiesDown({ snapshots }, application, week) {
  const { copySeconds = {} } = week;
  const { callMs } = snapshots;
  const isSmall = ({ call, handle }) => call === 'precopy' && handle !== application.data()[largeClaimOf(week)]?.handle;
  snapshots.callMs = (call) =>
    call.call in copySeconds && !isSmall(call) ? copySeconds[call.call] * 1_000 : callMs(call);
  if (copySeconds.copy !== undefined) snapshots.copyMs = () => copySeconds.copy * 1_000;
}

/** A Job that is not tried again. Its image's version is the number of seconds for which it runs. */
export function jobOn(claimName, { seconds }) {
  const spec = {
    restartPolicy: 'Never',
    containers: [{ name: 'job', image: `shop/job:${seconds}`, volumeMounts: [{ name: 'data', mountPath: '/import' }] }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
  };
  const metadata = { generateName: 'import-', namespace: project };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: { backoffLimit: 0, template: { spec } } };
}

/** How long a command needs to hear of a Job. */
const noticeMs = 3_000;

/** A command waits for a Job, unless that has started only when the command was already stopping things. */
export function judgeJobs(record, killedJobs) {
  const stopMs = saying(record, /^Stopping the services|: rebooting$|^Took the restore point .* present data/)[0]?.atMs;
  const killed = killedJobs.find(({ sinceMs }) => sinceMs < (stopMs ?? Infinity) - noticeMs);
  demand(killed === undefined, 'chore/job', `\`${record.line}\` has killed a Job halfway`);
}

/** A write is given this long to reach its volume. */
const writeMs = 1_000;

/**
 * Judges that the volumes which a restore has brought back are of one instant, unless the owner has asked for it and
 * was told of the gap. `source` is the project's data when the restore point was taken.
 */
export function judgeAgreement(turn, source, allRows) {
  // A volume's instant lies between its last row and the next one that its original got.
  const spans = Object.entries(turn.after.data).flatMap(([claim, { handle, rows }]) => {
    const original = source[claim]?.handle;
    const last = rows.findLast((row) => row.handle !== handle);
    if (original === undefined || original === handle || last === undefined) return [];
    const next = allRows.find((row) => row.previous === last && row.handle === original && row.isSynced);
    return [{ claim, fromMs: last.atMs, toMs: next?.syncedAtMs ?? Infinity }];
  });
  const gapMs = Math.max(...spans.map(({ fromMs }) => fromMs)) - Math.min(...spans.map(({ toMs }) => toMs));
  const isAutomatic = turn.deployment !== undefined;
  // A repeated rollback that finds the data back doesn't describe the point again.
  if (!isAutomatic && says(turn, /^Its volumes .* apart|^The data is already back/)) return;
  const claims = spans.map(({ claim }) => claim).join(' and ');
  const limitMs = isAutomatic ? pointLimits.gapMsMax : 0;
  demand(gapMs <= limitMs + writeMs, 'data/two-instants', `${claims} came back ${Math.round(gapMs / 1_000)} s apart`);
}

/** Judges a data rollback that the owner has asked for, and that has succeeded. */
export function judgeUndo(turn, problems) {
  const [stop] = saying(turn, /^Stopping the services/);
  if (stop === undefined || pointsTaken(turn).length > 0) return;
  const hasExcuse = turn.isDisturbed || stop.seen.points.some(({ phase }) => ['taking', 'uploading'].includes(phase));
  demand(hasExcuse, 'data/no-undo', 'it has taken no restore point of the data that it replaced');
  const isReported = problems()?.includes('VolumesSetAside') ?? true;
  demand(isReported, 'data/no-undo', 'it took no undo point, and the status is silent about the replaced volumes');
}
