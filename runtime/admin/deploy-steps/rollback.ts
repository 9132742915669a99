// `shoal deploy --rollback`: deploys an earlier release again. With --data, restores its data first.

import type { Operation } from '../../../cluster/objects/records/projects/releases.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { PatientClient } from '../deploy/live/client.ts';
import { listPoints } from '../backup/points.ts';
import type { PointScope } from '../backup/points.ts';
import { withExternalsNoted } from '../deploy/changes/externals.ts';
import { withoutReopening } from '../deploy/changes/port-access.ts';
import { createImageReader } from '../deploy/images/image-configs.ts';
import { findIn } from '../deploy/live/installed.ts';
import { withoutOneOffs } from '../deploy/releases/migrations.ts';
import { hasSwitched } from '../deploy/releases/operation.ts';
import { listCronJobs } from '../deploy/live/schedules.ts';
import { preflight } from '../deploy/preflight/preflight.ts';
import { openReleases } from '../deploy/releases/release-store.ts';
import type { ReleaseStore } from '../deploy/releases/release-store.ts';
import { codeOrderOf, deployedUnits, migrationsCrossed } from '../deploy/releases/releases.ts';
import type { Release } from '../deploy/releases/releases.ts';
import { refuse } from '../deploy/request.ts';
import { checkDirection, missingParts } from '../deploy/releases/rollback-checks.ts';
import { askCluster } from '../deploy/surroundings.ts';
import { claimsNamedBy, guestsOf, notesOf } from '../deploy/translate/deployed.ts';
import type { Plan } from '../deploy/translate/translate.ts';
import { rollbackCommand, rollbackTarget } from '../deploy/releases/way-back.ts';
import { computer } from '../../client/computer.ts';
import { confirmRestore } from '../backup/point-restore.ts';
import { confirmed } from '../../client/ask.ts';
import { describeDataRollback, planDataRollback, rollBackData } from './data-rollback.ts';
import type { DataPlan } from './data-rollback.ts';
import type { DeployFlags } from './flags.ts';
import { confirmLosses } from './protection.ts';
import { release } from './release.ts';
import type { NextRelease, ReleaseFailure } from './release.ts';
import { warn } from './report.ts';
import { adviceAfterFailure } from './restore-point.ts';
import { keepsStoredValues, notingChoice, withChosenValues } from './rollback-variables.ts';

export interface Rollback extends PointScope {
  /** It holds the project's lock. */
  readonly client: PatientClient;
  readonly project: string;
  readonly namespace: string;
  readonly store: ReleaseStore;
  readonly target: Release;
}

/**
 * Rolls the project back, and returns the plan that now runs. `client` must hold the project's lock, and `expected` is
 * the release that the command led to before it had that.
 */
export async function rollBackProject(
  client: PatientClient,
  { project, namespace, expected }: { project: string; namespace: string; expected: number },
  flags: DeployFlags,
): Promise<Plan> {
  const opened = await openReleases(client, namespace, project);
  const { operation } = opened.get();
  const target = rollbackTarget(opened.get(), namespace, flags.to);
  if (target.number !== expected)
    throw new Error(
      `nothing was changed, because another command has changed the project meanwhile, and a rollback now leads to release ${target.number} instead of ${expected}; see \`shoal compose history\``,
    );
  const isResumed = operation?.target === target.number && operation.kind !== 'deploy';
  const keeps = keepsStoredValues(isResumed ? operation : undefined, flags);
  const store = notingChoice(opened, keeps);
  const rollback = { client, project, namespace, store, target };
  if (flags.to === undefined) await checkDirection(client, namespace, store.get());
  const isDataBack = isResumed && isBackAt(operation, flags.point);
  if (isDataBack) computer().console.log('The data is already back. Only the services are left.');
  const data = flags.data === true && !isDataBack ? await planDataRollback(rollback, flags.point) : null;
  const prepared = await prepareRollback(rollback, flags);
  announceDirection(rollback);
  const next = withChosenValues(prepared, { keeps, restoresData: data !== null || isDataBack });
  return carryOut(rollback, next, { data, isResumed, isDataBack }, flags);
}

interface Course {
  /** Null unless the data is yet to go back. */
  readonly data: DataPlan | null;
  readonly isResumed: boolean;
  readonly isDataBack: boolean;
}

async function carryOut(rollback: Rollback, planned: NextRelease, course: Course, flags: DeployFlags): Promise<Plan> {
  const { client, namespace, target } = rollback;
  const { data, isResumed, isDataBack } = course;
  const { log } = computer().console;
  let next = planned;
  if (flags.dryRun === true) {
    await showPlan(rollback, next, data, flags);
    log(`${namespace} can be rolled back. Nothing was changed.`);
    return next.plan;
  }
  const asks = data !== null || (flags.to !== undefined && !isResumed);
  if (asks) {
    const losses = await showPlan(rollback, next, data, flags);
    const stake = { project: rollback.project, losses: next.facts.isProtected ? losses : [], needsYes: true };
    if (!(await confirmLosses(stake, flags)))
      await (data === null ? confirmRollback(target, flags) : confirmRestore(namespace, flags));
    if (data !== null) await rollBackData(rollback, data, flags.timeout);
    next = { ...next, facts: await askCluster(client, namespace), isPlanShown: true };
  }
  // Don't ask again: the user has confirmed this plan already.
  const failure = await release(client, next, asks || isDataBack ? { ...flags, yes: true } : flags);
  if (failure !== null) throw await rollbackError(rollback, failure, flags);
  if (data === null && !isDataBack) await adviseOnData(rollback);
  return next.plan;
}

/** Whether the volumes already hold the data that is asked for. */
const isBackAt = (operation: Operation, point: string | undefined): boolean =>
  hasSwitched(operation) && (point === undefined || point === operation.point);

function announceDirection({ store, target }: Rollback): void {
  const all = store.get();
  const { current = 0 } = all;
  computer().console.log(
    codeOrderOf(all, target.number) > codeOrderOf(all, current)
      ? `Going forward to release ${target.number}, which is newer than the current release ${current}.`
      : `Going back to release ${target.number}.`,
  );
  if (target.outcome === 'failed') warn(`release ${target.number} failed when it was deployed: ${target.failure}`);
}

/** Returns what the rollback would take away. */
async function showPlan(
  rollback: Rollback,
  next: NextRelease,
  data: DataPlan | null,
  flags: DeployFlags,
): Promise<string[]> {
  const losses = data === null ? [] : ['the services would no longer see what was written since the restore point'];
  await release(rollback.client, { ...next, onLosses: (found) => losses.push(...found) }, { ...flags, dryRun: true });
  if (flags.to !== undefined) describeCrossing(rollback, data !== null);
  if (data !== null) computer().console.log(describeDataRollback(rollback, data));
  return losses;
}

async function rollbackError(rollback: Rollback, { text }: ReleaseFailure, flags: DeployFlags): Promise<Error> {
  return new Error(`${text}\n${await adviceAfterFailure(rollback, rollback.store.get(), flags)}`);
}

/**
 * Plans the target without its one-off services, because rerunning an old migration could damage the data. Rejects if
 * something that it needs is gone. It opens no port that is private now, or was among the objects `beforeAttempt`.
 */
export async function prepareRollback(
  rollback: Rollback,
  flags: DeployFlags,
  beforeAttempt?: readonly KubeObject[],
): Promise<NextRelease> {
  const { client, project, namespace, store, target } = rollback;
  const facts = await askCluster(client, namespace);
  const whole = { namespace, claims: [], units: await withExternalsNoted(client, target.units, facts.installed) };
  const present = [
    ...deployedUnits(store.get()).flatMap(({ network }) => network),
    ...(beforeAttempt ?? facts.installed),
  ];
  const plan = { ...whole, units: withoutReopening(withoutOneOffs(whole.units), present) };
  const checks = { isThorough: flags.to !== undefined, timeoutMs: flags.timeout, step: computer().console.error };
  refuse(await missingParts(client, plan, facts, checks));
  const hasSchedules = plan.units.some(({ schedules }) => schedules !== undefined);
  const cronJobs = hasSchedules ? await listCronJobs({ client, namespace }) : [];
  refuse(await preflight(client, plan, { facts, cronJobs }));
  for (const { name: service, workload } of plan.units) {
    const added = claimsNamedBy(findIn(facts.installed, workload)).filter(
      (claim) => !claimsNamedBy(workload).includes(claim),
    );
    if (notesOf(workload) === undefined && added.length > 0)
      warn(
        `${service} had no volume ${added.join(', ')} under release 0.4.0; to keep that data, deploy the earlier file instead`,
      );
  }
  const options = { pull: false, mustPull: false, timeoutMs: flags.timeout, step: computer().console.error };
  // Forget the recorded image digests, or the next deployment would return to the newer images that were pulled.
  const choices = {
    images: Object.fromEntries(Object.keys(facts.choices.images ?? {}).map((each) => [each, undefined])),
  };
  return {
    plan,
    whole,
    facts,
    store,
    choices,
    readImage: createImageReader(client, facts, options),
    project: { name: project, services: {} },
    inFile: whole.units.flatMap((unit) => [unit.name, ...guestsOf(unit.workload)]),
    risks: [],
    rollbackTo: target.number,
  };
}

/** Names the migrations between the target and today's data. */
function describeCrossing({ store, target }: Rollback, restoresData: boolean): void {
  const { log } = computer().console;
  const crossed = migrationsCrossed(store.get(), target.number);
  if (crossed.length > 0) log('That crosses these possible migrations:');
  for (const { number, migrations } of crossed) log(`  release ${number}: ${migrations.join(', ')}`);
  if (restoresData) return;
  if (crossed.length > 0)
    log(`The data stays as they have left it, and release ${target.number} may not understand it.`);
  if (target.isDataUndone === true)
    log(
      `The data was set back to before release ${target.number}, and a rollback runs no one-off to migrate it again.`,
    );
}

async function confirmRollback({ number }: Release, { yes }: DeployFlags): Promise<void> {
  if (yes === true || (await confirmed(`Go back to release ${number}?`))) return;
  throw new Error(`nothing was changed${computer().process.stdin.isTTY ? '' : '; if you mean it, pass --yes'}`);
}

/** After a rollback of only the services, says how to restore the data too. */
async function adviseOnData(rollback: Rollback): Promise<void> {
  const { store, target } = rollback;
  if (target.points.length === 0) return;
  const { points } = await listPoints(rollback);
  if (!points.some(({ name, phase }) => phase === 'stored' && target.points.some((each) => each.name === name))) return;
  const command = rollbackCommand(store.get(), target.number, '--data');
  computer().console.log(
    `The data was not rolled back. To set it back too, without what was written since, run ${command}.`,
  );
}
