// Runs an owner's week on a new simulated cluster.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deletedVolumeLimits } from '../../cluster/limits/deleted-volumes.ts';
import { createApplication } from './application.ts';
import { createCluster } from './cluster.ts';
import { createDeletionWeek } from './deletions/play.ts';
import { slowCopiesDown } from './large-data.ts';
import { createOwner } from './owner.ts';
import { writeReleases } from './ssh.ts';
import { createTerminal } from './terminal.ts';
import { Violation } from './violation.ts';
import { createTeamJudge } from './team.ts';
import { tokenKeysObject } from '../../runtime/peer/authority.ts';

const tokenKeys = tokenKeysObject();
const { hourMs } = deletedVolumeLimits;

/** Resolves with the week's `story`, its `violation` or null, and a `hash` that is the same in every run of it. */
export async function runWeek(week, onLine = () => {}) {
  const edits = week.steps.flatMap((step) => [step, ...(step.faults ?? [])]);
  const application = createApplication([week.first, ...edits.flatMap(({ release }) => release ?? [])]);
  const team = week.team && createTeamJudge(week.team, application);
  const deletions = week.diskGiB && createDeletionWeek(week);
  const { hostOf } = deletions ?? team ?? application;
  const cluster = createCluster({ ...week, ...((team || deletions) && { founding: [tokenKeys] }) }, hostOf);
  if (!deletions) application.runOn(cluster);
  slowCopiesDown(cluster, application, week);
  const dir = mkdtempSync(join(tmpdir(), 'shoal-week-'));
  writeFileSync(join(dir, 'key'), 'a key for the backups of a simulated week\n');
  writeReleases(dir);
  const story = [];
  function log(text) {
    story.push(`${(cluster.world.heap.nowMs() / 1000).toFixed(1).padStart(6)} ${text.replaceAll(dir, '~')}`);
    onLine(story.at(-1));
  }
  const terminal = createTerminal(cluster, {
    seed: week.seed,
    dir,
    look: deletions ? () => {} : application.look,
    log,
  });
  const owner = createOwner(cluster, terminal, application, { log, team, dir });
  let violation = null;
  deletedVolumeLimits.hourMs = week.hourMs ?? hourMs;
  try {
    await cluster.loop.drive(deletions?.play(cluster, terminal, log) ?? owner.live(week), terminal.pace);
  } catch (error) {
    const reported = cluster.world.violation();
    if (reported !== null) violation = { check: `cluster/${reported.oracle}`, message: reported.message };
    else if (error instanceof Violation) violation = { check: error.check, message: error.message };
    else throw error;
  } finally {
    deletedVolumeLimits.hourMs = hourMs;
    rmSync(dir, { recursive: true, force: true });
  }
  return { story, violation, hash: cluster.world.hash() };
}
