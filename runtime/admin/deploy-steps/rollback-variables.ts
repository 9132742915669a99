// Chooses the variables of a rollback by hand, and says what follows from that. An automatic rollback doesn't come
// here, and so runs with the values that last worked.

import type { Operation } from '../../../cluster/objects/records/projects/releases.ts';
import { withoutReopening } from '../deploy/changes/port-access.ts';
import { withoutOneOffs } from '../deploy/releases/migrations.ts';
import type { ReleaseStore } from '../deploy/releases/release-store.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import { withStoredValues } from '../deploy/variables/rollback-values.ts';
import { storedIn } from '../deploy/variables/stored.ts';
import { computer } from '../../client/computer.ts';
import type { DeployFlags } from './flags.ts';
import type { NextRelease } from './release.ts';
import { warn } from './report.ts';

/** An interrupted rollback, which may have been an automatic one, goes on as it began. */
export function keepsStoredValues(resumed: Operation | undefined, { releaseVariables }: DeployFlags): boolean {
  if (releaseVariables === true) return false;
  return resumed === undefined || resumed.phase === 'rollbackFailed' || resumed.keepsStoredValues === true;
}

/** Notes the choice in the operation, for a command that has to finish it. */
export function notingChoice(store: ReleaseStore, keeps: boolean): ReleaseStore {
  function noted(all: Releases): Releases {
    if (all.operation === undefined || all.operation.kind === 'deploy') return all;
    return { ...all, operation: { ...all.operation, keepsStoredValues: keeps || undefined } };
  }
  return { get: store.get, save: (next) => store.save(noted(next)) };
}

export function withChosenValues(next: NextRelease, choice: { keeps: boolean; restoresData: boolean }): NextRelease {
  const { whole, facts, rollbackTo } = next;
  const stored = storedIn(facts.installed) ?? {};
  if (Object.keys(stored).length === 0) return next;
  const { units, renewed, pinned, unrecorded } = withStoredValues(whole.units, stored, facts.installed);
  const { log } = computer().console;
  const names = renewed.join(', ');
  if (!choice.keeps) {
    if (renewed.length > 0) log(`It gets its own values of ${names}. The next deployment uses the stored ones again.`);
    return next;
  }
  if (renewed.length > 0)
    log(
      `It keeps today's stored values of ${names}. For those that it had, pass --to ${rollbackTo} --release-variables.`,
    );
  if (pinned.length > 0) log(`It gets its own values of ${pinned.join(', ')}, which select images, domains or ports.`);
  if (unrecorded.length > 0)
    warn(
      `release ${rollbackTo} has no record of the variables that went into ${unrecorded.join(', ')}, so a stored value replaces only a variable of the same name`,
    );
  if (choice.restoresData && renewed.length > 0)
    warn(`if the data itself holds a password from ${names}, as a database does, it may be the older one`);
  const planned = withoutReopening(
    withoutOneOffs(units),
    next.plan.units.flatMap(({ network }) => network),
  );
  return { ...next, whole: { ...whole, units }, plan: { ...next.plan, units: planned } };
}
