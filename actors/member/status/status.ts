// What a peer says of itself and of the cluster: `shoal status`, `/shoal/v1/status`.

import type { PeerId } from '../../../cluster/ids.ts';
import type { Beat, Liveness } from '../../../cluster/protocol/gossip.ts';
import type { LogDescription } from '../../../cluster/log/log.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import { failuresSurvived, isQuorate } from '../../../cluster/log/voters.ts';
import type { Core } from '../../core/core.ts';
import type { MemberStatus, PeerStatus, WorkerStatus, Standing } from '../../peer/status.ts';
import { backupProblems, backupStatuses } from './backups/backup-status.ts';
import { unsavedProblems } from './backups/unsaved-problems.ts';
import { certificateProblems, certificateStatuses } from './ingress/certificate-problems.ts';
import { problemsOf } from './problems.ts';
import { checksIn } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { releaseOfNode } from '../../../cluster/objects/records/nodes/node-release.ts';
import { nodeOf } from './nodes/member-nodes.ts';
import { upgradeStatus } from './nodes/upgrade-status.ts';
import { failureProblems } from './nodes/failure-problems.ts';
import { frontDoorStatus } from './ingress/front-door.ts';
import { attempt } from '../../core/supervisor.ts';
import { credentialProblems } from './credential-problems.ts';
import { installedProblems } from './installed-problems.ts';
import { marginProblems } from './backups/margin-problems.ts';
import { allTasks, transfersOf } from '../../../cluster/state/backups/volume-tasks.ts';

export type { MemberStatus, PeerStatus, WorkerStatus };

export type LivenessOf = (peer: PeerId) => { readonly status: Liveness; readonly beat: Beat | null };

export function peerStatus(core: Core, log: LogDescription, phase: string, freshMs: number | null,
  livenessOf: LivenessOf, keepsUp: (peer: PeerId) => boolean = () => true): PeerStatus {
  const members = log.members.map((member): MemberStatus => {
    const { status, beat } = livenessOf(member.id);
    const release = attempt(core, { name: 'status', key: 'upgrade' }, () => releaseOfNode(nodeOf(core.state, member.name)));
    return {
      id: member.id, name: member.name, voter: member.voter, leader: member.id === log.leader,
      ...member.witness && { witness: true },
      liveness: member.id === core.self ? 'alive' : status,
      keepsUp: status === 'alive' && keepsUp(member.id)
        && !checksIn(beat?.reason ?? '').some((check) => check === 'disk' || check === 'log'),
      applied: member.id === core.self ? core.state.revision : beat?.applied ?? null,
      addresses: beat?.addresses ?? member.addresses,
      version: release?.version, maxLevel: release?.maxLevel,
    };
  });
  const healthy = new Set(members.filter((member) => member.keepsUp).map(({ id }) => id));
  const nowWallMs = core.ports.clock.wallMs();
  const backups = attempt(core, { name: 'status', key: 'backups' }, () => backupStatuses(core.state, nowWallMs)) ?? [];
  const certificates =
    attempt(core, { name: 'status', key: 'certificates' }, () => certificateStatuses(core.state, nowWallMs)) ?? [];
  const transfers = attempt(core, { name: 'status', key: 'transfers' }, () => transfersOf(allTasks(core.state))) ?? [];
  const door = frontDoorStatus(core.state, certificates, nowWallMs, core.failures);
  return {
    id: core.self, name: core.config.name, phase, role: log.role, term: log.term, leader: log.leader,
    applied: core.state.revision, commit: log.commit, lastIndex: log.lastIndex,
    lastTerm: log.lastTerm, epoch: epochOf(log.term),
    leaderlessMs: log.leader !== null ? 0 : freshMs === null ? null : core.now() - freshMs,
    quorum: hasQuorum(core, log, livenessOf),
    survives: log.leader === null ? 0 : Math.max(0, failuresSurvived(log.members, healthy)), members,
    problems: [
      ...failureProblems(core),
      ...problemsOf(core.state, members, livenessOf, core.ports.network.duplicates?.() ?? [], core.failures),
      ...door.problems,
      ...attempt(core, { name: 'status', key: 'installed' }, () => installedProblems(core.state, nowWallMs)) ?? [],
      ...backupProblems(backups, nowWallMs),
      ...attempt(core, { name: 'status', key: 'unsaved' }, () => unsavedProblems(core.state, backups)) ?? [],
      ...attempt(core, { name: 'status', key: 'margins' }, () => marginProblems(core.state, backups)) ?? [],
      ...certificateProblems(certificates),
      ...attempt(core, { name: 'status', key: 'credentials' }, () => credentialProblems(core.state, members.length, nowWallMs)) ?? [],
    ],
    ...backups.length > 0 && { backups },
    ...transfers.length > 0 && { transfers },
    ...certificates.length > 0 && { certificates: door.certificates },
    ...door.domains.length > 0 && { domains: door.domains },
    upgrade: attempt(core, { name: 'status', key: 'upgrade' }, () => upgradeStatus(core.state, members)),
    network: core.ports.network.stats?.() ?? null,
  };
}

export function standingOf(core: Core, log: LogDescription, livenessOf: LivenessOf): Standing {
  const { role, term, leader, commit, lastIndex } = log;
  const members = log.members.map(({ id, name, voter }) =>
    ({ name, voter, liveness: id === core.self ? 'alive' : livenessOf(id).status }));
  const quorum = hasQuorum(core, log, livenessOf);
  return { role, term, leader, commit, lastIndex, applied: core.state.revision, quorum, members };
}

function hasQuorum(core: Core, log: LogDescription, livenessOf: LivenessOf): boolean {
  const live = new Set(log.members.filter(({ id }) => livenessOf(id).status !== 'dead').map(({ id }) => id));
  live.add(core.self);
  return log.leader !== null && isQuorate(log.members, live);
}

/** The names of the voters that this peer can't reach, sorted. */
export function unreachableVoters(core: Core, log: LogDescription, livenessOf: LivenessOf): string[] {
  return log.members.filter(({ id, voter }) => voter && id !== core.self && livenessOf(id).status !== 'alive')
    .map(({ name }) => name).sort();
}
