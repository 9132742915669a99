// `shoal backup drill`: has the cluster restore its newest backup now, or sets how often it does.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { drillOutcome } from '../../../cluster/objects/records/backups/drill-record.ts';
import { drillPath } from '../../../cluster/protocol/drills.ts';
import type { DrillChange, DrillStatus } from '../../../cluster/protocol/drills.ts';
import { computer } from '../../client/computer.ts';
import { openClient, patient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { until } from '../../client/waiting.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { describeDrills } from '../status/backup-status.ts';
import { table } from '../../client/table.ts';

export interface DrillFlags extends ClientFlags {
  readonly every?: number;
  readonly off?: boolean;
  readonly last?: boolean;
}

export async function drill(flags: DrillFlags): Promise<void> {
  const { every, off, last } = flags;
  if ([every, off, last].filter((flag) => flag !== undefined).length > 1)
    throw new WrongCall('pass only one of --every, --off and --last');
  const client = openClient(flags);
  const fetch = async (from = client): Promise<DrillStatus | undefined> =>
    (await from.json<PeerStatus>('GET', '/shoal/v1/status')).backups?.find(({ owner }) => owner === null)?.drills;
  const change = (body: DrillChange): Promise<unknown> => client.json('PATCH', drillPath, body);
  if (every !== undefined || off === true) {
    await change({ intervalMs: every ?? null });
    return computer().console.log(describeDrills(required(await fetch())));
  }
  if (last === true) return show(required(await fetch()));
  const before = (await fetch())?.last?.id;
  await change({ now: true });
  computer().console.log('Waiting for the drill. It goes on if you interrupt this command.');
  const isOver = (status: DrillStatus): boolean =>
    !status.isRequested && status.running === null && status.last?.id !== before;
  const ended = await until({ pollMs: volumeTaskLimits.pollMs }, async () => {
    const status = required(await fetch(patient(client)));
    return isOver(status) && status;
  });
  show(ended);
}

function required(status: DrillStatus | undefined): DrillStatus {
  if (status === undefined)
    throw new Error('there is no backup schedule with a repository; see `shoal backup schedule`');
  return status;
}

const words = { restored: 'Restored', unchecked: 'Not checked', untried: 'Not tried', failed: 'Failed' };

function show(status: DrillStatus): void {
  const { last } = status;
  if (last === null) throw new Error('no drill has run yet');
  if (last.failure === '') {
    const rows = last.parts.map(({ name, outcome, message }) => [name, words[outcome], message]);
    computer().console.log(
      `Backup ${last.backup}:\n${table(['PART', 'RESULT', 'DETAILS'], [["the cluster's state", words.restored, 'checked its checksum and objects'], ...rows])}`,
    );
  }
  computer().console.log(describeDrills(status));
  const outcome = drillOutcome(last);
  if (outcome === 'failed') throw new Error(`the drill failed${last.failure && `: ${last.failure}`}`);
  if (outcome === 'partial') throw new Error('the drill could not check everything');
}
