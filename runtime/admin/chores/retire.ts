// Plans the removal of nodes: what depends on them is moved or named, their pods move, and then they leave.

import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { applicationsOf, asBefore, baselineOf, BrokenApplication, shortfallOf } from './applications.ts';
import type { Expectation, Baseline } from './applications.ts';
import { drain, drainNotes } from './drain.ts';
import { unstoredPoint } from './restore-points.ts';
import { decideRetirement } from './retirement.ts';
import type { RetirementFacts, RetirementFlags, Shrinking } from './retirement.ts';
import {
  clause,
  dependenciesOn,
  insist,
  isOnlyCopy,
  nodeNamed,
  nodesOf,
  statusOf,
  volumesOf,
  waitFor,
} from './site.ts';
import type { ChoreContext } from './site.ts';
import type { Step } from './steps.ts';
import { lowerMinimums, moveClaims, pacedMoves, lowerForTwoServers } from './volumes.ts';
import { markNode } from './maintenance.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';
import { takesPods } from '../../../cluster/state/nodes/servers.ts';
import { LockLost } from '../../client/lock.ts';

export interface RetireOptions extends RetirementFlags {
  readonly lowerMinCopies?: boolean | undefined;
  /** What served before the chore. The default is what serves now. */
  readonly before?: Baseline | undefined;
  /** The caller's credentials end with one of the nodes, so no step can follow the removals. */
  readonly losesAccess?: boolean;
  move(claim: string): Promise<void>;
  /** Takes the node out of the cluster, once its copies have been handed over. */
  remove(node: string): Promise<void>;
  /** Whether to remove a node although some of its pods could not be moved. */
  mayStopPods(node: string): Promise<boolean>;
  /** Asks whether to remove a node although an application has stopped serving. If omitted, the node is not removed. */
  mayLeaveDown?(node: string): Promise<boolean>;
}

export interface Retirement {
  readonly steps: readonly Step[];
  /** Whether the plan has warned that this workload or domain may stop working. */
  mayStop(subject: string): boolean;
}

export async function planRetirement(
  site: ChoreContext,
  names: readonly string[],
  options: RetireOptions,
): Promise<Retirement> {
  const facts = await factsOf(site, names);
  const decision = decideRetirement(facts, options);
  const { refusal, claimsToMove, lost, drained, stopsPods, shrinking } = decision;
  if (refusal !== null) throw new Error(refusal);
  // Copy the list, because each drain appends the pods that the user agrees to stop.
  const warnings = decision.warnings.filter(({ kind }) => kind !== 'grant' || options.becomesWitness !== true);
  const mayStop = (subject: string): boolean => stopsPods || warnings.some((warning) => warnsOf(warning, subject));
  const before = options.before ?? (await baselineOf(site));
  const expected: Expectation = (subject, needed) => (mayStop(subject) ? 0 : asBefore(before)(subject, needed));

  /**
   * Removes a drained node, after checking that the applications still serve. The drained pods may have displaced pods
   * on other nodes, and until this node is removed it can still run those displaced pods.
   */
  async function removeIfAllServe(node: string): Promise<void> {
    const shortfall = await waitFor(site, async () => shortfallOf(await applicationsOf(site, before), expected));
    if (shortfall !== null) {
      site.print(`An application that served before no longer does: ${shortfall}`);
      if ((await options.mayLeaveDown?.(node)) !== true)
        throw new BrokenApplication(`${unchanged(node, options)}, because ${clause(shortfall)}. See \`shoal status\`.`);
    }
    await insist(site, () => unstoredPoint(site, node));
    await options.remove(node);
  }

  async function removalOf(name: string): Promise<Step> {
    const isDrained = drained.includes(name);
    const isHere = ({ node }: Dependency): boolean => node === name;
    const end = options.becomesWitness === true ? `make ${name} a witness` : `remove ${name} permanently`;
    let actions = isDrained
      ? [`move the pods and the volumes' copies of ${name} to other nodes`, end]
      : [`${end}, along with its pods`];
    if (facts.status.members.some((member) => member.name === name && member.witness))
      actions = [`remove the witness ${name} permanently`, ...tieWarning(facts)];
    if (!isDrained && options.becomesWitness === true)
      throw new Error(
        `nothing was changed: ${name} and another server must be ready, so that its pods and data can move`,
      );
    const lines = [
      ...actions,
      ...lost.filter(isHere).map(({ message }) => `give up data: ${message}`),
      ...(isDrained ? await drainNotes(site, { node: name, staying: [] }) : []),
      ...warnings.filter(isHere).map(({ message, fix }) => `warning: ${message} ${fix}`),
    ];
    async function run(): Promise<void> {
      if (isDrained) return drainAndRemove(site, name, names, warnings, { ...options, remove: removeIfAllServe });
      if (options.force === true) await insist(site, () => unplannedLoss(site, name, lost));
      return options.remove(name);
    }
    return { lines, run };
  }

  const need = `the only copy of ${claimsToMove.join(', ')} would leave the cluster, which takes --force`;
  const removals = await Promise.all(names.map(removalOf));
  const lowering = leavesPair(facts, options) ? await lowerForTwoServers(site, options.lowerMinCopies) : [];
  return {
    steps: [
      ...moveClaims(claimsToMove, pacedMoves(site, options.move), options.moveClaims, need),
      ...shrinkVolumes(site, shrinking, options.lowerMinCopies),
      ...(options.losesAccess === true ? [...lowering, ...removals] : [...removals, ...lowering]),
    ],
    mayStop,
  };
}

const unchanged = (node: string, { becomesWitness }: RetirementFlags): string =>
  becomesWitness === true ? `${node} is still a server` : `${node} was not removed`;

function tieWarning({ status, leaving }: RetirementFacts): string[] {
  const staying = status.members.filter(({ name }) => !leaving.includes(name));
  if (staying.length !== 2 || staying.some(({ witness }) => witness)) return [];
  return ['warning: only one server then votes, and pods with a replicated volume stop whenever it is away'];
}

/** Whether two servers remain. For a change of role, its own plan offers the lower minimum. */
function leavesPair({ nodes, leaving }: RetirementFacts, { becomesWitness }: RetirementFlags): boolean {
  if (becomesWitness === true) return false;
  const staying = nodes.filter(({ metadata }) => !leaving.includes(metadata.name));
  return staying.filter((node) => !isWitnessNode(node)).length === 2;
}

/**
 * Whether the warning told the user that `subject` may stop. We don't know which pods and addresses serve a domain, so
 * any warning about a pod or an address counts for every domain.
 */
function warnsOf(warning: Dependency, subject: string): boolean {
  if (warning.subject === subject) return true;
  return /^(domain|page)\//.test(subject) && (warning.kind === 'pod' || warning.kind === 'address');
}

async function factsOf(site: ChoreContext, leaving: readonly string[]): Promise<RetirementFacts> {
  const nodes = await nodesOf(site);
  const status = await statusOf(site);
  const answers = await Promise.all(leaving.map((node) => dependenciesOn(site, node, leaving)));
  const dependencies = answers.flat();
  return { leaving, nodes, status, dependencies, storage: await volumesOf(site) };
}

/** The cluster lets a forced node take anything along, such as a claim that was moved to it after the plan. */
async function unplannedLoss(site: ChoreContext, node: string, planned: readonly Dependency[]): Promise<string | null> {
  const loss = (await dependenciesOn(site, node)).find(
    (each) => isOnlyCopy(each) && !planned.some(({ subject }) => subject === each.subject),
  );
  return loss === undefined ? null : `more would be lost than planned: ${loss.message}`;
}

/** Resolves once the removal has committed, and the node's name is free. */
export const awaitRemoval = (site: ChoreContext, node: string): Promise<void> =>
  insist(site, async () => {
    const { members, workers = [] } = await statusOf(site);
    const isListed = [...members, ...workers].some(({ name }) => name === node);
    return isListed || (await site.api.get(nodeNamed(node))) !== null ? `${node} is still in the cluster` : null;
  });

function shrinkVolumes(
  site: ChoreContext,
  { copies, claims, isRequired }: Shrinking,
  isGiven: boolean | undefined,
): Step[] {
  if (claims.length === 0) return [];
  const action = `let ${claims.join(', ')} take writes with ${copies === 1 ? 'one copy' : `${copies} copies`}`;
  const need = isRequired ? 'the remaining ready nodes would hold too few copies for writes' : undefined;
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
  site: ChoreContext,
  node: string,
  leaving: readonly string[],
  warned: Dependency[],
  options: RetireOptions,
): Promise<void> {
  // An abandoned reboot would keep the node from handing its copies over.
  await markNode(site, node, { heldFromMs: null });
  const open = (await nodesOf(site)).filter((each) => leaving.includes(each.metadata.name) && takesPods(each));
  async function cordon(unschedulable: true | null): Promise<void> {
    for (const each of open) {
      if (site.choreName === undefined) await site.api.patch(each, { spec: { unschedulable } }).catch(nullIfMissing);
      else await markNode(site, each.metadata.name, { isCordoned: unschedulable === true });
    }
  }
  async function askToStop(why: string): Promise<void> {
    site.print(why);
    if (!(await options.mayStopPods(node))) throw new Error(unchanged(node, options));
  }
  await cordon(true);
  try {
    const staying = (await dependenciesOn(site, node)).filter(({ kind }) => kind === 'pod');
    const unplanned = staying.filter(({ subject }) => !warned.some((each) => each.subject === subject));
    if (unplanned.length > 0) await askToStop(unplanned.map(({ message, fix }) => `${message} ${fix}`).join('\n'));
    warned.push(...unplanned);
    await insist(site, () => unstoredPoint(site, node));
    // A database that was found after the plan stays too. The cluster then refuses the removal.
    const fragile = (await dependenciesOn(site, node)).filter(({ isLostOnStop }) => isLostOnStop);
    await drain(site, { node, staying: [...staying, ...fragile] }).catch((cause: Error) =>
      cause instanceof LockLost
        ? Promise.reject(cause)
        : askToStop(`Not every pod has left ${node}: ${clause(cause.message)}.`),
    );
    await options.remove(node);
  } catch (error) {
    await cordon(null).catch(() => undefined);
    throw error;
  }
}
