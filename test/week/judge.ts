// Judges a week's commands for the project. It compares what the owner was told with what truly runs and what the volumes hold, and
// never reads Shoal's own records of the project.

import { createClaims } from './claims.ts';
import { judgeAgreement, judgeUndo } from './large-data.ts';
import { firstStory, inForce, storiesAfter, targetOf } from './model.ts';
import { createReplacedRows } from './replaced.ts';
import { composeFileOf, layoutOf, migrationsIn, schemaOf, serves } from './shop.ts';
import { adviceIn, kindOf, pointsTaken, pointsUntold, pointUsed, saying, says } from './told.ts';
import { demand, Violation } from './violation.ts';

const startsWith = (rows, head) => head.every((row, index) => rows[index] === row);
const lastOf = (rows) => (rows.length === 0 ? 'no row' : `row ${rows.at(-1).number}`);

export function createJudge(application) {
  const { releaseOf } = application;
  let stories = [firstStory];
  /** By name: the state of the project before and after each announced restore point was taken. */
  const points = new Map();
  const failedPoints = new Set();
  /** Every restore point that may have been announced on leaving a release, as `VERSION NAME`. */
  const announced = new Set();
  const claims = createClaims(releaseOf);
  const replaced = createReplacedRows(application);
  let judgedMigrations = 0;
  let backedUp;
  let hasVolumesSaved = false;

  const databaseAt = (name) => points.get(name).after.data.data?.rows ?? [];
  const isMigratedSince = (older, newer) =>
    migrationsIn(databaseAt(newer)).at(-1) !== migrationsIn(points.get(older).before.data.data?.rows ?? []).at(-1);

  /** Judges a command, whose `before` and `after` are the project's states at both ends of its turn. */
  function judgeTurn(turn) {
    const { line, code, before, after } = turn;
    demand(turn.bug === undefined, 'truth/crash', `the command crashed: ${turn.bug}`);
    for (const { name, seen } of pointsTaken(turn)) points.set(name, { before, after: seen });
    for (const name of pointsUntold(turn)) points.set(name, { before, after });
    const earlier = stories;
    const kind = kindOf(line);
    if (kind === 'backup') noteBackup(turn);
    stories = storiesAfter(earlier, { ...turn, restored: backedUp }, isMigratedSince);
    if (stories.length === 0) failDirection(earlier, turn);
    for (const { left } of stories)
      for (const [version, names] of Object.entries(left))
        for (const name of names) announced.add(`${version} ${name}`);
    judgeMigrations([...earlier, ...stories], after.atMs);
    if (kind === 'rollback' && line.includes('--data')) judgeDataRollback(earlier, turn);
    if (kind === 'restore' && code === 0 && pointUsed(turn) !== undefined) judgeRestore(turn);
    if (kind === 'deploy' && code === 0) judgeSuccess(turn);
    if (kind === 'copy') judgeCopy(turn);
    if (turn.deployment !== undefined) judgeAutomaticRollback(turn);
    replaced.note(turn);
    claims.note(turn);
  }

  /** Where a rollback is asked for, exit code 0 means that visitors are served. A warning is not enough. */
  function judgeSuccess(turn) {
    const { line, release, before, after } = turn;
    if (before.version === undefined || before.version === after.version || turn.isDisturbed) return;
    const { sites, isMonitored, needsPoint } = layoutOf(release);
    const hasPoint = pointsTaken(turn).length > 0;
    demand(!needsPoint || hasPoint, 'data/no-point', 'a new image was deployed without the required restore point');
    if (release.undoes === undefined && !line.includes('--rollback-on-failure')) return;
    const isBroken = sites > 0 && before.serving.includes('web') && after.status !== 200 && release.flaw !== 'fades';
    demand(!isBroken, 'truth/bad-release', `it succeeded, but the site answers with ${after.status ?? 'nothing'}`);
    const crashesInTime = isMonitored && release.flaw === 'fades';
    demand(!crashesInTime, 'truth/late-crash', 'it succeeded, but the release crashes within its `monitor` period');
  }

  /** A backup with volumes can be restored as a copy, as long as the cluster has a quorum. */
  function judgeCopy({ code, hasQuorum }) {
    demand(code === 0 || !hasVolumesSaved || !hasQuorum, 'data/unrestorable', 'a complete backup was not restored');
  }

  function judgeAutomaticRollback(turn) {
    const { line, release, deployment, before, after } = turn;
    const isSaidToServe = says(turn, /serves again/) && !turn.isDisturbed;
    demand(!isSaidToServe || after.status === 200, 'truth/site', `it serves again, but with status ${after.status}`);
    const isAsked = release.undoes !== undefined || deployment.line.includes('--rollback-on-failure');
    demand(isAsked, 'direction/unasked', 'the deployment was rolled back, although nothing asked for that');
    if (line.includes('--data')) {
      demand(release.undoes === 'data', 'data/unasked', 'the data went back without its own key');
      demand(before.status !== 200, 'data/unasked', 'the data went back while the site worked');
      const isNew = (row) => !deployment.before.data.data?.rows.includes(row);
      // Filling the new volumes may take minutes, and only then do the services stop.
      const last = (!turn.isDisturbed && saying(turn, /^Stopping the services/)[0]?.seen) || before;
      const orders = last.data.data.rows.filter((row) => row.takenBy?.includes(release.version) && isNew(row));
      demand(
        orders.length === 0,
        'data/unasked',
        `the data went back, with ${orders.length} orders of the new release`,
      );
      return;
    }
    const [then, now] = [deployment.before, before].map(({ data }) => migrationsIn(data.data?.rows ?? []).length);
    demand(then === now, 'data/migrated', 'the services went back by themselves, although the data was migrated');
  }

  /** A backup that was interrupted may or may not have replaced the file. */
  function noteBackup({ line, code, isOvertaken, after }) {
    hasVolumesSaved = code === 0 && line.includes('--volumes');
    const isSettled = stories.every(({ unfinished, current }) => unfinished === null && current === after.version);
    backedUp = code === 0 && !isOvertaken && isSettled ? after.version : undefined;
  }

  function failDirection(earlier, turn) {
    const { line, after } = turn;
    const isRepeat = earlier.some(({ unfinished }) => unfinished?.kind === 'rollback');
    const due =
      kindOf(line) === 'rollback'
        ? [...new Set(earlier.map((story) => targetOf(story, turn)))].join(' or ')
        : 'that of the file';
    const message = `it ended with release ${after.version} instead of ${due || 'none'}`;
    throw new Violation(isRepeat ? 'direction/reversed' : 'truth/release', message);
  }

  function judgeMigrations(possible, untilMs) {
    const versions = possible.flatMap(inForce);
    for (; application.migrations[judgedMigrations]?.atMs <= untilMs; judgedMigrations++) {
      const { schema } = application.migrations[judgedMigrations];
      const isOwn = versions.some(
        (each) => each === undefined || (each !== null && schemaOf(releaseOf(each)) === schema),
      );
      demand(isOwn, 'direction/migration', `the migration of release ${schema} ran under release ${versions.at(-1)}`);
    }
  }

  /** Whether each volume that the point has began with the rows that it had when the point was taken. */
  function hasReturnedTo(name, { data }) {
    const { before, after } = points.get(name);
    return Object.entries(data).every(([claim, { handle, rows }]) => {
      // A claim that was deleted or replaced while the command ran has no bounds.
      if (before.data[claim] === undefined || before.data[claim].handle !== after.data[claim]?.handle) return true;
      const restored = rows.filter((row) => row.handle !== handle);
      return startsWith(restored, before.data[claim].rows) && startsWith(after.data[claim].rows, restored);
    });
  }

  const pointsFor = (story) => (targetOf(story) === undefined ? undefined : (story.left[targetOf(story)] ?? []));

  function judgeDataRollback(earlier, turn) {
    const { code, before, after } = turn;
    if (code !== 0) {
      const isRefused = !turn.isDisturbed && before.digest === after.digest && adviceIn(turn).length === 0;
      const isPossible =
        !('to' in turn) && earlier.every((story) => canReturn(story, before) && usablePoints(story).length > 0);
      demand(
        !(isRefused && isPossible && says(turn, /nothing was changed/)),
        'data/refused',
        'it refused, although a restore point was announced for that release',
      );
      return;
    }
    const fitting = earlier.filter((story) => [undefined, after.version].includes(targetOf(story, turn)));
    const due = [...new Set(fitting.flatMap((story) => pointsDue(story, turn)))];
    const message = `the database has ${lastOf(after.data.data?.rows ?? [])}, and not the data of ${due.join(' or ') || 'any announced point'}`;
    const used = due.findLast((name) => hasReturnedTo(name, after));
    demand(used !== undefined, 'data/wrong-point', message);
    judgeAgreement(turn, points.get(used).after.data, application.rows());
    if (turn.deployment === undefined) judgeUndo(turn, application.problems);
  }

  /** The owner may choose a release with `--to`, and one of its points with `--point`. A repeat keeps that choice. */
  function pointsDue(story, turn) {
    const chosen = /--point (\S+)/.exec(turn.line)?.[1];
    if (chosen !== undefined) return [chosen];
    const all = [...points.keys()];
    if (targetOf(story, turn) === undefined || story.left[turn.after.version] === undefined) return all;
    const isChosen = 'to' in turn || story.unfinished?.isChosen === true;
    return isChosen ? all.filter((name) => isPointOf(turn.after.version, name)) : pointsFor(story);
  }

  const isPointOf = (version, name) => announced.has(`${version} ${name}`) || announced.has(`undefined ${name}`);

  function judgeRestore(turn) {
    const name = pointUsed(turn);
    if (!points.has(name)) return;
    demand(hasReturnedTo(name, turn.after), 'data/wrong-point', `the data is not that of ${name}`);
    judgeAgreement(turn, points.get(name).after.data, application.rows());
  }

  /** Judges a moment between two commands. */
  function judgePause(now) {
    judgeMigrations(stories, now.atMs);
    for (const { name, phase } of now.points) if (phase === 'failed') failedPoints.add(name);
    replaced.judge(now);
    claims.judge(now);
  }

  const usablePoints = (story) => (pointsFor(story) ?? []).filter((name) => !failedPoints.has(name));

  /** Whether the story has a release to return to, whose volumes still exist. */
  function canReturn(story, { data }) {
    const release = releaseOf(targetOf(story));
    return release !== undefined && Object.keys(composeFileOf(release).volumes).every((claim) => claim in data);
  }

  /** Whether a rollback leads to a good release, which works on the present data or on that of its restore point. */
  const hasWayBack = (now) =>
    stories.every((story) => {
      const datasets = [now.data.data?.rows ?? [], ...usablePoints(story).map(databaseAt)];
      return canReturn(story, now) && datasets.some((rows) => serves(releaseOf(targetOf(story)), rows));
    });

  /** Judges where the owner has ended up by following advice, from a moment at which there was a way back. */
  function judgeAdvice(now) {
    demand(
      now.status === 200,
      'advice/dead-end',
      `there was a way back, but the advice left the site at ${now.status}`,
    );
  }

  /** A chore or a machine's fate may undo what the last command said. */
  function excuse() {
    claims.forget();
    replaced.forget();
  }

  return { excuse, judgeTurn, judgePause, judgeAdvice, hasWayBack, missing: claims.missing };
}
