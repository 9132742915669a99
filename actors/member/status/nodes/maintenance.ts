// Marks the problems that a node's planned maintenance explains. They stay in the status, but raise no alarm.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import {
  isInMaintenance,
  maintenanceAnnotation,
  maintenanceMsMax,
} from '../../../../cluster/objects/records/applications/outages.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { subjectOf, workloadOf } from '../../../../cluster/state/applications/applications.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { PeerStatus, Problem } from '../../../peer/status.ts';
import { isAhead, parseTime, rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { affectedVolumes } from './consequences.ts';

export function withHolds(status: PeerStatus, state: State, nowWallMs: number): PeerStatus {
  const nodes = list<Node>(state, resources.nodes);
  const planned = nodes.filter((node) => isInMaintenance(node, nowWallMs)).map(({ metadata }) => metadata);
  if (planned.length === 0) return status;
  const [heldUntil = ''] = planned.flatMap(({ annotations }) => annotations?.[maintenanceAnnotation] ?? []).sort();
  const names = new Set(planned.map(({ name }) => name));
  const volumes = affectedVolumes(state, names);
  const applications = affectedApplications(state, names);

  function isExplained({ reason, subject, namespace }: Problem): boolean {
    const [kind, ...parts] = subject.split('/');
    switch (reason) {
      case 'Unreachable':
      case 'NotReady':
      case 'Behind':
      case 'BrokenPath':
      case 'IngressDown':
      case 'Ipv6Unavailable':
      case 'ImageShortOfCopies':
        return kind === 'cluster' ? names.size === nodes.length : parts.some((name) => names.has(name));
      case 'VolumeDegraded':
      case 'VolumeBlocked':
      case 'VolumeUnavailable':
        return volumes.has(subject);
      case 'NoReadyPod':
      case 'TooFewReadyPods':
        return applications.has(subject);
      // A page that is watched by default may fail while any service of its project is away.
      case 'DomainNotServed':
        return (
          status.domains?.some(({ host, stateWithoutPage }) => host === parts[0] && stateWithoutPage !== undefined) ===
            true && [...applications].some((each) => each.split('/')[1] === namespace)
        );
      // The others have less room to spare meanwhile.
      case 'SinglePointOfFailure':
        return kind !== 'claim';
      default:
        return false;
    }
  }
  return { ...status, problems: status.problems.map((each) => (isExplained(each) ? { ...each, heldUntil } : each)) };
}

/** Holds a problem while the work that will end it, begun at that time, may still be under way. */
export function heldAfter(
  begunAt: string | undefined,
  nowWallMs: number,
  forMs: number = maintenanceMsMax,
): Pick<Problem, 'heldUntil'> {
  const begunMs = parseTime(begunAt) ?? -Infinity;
  const untilMs = begunMs + forMs;
  return nowWallMs < untilMs && !isAhead(begunMs, nowWallMs) ? { heldUntil: rfc3339(untilMs) } : {};
}

/** Those with a pod that is down on one of these nodes, or has no node to go to. */
function affectedApplications(state: State, nodes: ReadonlySet<string>): ReadonlySet<string> {
  const waiting = list<Pod>(state, resources.pods).filter(
    (pod) => (!pod.spec.nodeName || nodes.has(pod.spec.nodeName)) && isActive(pod) && !isReady(pod),
  );
  return new Set(waiting.map((pod) => subjectOf(workloadOf(state, pod))));
}
