// Plans the removal of nodes: what depends on them is moved or named, their pods move, and then they leave.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { volumeText } from '../../../cluster/state/last-copies.ts';
import type { VolumeSummary } from '../../../cluster/state/volume-listing.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { budgetWarnings, drain, predatesDrain } from './drain.ts';
import {
  claimsAmong,
  clause,
  dependenciesOn,
  insist,
  isOnlyCopy,
  nodeNamed,
  nodesOf,
  statusOf,
  takesPods,
  volumesOf,
} from './site.ts';
import type { Site } from './site.ts';
import type { Step } from './steps.ts';
import { lowerMinimums, moveClaims } from './volumes.ts';
import { markNode } from './maintenance.ts';

export interface RetireOptions {
  readonly force?: boolean | undefined;
  readonly moveClaims?: boolean | undefined;
  readonly lowerMinCopies?: boolean | undefined;
  move(claim: string): Promise<void>;
  /** Takes the node out of the cluster, once its copies have been handed over. */
  remove(node: string): Promise<void>;
  /** Whether to remove a node although some of its pods could not be moved. */
  mayStopPods(node: string): Promise<boolean>;
}

export interface Retirement {
  readonly steps: readonly Step[];
  /** Whether the plan has warned that this workload or domain may stop working. */
  mayStop(subject: string): boolean;
}

export async function planRetirement(
  site: Site,
  names: readonly string[],
  options: RetireOptions,
): Promise<Retirement> {
  const nodes = await nodesOf(site);
  const { members, workers = [] } = await statusOf(site);
  if (members.every(({ name }) => names.includes(name)))
    throw new Error(
      'nothing was changed: the last member cannot leave; to end the cluster, run `shoal uninstall` there',
    );
  const isUp = (name: string): boolean =>
    [...members, ...workers].some((peer) => peer.name === name && peer.liveness === 'alive') &&
    nodes.some((node) => node.metadata.name === name && isReadyNode(node));
  const remaining = nodes.filter((node) => isReadyNode(node) && !names.includes(node.metadata.name));
  const answers = await Promise.all(names.map((name) => dependenciesOn(site, name)));
  const isForced = options.force === true;
  const { volumes } = await volumesOf(site);
  const dependencies = [
    ...(answers.includes(null) ? await localDataOn(site, names) : answers.flatMap((items) => items ?? [])),
    ...(isForced ? volumes.flatMap((volume) => lastCopiesAmong(names, volume)) : []),
  ];

  const movable = dependencies.filter(
    ({ kind, node, volume }) =>
      kind === 'local-data' &&
      isUp(node) &&
      (!isForced || options.moveClaims === true) &&
      volumes.some(({ name, claim }) => name === volume?.name && claim !== null),
  );
  const isHandedOver = ({ kind, node }: Dependency): boolean => kind === 'last-copy' && isUp(node) && !isForced;
  const lost = dependencies.filter((each) => isOnlyCopy(each) && !movable.includes(each) && !isHandedOver(each));
  if (lost.length > 0 && !isForced)
    throw new Error(
      `nothing was changed. ${lost.map(({ node, message, fix }) => (isUp(node) ? `${message} ${fix}`.trim() : message)).join(' ')} To give that data up, pass --force.`,
    );

  const claims = claimsAmong(movable);
  const need = `the only copy of ${claims.join(', ')} would leave the cluster, which takes --force`;
  const drains = (name: string): boolean =>
    isUp(name) && !isForced && !members.some(predatesDrain) && remaining.some(takesPods);
  const warnings = dependencies.filter((each) => ['pod', 'address', 'image', 'grant'].includes(each.kind));
  const budgets = await Promise.all(
    names.map(async (node) => (drains(node) ? budgetWarnings(site, { node, staying: [] }) : [])),
  );
  const removals = names.map((name, index): Step => ({
    lines: [
      ...(drains(name) ? [`move the pods and the volumes' copies of ${name} to other nodes`] : []),
      `remove ${name} permanently${drains(name) ? '' : ', along with its pods'}`,
      ...lost.filter(({ node }) => node === name).map(({ message }) => `give up data: ${message}`),
      ...(budgets[index] ?? []),
      ...warnings.filter(({ node }) => node === name).map(({ message, fix }) => `warning: ${message} ${fix}`),
    ],
    async run() {
      if (drains(name)) return drainAndRemove(site, name, names, warnings, options);
      if (isForced) await insist(site, () => unplannedLoss(site, name, lost));
      return options.remove(name);
    },
  }));
  return {
    steps: [
      ...moveClaims(claims, options.move, options.moveClaims, need),
      ...(await shrinkVolumes(site, remaining, claims, options.lowerMinCopies, !isForced && names.some(isUp))),
      ...removals,
    ],
    mayStop: (subject) =>
      isForced ||
      names.some((name) => isUp(name) && !drains(name)) ||
      warnings.some(
        (each) => each.subject === subject || (subject.startsWith('domain/') && ['pod', 'address'].includes(each.kind)),
      ),
  };
}

/** The cluster answers for one node at a time, so it doesn't name a volume whose good copies all leave together. */
function lastCopiesAmong(leaving: readonly string[], volume: VolumeSummary): Dependency[] {
  const nodes = volume.copies.filter(({ state }) => state === 'InSync').map(({ node }) => node);
  const [node, other] = nodes;
  if (node === undefined || other === undefined || !nodes.every((each) => leaving.includes(each))) return [];
  const subject = volumeText(volume).replace(' ', '/');
  const message = `The ${volumeText(volume)} has good copies only on ${nodes.join(', ')}.`;
  return [{ node, kind: 'last-copy', subject, message, fix: '', isChosen: false }];
}

/** The cluster lets a forced node take anything along, such as a claim that was moved to it after the plan. */
async function unplannedLoss(site: Site, node: string, planned: readonly Dependency[]): Promise<string | null> {
  const loss = (await dependenciesOn(site, node))?.find(
    (each) => isOnlyCopy(each) && !planned.some(({ subject }) => subject === each.subject),
  );
  return loss === undefined ? null : `more would be lost than planned: ${loss.message}`;
}

/** Resolves once the removal has committed, and the node's name is free. */
export const awaitRemoval = (site: Site, node: string): Promise<void> =>
  insist(site, async () => {
    const { members, workers = [] } = await statusOf(site);
    const isListed = [...members, ...workers].some(({ name }) => name === node);
    return isListed || (await site.api.get(nodeNamed(node))) !== null ? `${node} is still in the cluster` : null;
  });

/** For a cluster that is too old to say what depends on a node. Such a cluster protects only its replicated volumes. */
export async function localDataOn(site: Site, nodes: readonly string[]): Promise<Dependency[]> {
  return (await volumesOf(site)).volumes.flatMap(({ type, name, claim, copies, temporary }): Dependency[] => {
    const node = copies[0]?.node ?? '';
    if (type !== 'local' || temporary || !nodes.includes(node)) return [];
    const message = `The only copy of claim ${claim} is on ${node}.`;
    const volume = { name, copiesElsewhere: 0 };
    return [{ node, kind: 'local-data', subject: `claim/${claim}`, volume, message, fix: '', isChosen: false }];
  });
}

async function shrinkVolumes(
  site: Site,
  remaining: readonly Node[],
  moving: readonly string[],
  isGiven: boolean | undefined,
  isNeeded: boolean,
): Promise<Step[]> {
  const { volumes, nodes: reports = [] } = await volumesOf(site);
  const unable = new Set(reports.filter(({ problem }) => problem !== null).map(({ name }) => name));
  const copies = Math.max(1, remaining.filter(({ metadata }) => !unable.has(metadata.name)).length);
  const claims = [
    ...volumes.filter(({ requiredCopies }) => requiredCopies > copies).map(({ claim, name }) => claim ?? name),
    ...(replicatedLimits.minCopiesDefault > copies ? moving : []),
  ].join(', ');
  if (claims === '') return [];
  const action = `let ${claims} take writes with ${copies === 1 ? 'one copy' : `${copies} copies`}`;
  const need = isNeeded ? 'the remaining ready nodes would hold too few copies for writes' : undefined;
  return [
    {
      lines: [`${action}, until \`shoal add\` brings more machines`],
      consent: { flag: '--lower-min-copies', isGiven, action, need },
      run: () => lowerMinimums(site, copies),
    },
  ];
}

/**
 * All the nodes that are `leaving` are cordoned, so that no pod or copy moves twice. Only then does the cluster name the
 * pods that fit on no remaining node. Those that the user gives up are added to `warned`.
 */
async function drainAndRemove(
  site: Site,
  node: string,
  leaving: readonly string[],
  warned: Dependency[],
  options: RetireOptions,
): Promise<void> {
  // An abandoned reboot would keep the node from handing its copies over.
  await markNode(site, node, { heldFromMs: null });
  const open = (await nodesOf(site)).filter((each) => leaving.includes(each.metadata.name) && takesPods(each));
  async function cordon(unschedulable: true | null): Promise<void> {
    for (const each of open) await site.api.patch(each, { spec: { unschedulable } }).catch(nullIfMissing);
  }
  async function askToStop(why: string): Promise<void> {
    site.print(why);
    if (!(await options.mayStopPods(node))) throw new Error(`${node} was not removed`);
  }
  await cordon(true);
  try {
    const staying = (await dependenciesOn(site, node))?.filter(({ kind }) => kind === 'pod') ?? [];
    const unplanned = staying.filter(({ subject }) => !warned.some((each) => each.subject === subject));
    if (unplanned.length > 0) await askToStop(unplanned.map(({ message, fix }) => `${message} ${fix}`).join('\n'));
    warned.push(...unplanned);
    await drain(site, { node, staying }).catch((cause: Error) =>
      askToStop(`Not every pod has left ${node}: ${clause(cause.message)}.`),
    );
    await options.remove(node);
  } catch (error) {
    await cordon(null).catch(() => undefined);
    throw error;
  }
}
