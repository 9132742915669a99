// What is wrong with the cluster and what to do about it, as `shoal status` lists it.

import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { acceptedSize, safeSize } from '../../../cluster/objects/records/nodes/accepted-size.ts';
import { get } from '../../../cluster/state/query.ts';
import { wellConnected } from '../../../cluster/log/connectivity.ts';
import { domainLabels } from '../../../cluster/log/domains.ts';
import { quorum } from '../../../cluster/log/voters.ts';
import { checksIn, fixes } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { pausedAnnotation } from '../../../cluster/objects/records/nodes/node-pause.ts';
import type { DuplicateMember } from '../../../cluster/ports.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Failures } from '../../core/failures.ts';
import { attempt } from '../../core/supervisor.ts';
import { claimProblems } from './volumes/claim-problems.ts';
import { addressProblems } from './nodes/address-problems.ts';
import { grantProblems } from './grant-problems.ts';
import { imageProblems } from './images/image-problems.ts';
import { ingressLoadProblems } from './ingress/load-problems.ts';
import { domainsOf, natSitesOf, nodeOf } from './nodes/member-nodes.ts';
import { memoryProblems } from './memory/memory-problems.ts';
import { closedNamespaceProblems } from './network/closed-problems.ts';
import { exposureProblems } from './network/exposure-problems.ts';
import { networkProblems } from './network/network-problems.ts';
import { notificationProblems } from './notification-problems.ts';
import type { LivenessOf, MemberStatus } from './status.ts';
import { leftoverProblems } from './volumes/leftover-problems.ts';
import { qemuProblems } from './volumes/qemu-problems.ts';
import { settingProblems } from './network/setting-problems.ts';
import { subnetProblems } from './network/subnet-problems.ts';
import { rollbackProblems } from './rollback-problems.ts';
import { volumeProblems } from './volumes/volume-problems.ts';
import type { Problem } from '../../peer/status.ts';
import { choreProblems } from './nodes/chore-problems.ts';
import { refusedTemplates } from './refused-templates.ts';
import { limitProblems } from './nodes/limit-problems.ts';
import { strayDatabaseProblems } from './volumes/stray-database-problems.ts';

export type { Problem };

/** A source that throws costs only its own problems. */
export function problemsOf(
  state: State,
  members: readonly MemberStatus[],
  livenessOf: LivenessOf,
  duplicates: readonly DuplicateMember[],
  failures?: Failures,
): Problem[] {
  const sorted = members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const from = (source: string, find: () => readonly Problem[]): readonly Problem[] =>
    attempt({ failures }, { name: 'status', key: source }, find) ?? [];
  return [
    ...sorted.flatMap((member) =>
      from(`member ${member.name}`, () => [ofMember(state, member, livenessOf) ?? []].flat()),
    ),
    ...pauseProblems(state, sorted),
    ...from('addresses', () => addressProblems(state, sorted)),
    ...duplicates.map((duplicate) => ofDuplicate(duplicate, members)),
    ...from(
      'voters',
      () =>
        ofLoneServer(members) ??
        (members.length < safeSize
          ? tooFew(state, members.length)
          : (ofVoters(state, sorted) ?? ofDomains(state, sorted))),
    ),
    ...from('chores', () => choreProblems(state)),
    ...from('memory', () => memoryProblems(state, sorted)),
    ...from('network', () => networkProblems(state)),
    ...from('exposure', () => exposureProblems(state)),
    ...from('ingress load', () => ingressLoadProblems(state)),
    ...from('closed namespaces', () => closedNamespaceProblems(state)),
    ...from('settings', () => settingProblems(state)),
    ...from('subnets', () => subnetProblems(state)),
    ...from('volumes', () => volumeProblems(state)),
    ...from('rollbacks', () => rollbackProblems(state)),
    ...from('leftovers', () => leftoverProblems(state)),
    ...from('qemu', () => qemuProblems(state)),
    ...from('claims', () => claimProblems(state)),
    ...from('stray databases', () => strayDatabaseProblems(state)),
    ...from('limits', () => limitProblems(state)),
    ...from('images', () => imageProblems(state)),
    ...from('grants', () => grantProblems(state)),
    ...from('quotas', () => refusedTemplates(state)),
    ...from('runtimes', () => ofRuntimes(state, sorted)),
    ...from('notifications', () => notificationProblems(state)),
  ];
}

export function ofMember(
  state: State,
  member: Pick<MemberStatus, 'id' | 'name' | 'liveness' | 'voter' | 'keepsUp'>,
  livenessOf: LivenessOf,
  role: 'member' | 'worker' = 'member',
): Problem | null {
  const { name, liveness } = member;
  const { beat } = livenessOf(member.id);
  const subject = `node/${name}`;
  if (nodeOf(state, name) === null && (liveness === 'dead' || beat?.ready === true)) {
    const message =
      `${name} has no Node object but is still a ${role}. ` +
      `Remove it with \`shoal leave ${name}\`, or restart its peer to register it again.`;
    return { reason: 'NodeDeleted', subject, message };
  }
  const failed = checksIn(beat?.reason ?? '');
  if (liveness !== 'alive') {
    const fatal = failed.find((check) => check === 'disk' || check === 'descriptors');
    const cause = fatal === undefined ? '' : `Its last report was that ${beat?.reason}. ${fixes[fatal]} `;
    const message = `${name} is unreachable. ${cause}Start its peer, or run \`shoal leave ${name}\` if it is gone for good.`;
    return { reason: 'Unreachable', subject, message };
  }
  if (failed.length > 0) {
    // A peer with a failing disk soon loses the log too, and one without descriptors fails any check.
    const causes = failed.includes('descriptors')
      ? (['descriptors'] as const)
      : failed.filter((check) => check !== 'log' || !failed.includes('disk'));
    const message = `${name} is not ready: ${beat?.reason}. ${causes.map((check) => fixes[check]).join(' ')}`;
    return { reason: member.voter && !member.keepsUp ? 'Behind' : 'NotReady', subject, message };
  }
  if (member.voter && !member.keepsUp) {
    const message =
      `${name} is not known to be up to date, so it is not counted. ` +
      'If this lasts, check its log, disk and network.';
    return { reason: 'Behind', subject, message };
  }
  if (beat?.ready === false) return { reason: 'NotReady', subject, message: `${name} is not ready: ${beat.reason}.` };
  const pressure = nodeOf(state, name)?.status?.conditions?.find(
    ({ type = '', status }) => type.endsWith('Pressure') && status === 'True',
  );
  if (pressure === undefined) return null;
  const message = `${name} reports ${pressure.type} and may evict pods. See \`kubectl describe node ${name}\`.`;
  return { reason: 'Pressure', subject, message };
}

function ofDuplicate({ id, kept, refused }: DuplicateMember, members: readonly MemberStatus[]): Problem {
  const name = members.find((member) => member.id === id)?.name ?? id;
  const message =
    `${name} runs at ${kept}, and a copy of it at ${refused} was refused. ` +
    'On the copy, run `shoal reset` and then add it with `shoal add` or `shoal join`.';
  return { reason: 'DuplicateMember', subject: `node/${name}`, message };
}

function tooFew(state: State, count: number): Problem[] {
  if (count >= acceptedSize(get(state, objectKey(resources.namespaces, '', 'kube-system')))) return [];
  const risk =
    count === 2
      ? ' With two, only the voter is sure to hold every write. The third can be a small one, with `shoal add --witness`.'
      : '';
  const message = `Surviving a failure takes three machines.${risk} Add ${count === 2 ? 'one' : 'two'} with \`shoal add\` or \`shoal join\`, or run \`shoal accept-size\`.`;
  return [{ reason: 'TooFewMembers', subject: 'cluster', message }];
}

function ofLoneServer(members: readonly MemberStatus[]): Problem[] | null {
  if (members.length < 2 || members.filter(({ witness }) => !witness).length > 1) return null;
  const message =
    'A witness breaks the tie between two servers, and the cluster has one. Add another with `shoal add`.';
  return [{ reason: 'TooFewMembers', subject: 'cluster', message }];
}

function ofVoters(state: State, members: readonly MemberStatus[]): Problem[] | null {
  if (wellConnected(members, natSitesOf(state, members)).length >= 3) return null;
  const message =
    'Only one member votes, because members behind different NATs reach each other only through it. ' +
    'To survive its failure, add a member that all others can connect to.';
  return [{ reason: 'TooFewVoters', subject: 'cluster', message }];
}

/** Reports the widest kind of domain of which the cluster has several, if it can't lose one of them. */
function ofDomains(state: State, members: readonly MemberStatus[]): Problem[] {
  const domains = domainsOf(state, members);
  const voters = members.filter(({ voter }) => voter);
  for (const [level, label] of domainLabels.entries()) {
    const domainOf = ({ id }: MemberStatus): string => domains.get(id)?.[level] ?? '';
    const names = [...new Set(members.map(domainOf))];
    if (names.length < 2) continue;
    const outside = (name: string): number => voters.filter((voter) => domainOf(voter) !== name).length;
    const critical = names.find((name) => name !== '' && outside(name) < quorum(voters.length));
    if (critical === undefined) return [];
    const kind = label.slice(label.indexOf('/') + 1);
    const message = `Losing ${kind} ${critical} would stop writes. Spread the machines evenly over at least three ${kind}s.`;
    return [{ reason: 'QuorumInOneDomain', subject: 'cluster', message }];
  }
  return [];
}

function ofRuntimes(state: State, members: readonly MemberStatus[]): Problem[] {
  const names = members
    .filter(({ witness }) => !witness)
    .map(({ name }) => name)
    .filter((name) => nodeOf(state, name)?.status?.nodeInfo?.['containerRuntimeVersion']?.startsWith('process:'));
  if (names.length === 0) return [];
  const message =
    `Pods on ${names.join(', ')} run as host processes, without isolation. ` +
    'To run containers there, install Docker and restart with `--runtime docker`.';
  return [{ reason: 'ProcessRuntime', subject: 'cluster', message }];
}

/** Says when the leader was started with `--pause`, because the cluster then stops looking after some objects. */
function pauseProblems(state: State, members: readonly MemberStatus[]): Problem[] {
  const name = members.find(({ leader }) => leader)?.name;
  const paused = name && nodeOf(state, name)?.metadata.annotations?.[pausedAnnotation];
  if (!paused) return [];
  const what = paused
    .split(',')
    .map((each) => (each === 'all' ? 'the scheduler and all workload controllers' : each))
    .join(', ');
  const message =
    `The leader, ${name}, has paused ${what}. ` +
    'To resume, restart each paused member with `--pause none`; under systemd, run `shoal install --pause none`.';
  return [{ reason: 'Paused', subject: 'cluster', message }];
}
