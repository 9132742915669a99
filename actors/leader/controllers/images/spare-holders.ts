// Chooses the nodes that keep a workload's spare images: those with its volumes' copies, and otherwise a few that
// could take a pod over.

import { spareLimits } from '../../../../cluster/limits/spare-images.ts';
import { domainLabels } from '../../../../cluster/log/domains.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { compareRanks, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { matchesNodeSelector } from '../../../../cluster/objects/kinds/node-affinity.ts';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import type { SpareHolder } from '../../../../cluster/objects/records/images/spare-images.ts';
import { isWorkerNode } from '../../../../cluster/objects/records/nodes/workers.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { hash32, hashText } from '../../../../cluster/random.ts';
import { persistentVolumesOf } from '../../../../cluster/state/mobility.ts';
import { podsOnNode } from '../../../../cluster/state/query.ts';
import { recordOf } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { shortageFor, whyNeverRuns } from '../../../agents/pod/node-fit.ts';
import { neighboursOf } from './neighbours.ts';
import { architectureOf, candidatesFor, isHollowPod, isLargeCluster, lendersFor } from './spare-candidates.ts';
import { memoize } from '../../../../cluster/memoize.ts';

export interface Workload {
  /** Those that run. */
  readonly pods: readonly [Pod, ...Pod[]];
  readonly needsPullSecret: boolean;
}

/** A node that stays a holder keeps its report. */
export function chooseHolders(
  state: State,
  { pods, needsPullSecret }: Workload,
  before: readonly SpareHolder[],
  nowWallMs: number,
): SpareHolder[] {
  const [pod] = pods;
  const reports = new Map(before.map((holder) => [holder.node, holder]));
  const running = new Set(pods.map(({ spec }) => spec.nodeName ?? ''));
  const copies = new Set(pods.flatMap((each) => copyNodesOf(state, each)));
  const repository = hashText(parseImageName(pod.spec.containers[0]?.image ?? '')?.repository ?? '');
  const neighbours = neighboursOf(state, pod);
  const mayTryOthers = before.filter(({ failure }) => failure !== undefined).length < spareLimits.failuresMax;
  const hasFailed = (node: Node): boolean => reports.get(nameOf(node))?.failure !== undefined;
  const isUntried = (node: Node): boolean => !hasFailed(node) && (mayTryOthers || reports.has(nameOf(node)));
  const couldTakeOver = memoize(
    (node: Node) =>
      !running.has(nameOf(node)) && isReadyNode(node) && canTake(state, pod, node) && neighbours.allow(node),
  );
  const fits = memoize((node: Node) => hasRoom(state, pod, node));

  const nodes = candidatesFor(state, pod, {
    involved: [...reports.keys(), ...copies, ...running],
    neighbours,
    repository,
    nowWallMs,
    isOpen: mayTryOthers,
    suits: (node) => isUntried(node) && couldTakeOver(node),
    hasRoom: fits,
  });
  const used = new Set(nodes.filter((node) => running.has(nameOf(node))).flatMap(domainsOf));
  const rankOf = (node: Node): (number | string)[] => [
    domainsOf(node).filter((domain) => used.has(domain)).length,
    Number(!reports.has(nameOf(node))),
    // Rendezvous hashing: the workloads and versions of one repository share their holders, and so their layers.
    hash32(repository, hashText(nameOf(node))),
    nameOf(node),
  ];
  const ranked = (some: readonly Node[]): Node[] =>
    some
      .map((node) => ({ node, rank: rankOf(node) }))
      .sort((a, b) => compareRanks(a.rank, b.rank))
      .map(({ node }) => node);

  const others = ranked(nodes.filter(couldTakeOver));
  const chosen = new Set(others.filter((node) => copies.has(nameOf(node))));
  for (const suits of [fits, () => true]) {
    let count = [...chosen].filter((node) => !hasFailed(node) && suits(node)).length;
    for (const node of others.filter(isUntried)) {
      if (count >= spareLimits.holders || chosen.has(node) || !suits(node)) continue;
      chosen.add(node);
      count += 1;
    }
  }
  // A failed holder keeps trying, and stays on record, so that it isn't chosen again as if it were new.
  for (const node of others.filter(hasFailed)) chosen.add(node);

  // A worker has no pull secret, so it fetches from a member of its architecture. Members also lend other images while
  // the registry is down, but those of a large cluster would have to keep thousands.
  const needsLender = !isHollowPod(pod) && (needsPullSecret || !isLargeCluster(state));
  for (const worker of needsLender ? [...chosen].filter(isWorkerNode) : []) {
    const canLend = (node: Node): boolean =>
      isReadyNode(node) && !isWorkerNode(node) && architectureOf(node) === architectureOf(worker);
    const members = ranked([...nodes.filter(canLend), ...lendersFor(state, worker, repository)]);
    const lender = members.find((node) => chosen.has(node) || running.has(nameOf(node))) ?? members[0];
    if (lender !== undefined) chosen.add(lender);
  }
  return [...chosen]
    .map(nameOf)
    .sort()
    .map((node) => reports.get(node) ?? { node, isReady: false });
}

const nameOf = ({ metadata }: Node): string => metadata.name;
const domainsOf = ({ metadata }: Node): string[] => domainLabels.map((label) => `${label}=${metadata.labels?.[label]}`);

const copyNodesOf = (state: State, pod: Pod): string[] =>
  persistentVolumesOf(state, pod)
    .flatMap((volume) => (volume && recordOf(state, volume.metadata.name)?.copies) ?? [])
    .map(({ node }) => node);

export const canTake = (state: State, pod: Pod, node: Node): boolean =>
  node.spec?.unschedulable !== true &&
  whyNeverRuns(pod, node) === null &&
  persistentVolumesOf(state, pod).every((volume) => {
    const required = volume?.spec.nodeAffinity?.required;
    return required === undefined || matchesNodeSelector(required, node);
  });

const hasRoom = (state: State, pod: Pod, node: Node): boolean =>
  shortageFor([pod, ...podsOnNode(state, nameOf(node)).filter((each) => !isEnded(each))], node) === null;
