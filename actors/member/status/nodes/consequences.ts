// Marks the problems that follow from a lost node. It does nothing while no node is lost.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { isNodeLoss } from '../../../../cluster/protocol/incidents.ts';
import { subjectOf, workloadOf } from '../../../../cluster/state/applications/applications.ts';
import { pinnedNodeOf } from '../../../../cluster/state/mobility.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { volumeText } from '../../../../cluster/state/volumes/last-copies.ts';
import { volumeSummaries } from '../../../../cluster/state/volumes/volume-summaries.ts';
import type { PeerStatus, Problem } from '../../../peer/status.ts';

/** By a problem's subject, the name of the node. */
type Causes = ReadonlyMap<string, string>;

export function withCauses(status: PeerStatus, state: State): PeerStatus {
  const lost = new Set(status.problems.filter(isNodeLoss).map(({ subject }) => subject.slice('node/'.length)));
  if (lost.size === 0) return status;
  const volumes = affectedVolumes(state, lost);
  const unusable = status.problems.filter(({ reason }) => reason === 'VolumeBlocked' || reason === 'VolumeUnavailable');
  const claims = new Map([...volumes].filter(([subject]) => unusable.some((each) => each.subject === subject)));
  const byNamespace = new Map<string, Causes>();
  function workloadsIn(namespace: string): Causes {
    const causes = byNamespace.get(namespace) ?? strandedWorkloads(state, namespace, lost, claims);
    byNamespace.set(namespace, causes);
    return causes;
  }

  function nodeBehind({ reason, subject, namespace = '' }: Problem): string | undefined {
    const [kind, ...parts] = subject.split('/');
    switch (reason) {
      case 'BrokenPath':
      case 'IngressDown':
      case 'Ipv6Unavailable':
      case 'ImageShortOfCopies':
        // Their subjects name nodes, except that of an image which is short of copies for another reason.
        return kind === 'image' ? undefined : parts.find((name) => lost.has(name));
      case 'VolumeDegraded':
      case 'VolumeBlocked':
      case 'VolumeUnavailable':
        return volumes.get(subject);
      case 'NoReadyPod':
      case 'TooFewReadyPods':
      case 'CronJobFailing':
        return workloadsIn(namespace).get(subject);
      // A site's page may fail while any service of its project is down.
      case 'DomainNotServed': {
        const isAboutPage = status.domains?.some(({ host, stateWithoutPage }) => host === parts[0] && stateWithoutPage);
        const outage = status.problems.find((each) => each.reason === 'NoReadyPod' && each.namespace === namespace);
        return isAboutPage === true && outage !== undefined ? nodeBehind(outage) : undefined;
      }
      default:
        return undefined;
    }
  }
  const problems = status.problems.map((problem) => {
    const node = nodeBehind(problem);
    return node === undefined ? problem : { ...problem, causedBy: `node/${node}` };
  });
  return { ...status, problems };
}

/** The volumes of which every ailing copy is on one of these nodes, and merely away or catching up. */
export function affectedVolumes(state: State, nodes: ReadonlySet<string>): Causes {
  const causes = new Map<string, string>();
  for (const volume of volumeSummaries(state)) {
    const ailing = volume.copies.filter((copy) => copy.state !== 'InSync');
    const isExplained = ailing.every((copy) => nodes.has(copy.node) && !['Missing', 'Suspect'].includes(copy.state));
    if (ailing[0] !== undefined && isExplained) causes.set(volumeText(volume).replace(' ', '/'), ailing[0].node);
  }
  return causes;
}

/** Those with a pod that is on a lost node or tied to it, or that is down and needs one of these claims. */
function strandedWorkloads(state: State, namespace: string, lost: ReadonlySet<string>, claims: Causes): Causes {
  const causes = new Map<string, string>();
  for (const pod of list<Pod>(state, resources.pods, namespace)) {
    if (isEnded(pod)) continue;
    const nodeName = pinnedNodeOf(pod.spec) ?? '';
    const ofClaims = isReady(pod)
      ? []
      : claimNamesOf(pod).flatMap((name) => claims.get(`claim/${namespace}/${name}`) ?? []);
    const node = lost.has(nodeName) ? nodeName : ofClaims[0];
    if (node === undefined) continue;
    const schedule = scheduleOf(pod);
    const workload = schedule === undefined ? workloadOf(state, pod) : { kind: 'CronJob', namespace, name: schedule };
    causes.set(subjectOf(workload), node);
  }
  return causes;
}
