// Says whether the applications and their data survive the failure of any one node, and names the exceptions.

import { isReady } from '../../../cluster/objects/conditions.ts';
import { needsAnnotation } from '../../../cluster/objects/kinds/needs.ts';
import { singleCopyAnnotation } from '../../../cluster/objects/kinds/local-data.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Dependency, Survival } from '../../../cluster/protocol/dependencies.ts';
import { usesFloatingIps } from '../../../cluster/state/network/floating-ips.ts';
import { servedIngresses } from '../../../cluster/state/ingress/ingress.ts';
import type { State } from '../../../cluster/state/state.ts';
import { activeZone } from '../../../cluster/state/ingress/zone.ts';
import type { PeerStatus, Problem } from '../../peer/status.ts';
import { dependenciesOf } from '../dependencies/dependencies.ts';
import type { ClusterFacts } from '../dependencies/dependencies.ts';
import { allWorkloads, failureOnlyDependencies, roomLeft } from '../dependencies/pods.ts';
import { canReschedule, reschedulingLimits } from '../dependencies/rescheduling.ts';
import { nodeOf } from './nodes/member-nodes.ts';
import { claimText, isFinished } from '../../../cluster/objects/records/backups/volume-task.ts';
import { allTasks } from '../../../cluster/state/backups/volume-tasks.ts';
import { heldAfter } from './nodes/maintenance.ts';
import { possibleRepairs } from './applications/repairs.ts';
import type { ShortageHold } from './memory/shortage-hold.ts';
import { zoneSurvival } from './zone-survival.ts';
import { hasWitnessedPair, witnessesIn } from '../../../cluster/state/nodes/servers.ts';
import { twoCopiesText, witnessTrustText } from '../../../cluster/objects/records/nodes/witness.ts';
import { allVolumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { startFailures } from '../../../cluster/objects/kinds/pod-state.ts';
import { subjectOf, workloadOf } from '../../../cluster/state/applications/applications.ts';
import { helperPodOf } from '../../leader/controllers/volume-task/helper-pod.ts';

const exceptionsMax = 20;

const { podsMax, nodesMax } = reschedulingLimits;
const roomNotChecked = `whether every application would start elsewhere, because there are more than ${nodesMax} nodes or ${podsMax} pods. \`shoal rehearse\` checks that.`;
const dnsNotChecked =
  'whether your domains lead visitors to a node that is up. Shoal sees to that only with a virtual IP or `shoal ingress enable --dns`.';
const quorumNotChecked = `whether programs such as etcd or Kafka keep their own quorum. Annotate each with \`${needsAnnotation}\`; \`shoal rehearse\` names them.`;
const shortNotChecked = 'whether an application that has fewer ready pods than it needs would outlast a failure.';

export function withSurvival(
  status: PeerStatus,
  state: State,
  nowWallMs: number,
  policy?: SchedulingPolicy,
  hold?: ShortageHold,
): PeerStatus {
  const found = exceptionsOf({ state, members: status.members, policy });
  const exceptions = hold?.(found, state, nowWallMs) ?? found;
  const doubts = doubtsOf(state);
  const hasOwnDns = servedIngresses(state).length > 0 && !usesFloatingIps(state) && activeZone(state) === null;
  const room = roomLeft(state);
  const caveats = caveatsOf(state);
  const survival: Survival = {
    verdict: status.survives === 0 || exceptions.length > 0 ? 'no' : doubts.length === 0 ? 'yes' : 'unknown',
    exceptions: exceptions.slice(0, exceptionsMax),
    ...(room !== null && { room }),
    ...(caveats.length > 0 && { caveats }),
    omitted: Math.max(0, exceptions.length - exceptionsMax),
    notChecked: [...doubts, ...(hasOwnDns ? [dnsNotChecked] : [])],
  };
  const moves = new Map(
    allTasks(state)
      .filter((task) => task.action === 'move' && !isFinished(task))
      .map(({ claim, metadata }) => [`claim/${claimText(claim)}`, metadata.creationTimestamp]),
  );
  const alarms = exceptions
    .filter((each) => raisesAlarm(each, status, state))
    .map((each) => ({ ...problemOf(each), ...heldAfter(moves.get(each.subject), nowWallMs) }));
  const zones = zoneSurvival({ state, members: status.members, policy }, survival.verdict);
  const repairs = possibleRepairs(state, policy);
  return {
    ...status,
    survival: { ...survival, ...(zones && { zones }) },
    ...(repairs.length > 0 && { repairs }),
    problems: [...status.problems, ...new Map(alarms.map((each) => [each.subject, each])).values()],
  };
}

/** The price of a witness. */
function caveatsOf(state: State): string[] {
  const caveats = witnessesIn(state).map(({ metadata }) => witnessTrustText(metadata.name));
  if (hasWitnessedPair(state) && allVolumeHealth(state).some(({ requiredCopies }) => requiredCopies === 1))
    caveats.unshift(twoCopiesText);
  return caveats;
}

/** Everything that wouldn't survive one node's failure. Risks that the owner accepted on purpose come last. */
function exceptionsOf(facts: ClusterFacts): Dependency[] {
  const helpers = helperSubjects(facts.state);
  const losses = dependenciesOf(facts).filter(
    ({ kind, subject, hasReplicas }) =>
      kind !== 'vote' && kind !== 'grant' && hasReplicas !== true && !helpers.includes(subject),
  );
  const keyOf = ({ subject, node }: Dependency): string => `${subject} ${node}`;
  const named = new Set(losses.map(keyOf));
  for (const each of failureOnlyDependencies(facts.state, facts.policy)) {
    if (!named.has(keyOf(each))) losses.push(each);
    named.add(keyOf(each));
  }
  const unstartable = unstartableSubjects(facts.state);
  return losses
    .filter(({ kind, subject }) => !((kind === 'pod' || kind === 'image') && unstartable.has(subject)))
    .sort((a, b) => Number(a.isChosen) - Number(b.isChosen));
}

/** No failure can take out a workload whose pods have never run, and can't. That is a problem of its own. */
const unstartableSubjects = (state: State): Set<string> =>
  new Set(allWorkloads(state).flatMap(({ workload, pods }) => (pods.every(isUnstartable) ? subjectOf(workload) : [])));

function isUnstartable({ status }: Pod): boolean {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const hasFailedToStart = containers.some(({ state }) => startFailures.includes(state?.waiting?.reason ?? ''));
  return status?.phase === 'Pending' && hasFailedToStart;
}

/** The pods that keep a volume mounted for a restore or a move are no applications. */
const helperSubjects = (state: State): string[] =>
  allTasks(state)
    .flatMap((task) => helperPodOf(state, task) ?? [])
    .map((pod) => subjectOf(workloadOf(state, pod)));

/**
 * Lists what the survival check couldn't verify. Any entry keeps the status from saying "survives", even if no loss is
 * known.
 */
function doubtsOf(state: State): string[] {
  const workloads = allWorkloads(state);
  const doubts: string[] = [];
  if (!canReschedule(state)) doubts.push(roomNotChecked);
  if (workloads.some(({ needs }) => needs.source === 'image')) doubts.push(quorumNotChecked);
  if (
    workloads.some(({ needs, pods }) => needs.source === 'annotation' && pods.filter(isReady).length < needs.replicas)
  )
    doubts.push(shortNotChecked);
  return doubts;
}

/** Too few members, a lost voter, failing DNS, and volumes and images that are short of copies are problems of their own. */
function raisesAlarm(
  { kind, node, subject, isChosen }: Dependency,
  { members, survives }: PeerStatus,
  state: State,
): boolean {
  if (isChosen || subject.startsWith('zone/') || members.length < 3 || nodeOf(state, node) === null) return false;
  // With two copies out of two it is healthy, so nothing else says that it stops with either server.
  if (kind === 'min-copies') return hasWitnessedPair(state);
  return kind === 'local-data' || (survives > 0 && (kind === 'pod' || kind === 'address'));
}

function problemOf({ kind, subject, namespace, message, fix }: Dependency): Problem {
  const accept =
    kind === 'local-data'
      ? ` To keep it local, run \`kubectl annotate -n ${namespace} pvc ${subject.split('/').at(-1)} ${singleCopyAnnotation}=true\`.`
      : '';
  return {
    reason: 'SinglePointOfFailure',
    subject,
    ...(namespace !== undefined && { namespace }),
    message: `${message} ${fix}${accept}`,
  };
}
