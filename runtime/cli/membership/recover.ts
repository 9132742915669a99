// `shoal recover`: goes on without a quorum that is lost for good, from the longest log that is left. It changes nothing
// before the owner has confirmed that the lost machines are off. It keeps no record of its own: a run that finds the
// cluster recovered goes on with the volumes that still wait.

import { styleText } from 'node:util';
import { recoverPath } from '../../../cluster/state/recovery.ts';
import type { RecoveryFacts } from '../../../cluster/state/recovery.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { openApi } from '../../admin/chores/transport.ts';
import {
  awaitLoss,
  leads,
  longestLog,
  lostMembers,
  obstacleTo,
  statusFrom,
  surveyPeers,
} from '../../admin/recover/survivors.ts';
import type { Survivor } from '../../admin/recover/survivors.ts';
import { acceptCopies, awaitSites, nameOf, outlookOf } from '../../admin/recover/volumes.ts';
import type { VolumeOutlook } from '../../admin/recover/volumes.ts';
import { computer } from '../../client/computer.ts';
import { NoAnswer } from '../../client/no-answer.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { within } from '../../client/waiting.ts';
import { agreed, confirmed } from '../../client/ask.ts';
import { ageLine, backupLine, logLines, refusalLines, volumeLines } from './recover-plan.ts';

export interface RecoverFlags extends ClientFlags {
  readonly through?: string;
  readonly yes?: boolean;
  readonly acceptCopies?: boolean;
}

const leadsWithinMs = 30_000;
/** The sites get as long as a database may take to replay its log and pass its health check. */
const timing = { healthyTimeoutMs: 180_000, settleMs: 30_000, pollMs: 500 };

const print = (line: string): void => computer().console.log(line);
const namesOf = (survivors: readonly Survivor[]): string[] => survivors.map(({ status }) => status.name);

export async function recover(flags: RecoverFlags): Promise<void> {
  const survey = await surveyPeers(flags);
  const survivors = await awaitLoss(survey.survivors);
  if (survivors.some(leads)) return resume(survivors, flags);
  const chosen = choose(survivors, flags.through);
  const lost = lostMembers(chosen, survivors);
  const facts = await factsFrom(chosen);
  const outlook = outlookOf(facts ?? { volumes: [] }, chosen.status, namesOf(survivors));
  for (const line of [...logLines(survivors, chosen, facts), ...volumeLines(outlook), '']) print(line);
  for (const line of refusalLines(survey.refusing)) print(line);
  if (facts === null) print('This peer does not list its replicated volumes. Any of them may lack its latest writes.');
  if (flags.yes !== true) await confirmLoss(chosen, lost);
  const accepts = await acceptsCopies(outlook, flags);
  // A machine may have come back while the owner read the plan.
  if (flags.yes !== true) await refuseChange(survivors, flags);
  const epoch = await takeOver(chosen, survivors);
  if (lost.length > 0) print(`To bring ${lost.join(', ')} back, use \`shoal add\`. Old copies of volumes are kept as leftovers.`);
  await startVolumes(chosen, outlook, epoch, accepts);
  if (accepts || flags.acceptCopies === true) refuseWaiting(outlook);
}

function choose(survivors: readonly Survivor[], through: string | undefined): Survivor {
  const chosen = through === undefined ? longestLog(survivors) : survivors.find(({ status }) => status.name === through);
  if (chosen === undefined) throw new Error(`no peer named ${through} answers`);
  const obstacle = obstacleTo(chosen, survivors);
  if (obstacle !== null) throw new Error(obstacle);
  return chosen;
}

const factsFrom = ({ api }: Survivor): Promise<RecoveryFacts | null> =>
  api.request<RecoveryFacts>('GET', recoverPath).catch(nullIfMissing);

function confirmLoss({ status }: Survivor, lost: readonly string[]): Promise<void> {
  const [only] = lost;
  if (only === undefined) return agreed(status.name);
  if (lost.length === 1) return agreed(only, `Confirm that ${only} is switched off. `);
  return agreed(status.name, `Confirm that ${lost.join(', ')} are switched off. `);
}

async function acceptsCopies({ acceptable }: VolumeOutlook, flags: RecoverFlags): Promise<boolean> {
  if (acceptable.length === 0) return false;
  if (flags.acceptCopies === true) return true;
  return flags.yes !== true && confirmed('Accept the copies that were in sync, without any later writes?');
}

async function refuseChange(planned: readonly Survivor[], flags: RecoverFlags): Promise<void> {
  const answering = namesOf((await surveyPeers(flags)).survivors).join(', ');
  if (answering !== namesOf(planned).join(', '))
    throw new Error(`nothing was changed, because the peers that answer are now ${answering}; see \`shoal status\``);
}

/** Resolves with the number of this recovery, once the cluster has a leader. A witness hands over to a server at once. */
async function takeOver({ api, status: before }: Survivor, survivors: readonly Survivor[]): Promise<number> {
  try {
    print((await api.request<{ message: string }>('POST', recoverPath, { members: namesOf(survivors) })).message);
  } catch (error) {
    // The request may have taken effect, which the wait below shows.
    if (!(error instanceof NoAnswer && error.wasSent)) throw error;
  }
  const leading = await within({ pollMs: timing.pollMs, timeoutMs: leadsWithinMs }, async () => {
    const status = await statusFrom(api).catch(() => null);
    return status?.quorum === true && status.phase === 'running' && status.epoch > before.epoch && status;
  });
  if (leading === null)
    throw new Error(`no leader was elected within ${leadsWithinMs / 1_000} s; see the log of ${before.name}, and run this command again`);
  const { name } = leading.members.find(({ leader }) => leader) ?? before;
  print(styleText('green', `${name} leads in term ${leading.term}; the others follow.`));
  return leading.epoch;
}

/** A peer leads. If an earlier run has recovered the cluster, its volumes may still wait. */
async function resume(survivors: readonly Survivor[], flags: RecoverFlags): Promise<void> {
  const leader = longestLog(survivors.filter(leads));
  const { name, epoch, members, workers = [] } = leader.status;
  const outsider = survivors.find((each) => leads(each) && each.status.epoch < epoch)?.status.name;
  if (outsider !== undefined)
    throw new Error(`${outsider} still runs as a second cluster, although ${name} was recovered without it; switch it off, or let it reach ${name}`);
  const facts = epoch === 0 ? null : await factsFrom(leader);
  const nodes = [...members, ...workers].map((node) => node.name);
  const outlook = outlookOf(facts ?? { volumes: [] }, leader.status, nodes);
  if (outlook.acceptable.length + outlook.doubtful.length === 0) throw new Error(nothingToRecover(name, survivors));
  print(`The cluster has been recovered, and ${name} leads. Volumes may lack writes that only the lost machines had.`);
  for (const line of [ageLine(facts), backupLine(leader.status), ...volumeLines(outlook), '']) print(line);
  const accepts = await acceptsCopies(outlook, flags);
  await startVolumes(leader, outlook, epoch, accepts);
  if (accepts || flags.acceptCopies === true) refuseWaiting(outlook);
}

/** The owner has asked for the volumes to start, so one that still waits is a failure. */
function refuseWaiting({ doubtful }: VolumeOutlook): void {
  if (doubtful.length === 0) return;
  const names = doubtful.map(({ volume }) => nameOf(volume)).join(', ');
  throw new Error(`the cluster is recovered, but ${names} could not start; salvage a copy as shown above, or restore a backup`);
}

function nothingToRecover(leader: string, survivors: readonly Survivor[]): string {
  const refusal = `${leader} is the leader: there is nothing to recover`;
  const cutOff = namesOf(survivors.filter(({ status }) => status.leader === null));
  if (cutOff.length === 0) return refusal;
  return `${refusal}. It answers here, but ${cutOff.join(', ')} can't reach it. Mend the network between them, or switch ${leader} off`;
}

async function startVolumes(leader: Survivor, outlook: VolumeOutlook, epoch: number, accepts: boolean): Promise<void> {
  if (outlook.acceptable.length === 0) return;
  if (!accepts) return print('No copy was accepted. To start those volumes, run `shoal recover --accept-copies`.');
  const api = await openApi(() => [leader.endpoint]);
  if (api === null) throw new Error(`${leader.status.name} no longer answers; run this command again once it does`);
  const site = { api, timing, clock: computer(), print };
  await acceptCopies(site, outlook.acceptable, epoch);
  print('The accepted volumes have started. Each has one copy until more are rebuilt.');
  await awaitSites(site, outlook);
}
