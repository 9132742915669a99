// Checks before a deployment whether the automatic rollback that it asks for would be available.

import type { Client } from '../../../sdk/client.ts';
import { listPoints } from '../backup/points.ts';
import { entrancesOf, takesRequests } from '../deploy/rollout/entrances.ts';
import type { Policy } from '../deploy/rollout/failure-policy.ts';
import { findIn, workloadsIn } from '../deploy/live/installed.ts';
import { currentUnits } from '../deploy/releases/releases.ts';
import { isChecked, isWorking, sitesToCheck, visit } from '../deploy/rollout/site-checks.ts';
import { isActive } from '../deploy/situation.ts';
import { podsOf } from '../deploy/live/stop.ts';
import type { DeployFlags } from './flags.ts';
import type { NextRelease } from './release.ts';
import { warn } from './report.ts';

export interface Outlook {
  readonly policy: Policy;
  /** The services that may migrate data. */
  readonly migrations: readonly string[];
  /** The services of an earlier, unfinished deployment that this one leaves alone. */
  readonly unfinished: readonly string[];
  readonly takesPoint: boolean;
}

/**
 * Rejects if data is still set aside while the project serves: a retried job would otherwise deploy the release that was
 * just undone, and this time it would stay. Every other obstacle is a warning, so that no urgent fix is blocked.
 */
export async function checkPromisedRollback(
  client: Client,
  next: NextRelease,
  outlook: Outlook,
  flags: DeployFlags,
): Promise<void> {
  const { policy, migrations } = outlook;
  const { namespace, units } = next.plan;
  if (policy === 'nothing') {
    for (const name of new Set(units.filter(({ monitorSeconds }) => monitorSeconds).map((unit) => unit.name)))
      warn(`services.${name}.deploy.update_config.monitor: ignored without failure_action: rollback`);
    return;
  }
  const needsData = policy === 'data' && migrations.length > 0;
  const setAside = needsData ? (await listPoints({ client, namespace })).setAside : null;
  if (setAside && flags.keepSetAside !== true && (await projectServes(client, next)))
    throw new Error(
      `nothing was changed, because ${migrations.join(', ')} may migrate data, and a failure could not be rolled back: ` +
        `the data of an earlier automatic rollback is still set aside, in the restore point ${setAside.point}.\n` +
        `Take what you need from it (see \`shoal status\`), and then run \`shoal compose -p ${next.project.name} dismiss\`. ` +
        'To keep that data and deploy without an automatic rollback, pass --keep-set-aside.',
    );
  // A first deployment has nothing to return to, and nothing that runs can break.
  if (next.store.get().current === undefined && workloadsIn(next.facts.installed).length === 0) return;
  const obstacle = historyObstacle(next, outlook);
  if (obstacle !== undefined) return warn(`if this deployment fails, it won't be rolled back, because ${obstacle}`);
  if (migrations.length === 0) return;
  const reason = setAside ? 'earlier data is still set aside' : dataObstacle(outlook);
  if (reason !== undefined)
    warn(
      `if this deployment fails after starting ${migrations.join(' or ')}, it won't be rolled back, ` +
        `because the data may be migrated, and ${reason}`,
    );
}

function historyObstacle({ store }: NextRelease, { unfinished }: Outlook): string | undefined {
  const { current, operation } = store.get();
  const migrated = operation?.migrated ?? [];
  if (current === undefined) return 'no earlier release has succeeded';
  if (unfinished.length > 0) return `an earlier deployment of ${unfinished.join(', ')} is unfinished`;
  return migrated.length > 0 ? `${migrated.join(', ')} may have migrated data in an earlier attempt` : undefined;
}

function dataObstacle({ policy, takesPoint }: Outlook): string | undefined {
  if (policy !== 'data') return 'x-shoal.data_rollback is not automatic';
  return takesPoint ? undefined : 'there will be no restore point';
}

/** Whether every entrance that is meant to run works. If one doesn't, this deployment may be its fix. */
async function projectServes(client: Client, { store, plan, facts }: NextRelease): Promise<boolean> {
  const { installed, pods } = facts;
  const entrances = entrancesOf(currentUnits(store.get())).filter((unit) => isActive(findIn(installed, unit.workload)));
  if (entrances.length === 0) return false;
  if (!entrances.every(({ workload }) => podsOf(workload, pods).some(takesRequests))) return false;
  const sites = sitesToCheck({ plan: { ...plan, units: entrances }, installed, inFile: [] }, true);
  for (const site of sites.filter(({ ingress }) => isChecked(ingress))) {
    const answer = await visit(client, site);
    // Where Shoal's ingress doesn't serve the site, its ready pod has to suffice.
    if (answer !== null && !isWorking(answer)) return false;
  }
  return true;
}
