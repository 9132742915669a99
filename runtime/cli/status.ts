// `shoal status`: who is in the cluster, who leads, how far each has got, and what it can still lose.

import { styleText } from 'node:util';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { messageOf } from '../../cluster/error-message.ts';
import { gpusPath } from '../../cluster/protocol/gpu-use.ts';
import type { GpuList } from '../../cluster/protocol/gpu-use.ts';
import { incidentsOf } from '../../cluster/protocol/incidents.ts';
import { sitesHeadline } from '../../cluster/protocol/sites.ts';
import { computer } from '../client/computer.ts';
import { describeBackups } from './status/backup-status.ts';
import { certificateWarnings } from './certs/certs.ts';
import { localWorker } from '../client/kubeconfig-choice.ts';
import { openClient } from '../client/requests.ts';
import type { ClientFlags } from '../client/requests.ts';
import { floatingIpColumns, floatingIpRows } from './status/floating-ips.ts';
import { gpuLines } from './status/gpus.ts';
import { domainColumns, domainRows } from './ingress/domains.ts';
import { outdatedContexts } from './saved-contexts.ts';
import { describeUpgrade } from './upgrade.ts';
import { describeWorkers, showOwnStatus, workerColumns, workerRows } from './status/worker-status.ts';
import { exceptionLines, survivalCaveat, roomLines } from './status/survival.ts';
import { placementLines } from './status/placement.ts';
import { transferText } from '../../cluster/objects/records/backups/task-progress.ts';
import { table } from '../client/table.ts';

export async function status(flags: ClientFlags & { readonly output: 'text' | 'json' }): Promise<void> {
  const worker = localWorker(flags);
  if (worker !== null) return showOwnStatus(worker, flags.output);
  const client = openClient(flags);
  const found = await client.json<PeerStatus>('GET', '/shoal/v1/status');
  // The rest of the status is worth having without them.
  const gpus = found.gpuNodes ? await client.json<GpuList>('GET', gpusPath).catch(warnOfGpus) : undefined;
  computer().console.log(flags.output === 'json' ? JSON.stringify({ ...found, gpus }, null, 2) : page(found, gpus));
  if (flags.output === 'text') {
    for (const warning of [...await certificateWarnings(flags), ...await outdatedContexts(flags, found)]) computer().console.log(styleText('yellow', warning));
  }
}

function warnOfGpus(error: unknown): undefined {
  computer().console.error(`warning: the GPUs are left out, because their use couldn't be read: ${messageOf(error)}`);
}

/** For people: members by name, columns as wide as their longest cell. */
function page(found: PeerStatus, gpus: GpuList | undefined): string {
  const members = [...found.members].sort((a, b) => a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
  const rows = members.map((member) => [
    member.name, `${member.leader ? 'leader' : member.voter ? 'voter' : 'learner'}${member.witness ? ', witness' : ''}`, member.liveness,
    member.applied === null ? '-' : String(member.applied), member.addresses.join(' '),
  ]);
  const leader = found.members.find((member) => member.leader)?.name ?? 'none';
  const { workers = [] } = found, ofWorkers = workerRows(workers);
  const certificates = (found.certificates ?? [])
    .map(({ secret, state, expiresAt, names }) => [secret, state, expiresAt ?? '-', names.join(' ')]);
  return [
    ...siteLines(found),
    table(['NAME', 'ROLE', 'LIVENESS', 'APPLIED', 'ADDRESSES'], rows), '',
    ...ofWorkers.length > 0 ? [table(workerColumns, ofWorkers), ''] : [],
    ...gpus?.cards.length ? [...gpuLines(gpus), ''] : [],
    ...found.floatingIPs?.length ? [table(floatingIpColumns, floatingIpRows(found)), ''] : [],
    ...found.domains?.length ? [table(domainColumns, domainRows(found.domains)), ''] : [],
    ...certificates.length > 0 ? [table(['CERTIFICATE', 'STATE', 'EXPIRES', 'HOSTS'], certificates), ''] : [],
    `Leader: ${leader}, term ${found.term}. This peer (${found.name}) has applied ${found.applied}.`,
    ...found.upgrade === undefined ? [] : [versions(members), describeUpgrade(found.upgrade)],
    ...workers.length > 0 ? [describeWorkers(workers)] : [],
    ...found.backups?.map(describeBackups) ?? [],
    ...found.transfers?.map(transferText) ?? [],
    verdict(found),
    ...incidentsOf(found.problems ?? []).flatMap(({ problem, consequences }) =>
      [problemLine(problem), ...consequences.map((each) => `    ${problemLine(each)}`)]),
    ...found.quorum ? placementLines(found) : [],
  ].join('\n');
}

const problemLine = ({ message, heldUntil }: PeerStatus['problems'][number]): string =>
  heldUntil === undefined ? styleText('yellow', `- ${message}`) : `- ${message} (No alarm before ${heldUntil}.)`;

function siteLines({ domains = [], quorum, name }: PeerStatus): string[] {
  const headline = sitesHeadline(domains);
  if (headline === null) return [];
  return [styleText('red', quorum ? `${headline}.` : `${headline}, as far as ${name} can tell without a quorum.`), ''];
}

function versions(members: PeerStatus['members']): string {
  const groups = [...Map.groupBy(members, ({ version }) => version ?? 'unknown')];
  const names = (group: typeof members): string =>
    groups.length === 1 ? 'every member' : group.map(({ name }) => name).join(', ');
  return `Version: ${groups.map(([version, group]) => `${version} on ${names(group)}`).join('; ')}.`;
}

function verdict(found: PeerStatus): string {
  if (!found.quorum) {
    // Members that only a clock keeps away are not lost, and a recovery would split the cluster.
    if (found.problems?.some(({ reason }) => reason === 'ClockMismatch')) return styleText('red', 'No quorum: writes are refused.');
    return styleText('red', 'No quorum: writes are refused until enough voters are back.\n')
      + 'If their addresses have changed, run `shoal add` with all machines, or restart each peer with `--peer HOST:PORT`. '
      + 'If they are lost for good, run `shoal recover`.';
  }
  const { survives, survival } = found;
  if (found.members.length === 1) return styleText('yellow', 'The cluster has one member, so it is down whenever that machine is.');
  if (survives === 0) return styleText('yellow', 'The loss of one more voter would stop writes.');
  const caveat = survivalCaveat(survival), more = survives > 1 ? ` Its quorum lasts through ${survives}.` : '';
  const text = caveat === null ? styleText('green', `The cluster survives 1 more failure at once.${more}`) : styleText('yellow', caveat);
  return [text, ...exceptionLines(survival, found.problems), ...roomLines(survival)].join('\n');
}
