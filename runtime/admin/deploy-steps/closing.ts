// Closes a project to other namespaces' pods as it is deployed, and records the networks that it shares with them.

import { sameContent } from '../../../cluster/canonical.ts';
import { levelSupports, neededLevel } from '../../../cluster/features.ts';
import { boundaryOf } from '../../../cluster/objects/kinds/network-policy.ts';
import { closedLabel, reachesAllLabel } from '../../../cluster/objects/network/closed-namespace.ts';
import { parseMembers } from '../../../cluster/objects/network/shared-networks.ts';
import type { NetworkMember } from '../../../cluster/objects/network/shared-networks.ts';
import { deployFactsPath } from '../../../cluster/state/projects/deploy-facts.ts';
import type { Isolation, Neighbours } from '../../../cluster/state/projects/deploy-facts.ts';
import type { Client } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { readChoices, remember } from '../deploy/live/choices.ts';
import { listIfAllowed } from '../deploy/preflight/preflight.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import { askDeployFacts } from '../deploy/surroundings.ts';
import { isOurs, serviceOf, workloadsIn } from '../deploy/live/installed.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import { defaultClassAnnotation, ingressClass } from '../ingress/manifest.ts';
import type { DeployFlags } from './flags.ts';
import type { NextRelease } from './release.ts';
import { warn } from './report.ts';

export interface Closing {
  readonly closes: boolean;
  /** The sentences that need consent. */
  readonly losses: readonly string[];
}

/** A consent names at most this many namespaces. */
const namedMax = 20;

/** Prints what the release does about the project's neighbours. Rejects if it would open a project that is closed. */
export async function planClosing(client: Client, next: NextRelease, flags: DeployFlags): Promise<Closing> {
  const { facts, plan, rollbackTo, isForRun } = next;
  const { namespace } = plan;
  const stays = { closes: false, losses: [] };
  if (rollbackTo !== undefined || facts.isPreview === true) return stays;
  // Release 0.11.0 made these for `x-shoal.closed`. A deployment removes them.
  const hasBoundaries = facts.installed.some((each) => isOurs(each) && boundaryOf(each) === 'project');
  if (!levelSupports(facts.level, 'closed-projects')) {
    const need = neededLevel('closed-projects');
    if (hasBoundaries) throw new Error(`nothing was changed, because keeping ${namespace} closed needs ${need}`);
    if (isForRun !== true) warn(`a deployment doesn't close ${namespace} to other projects yet. That needs ${need}`);
    return stays;
  }
  const { isDue = false, hasNeighbours = false, isEnforced = true, routeGrants = [] } = facts.isolation ?? {};
  const asks = needsConsent(facts.isolation, hasBoundaries);
  if (!isDue || (asks && isForRun === true)) return stays;
  if (hasNeighbours) await warnOfLimits(client, next, isEnforced);
  if (!asks) return { closes: true, losses: [] };
  const losses = [
    ...closingLosses(namespace, await client.request('GET', `${deployFactsPath}/${namespace}/neighbours`)),
    ...routeGrants.map(
      (grant) =>
        `routes of other namespaces would still lead into ${namespace}; to end them, delete its ReferenceGrant ${grant}`,
    ),
  ];
  if (flags.dryRun === true) computer().console.log(['This needs your consent:', ...losses].join('\n  '));
  return { closes: true, losses };
}

function needsConsent(isolation: Isolation | undefined, hasBoundaries: boolean): boolean {
  const { isInUse = false, hasNeighbours = false, routeGrants = [] } = isolation ?? {};
  return (isInUse && hasNeighbours && !hasBoundaries) || routeGrants.length > 0;
}

/** Closing needs a pod network, and a closed project admits only Shoal's own ingress. */
async function warnOfLimits(client: Client, { plan, whole }: NextRelease, isEnforced: boolean): Promise<void> {
  const { namespace } = plan;
  if (!isEnforced)
    return warn(
      `no node has a pod network, so other projects can reach the services of ${namespace}; see \`shoal doctor\``,
    );
  if (!whole.units.some(({ network }) => network.some(({ kind }) => kind === 'Ingress'))) return;
  const classes = await listIfAllowed(client, ingressClass);
  const chosen = classes?.find(({ metadata }) => metadata.annotations?.[defaultClassAnnotation] === 'true');
  if (chosen === undefined || chosen.metadata.name === ingressClass.metadata.name) return;
  warn(
    `the ingress controller ${chosen.metadata.name} reaches ${namespace} only if the controller's namespace has ` +
      `the label ${reachesAllLabel}=true`,
  );
}

function closingLosses(namespace: string, { mentions, unnamedCount, isComplete }: Neighbours): string[] {
  const named = mentions.slice(0, namedMax);
  const others = unnamedCount + mentions.length - named.length;
  return [
    `pods of other namespaces would no longer reach ${namespace}, except at its domains and published ports`,
    ...named.map((each) => `the settings of ${each.namespace} mention ${each.hosts.join(', ')}`),
    ...(others === 0
      ? []
      : [`the settings of ${others} other ${others === 1 ? 'namespace' : 'namespaces'} mention it`]),
    ...(isComplete ? [] : ['the cluster has too many settings to search them all for its name']),
    'to let a project in, put both services on one external network; an administrator can also label a monitor ' +
      `${reachesAllLabel}=true, or ${namespace} ${closedLabel}=false`,
  ];
}

/** Call it before the rollout. The services that run now keep their networks until `leaveNetworks`. */
export async function closeAndJoin(
  client: Client,
  next: NextRelease,
  { closes }: Closing,
  before: Releases,
): Promise<void> {
  const { isolation } = next.facts;
  const { namespace } = next.plan;
  if (isolation === undefined) return;
  const members = [...isolation.members, ...membersIn(next.whole.units)];
  if (!closes && sameContent(parseMembers(members), isolation.members)) return;
  if (closes && members.length > 0) await remember(client, namespace, { closedAfter: before.lastNumber });
  await record(client, namespace, members, closes);
  if (closes && isolation.isInUse && next.isForRun !== true)
    computer().console.log(`${namespace} is now closed to other projects.`);
}

/** Call it after a rollout that has succeeded. */
export async function leaveNetworks(client: Client, next: NextRelease, { prune }: DeployFlags): Promise<void> {
  const { facts, plan, whole, inFile, rollbackTo } = next;
  if (facts.isolation === undefined) return;
  const joined = membersIn(whole.units);
  let recorded = [...facts.isolation.members, ...joined];
  if (rollbackTo !== undefined) {
    // An automatic rollback has the facts from before its deployment.
    const [{ isolation }, { closedAfter = 0 }] = await Promise.all([
      askDeployFacts(client, plan.namespace),
      readChoices(client, plan.namespace),
    ]);
    if (rollbackTo <= closedAfter) return;
    recorded = [...(isolation?.members ?? [])];
  }
  const running = workloadsIn(facts.installed).map(serviceOf);
  const isUntouched = ({ service }: NetworkMember): boolean =>
    running.includes(service) &&
    !plan.units.some(({ name }) => name === service) &&
    (prune !== true || inFile.includes(service));
  const members = [...recorded.filter(isUntouched), ...joined];
  if (!sameContent(parseMembers(members), parseMembers(recorded))) await record(client, plan.namespace, members, false);
}

const membersIn = (units: readonly Unit[]): NetworkMember[] =>
  units.flatMap(({ name, sharedNetworks = [] }) => sharedNetworks.map((each) => ({ ...each, service: name })));

async function record(
  client: Client,
  namespace: string,
  members: readonly NetworkMember[],
  close: boolean,
): Promise<void> {
  await client.request('PUT', `${deployFactsPath}/${namespace}/networks`, { members, close });
}
