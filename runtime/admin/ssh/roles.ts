// What `shoal add --witness` and `--server` mean for each machine, and for the cluster.

import type { ClusterStatus } from '../chores/health.ts';
import { refuseIdleWitness } from '../chores/roles.ts';
import { hasJoined } from './plan.ts';
import type { Wanted } from './plan.ts';
import type { Survey } from './survey.ts';

export interface RoleFlags {
  /** The machine that is to be a witness, as the user typed it. */
  readonly witness?: string | undefined;
  /** The witness that is to become a server, as the user typed it. */
  readonly server?: string | undefined;
}

export interface Candidate {
  readonly destination: string;
  /** The name that its node has or will get. */
  readonly node: string;
  readonly survey: Survey;
}

export interface Roles {
  /** The nodes that will be witnesses. */
  readonly witnesses: readonly string[];
  /** The members that will be servers. */
  readonly servers: readonly string[];
  /** The node of `--witness`, and what it is now. */
  readonly witness: { readonly node: string; readonly is: 'new' | 'server' | 'witness' } | null;
  /** The node of `--server`, if it is a witness now. */
  readonly newServer: string | null;
}

/** `status` is null while the cluster is new or down. Throws if the witness would be of no use. */
export function planRoles(
  machines: readonly Candidate[],
  status: ClusterStatus | null,
  options: RoleFlags & Pick<Wanted, 'worker'> & { readonly replace?: readonly string[] | undefined },
): Roles {
  const isReplaced = (name: string): boolean =>
    machines.some(({ node, survey }) => node === name && !hasJoined(survey)) ||
    (options.replace?.includes(name) === true && !machines.some(({ node }) => node === name));
  const staying = (status?.members ?? []).filter(({ name }) => !isReplaced(name));
  const isWitness = new Map(staying.map(({ name, witness }) => [name, witness === true]));
  for (const { node, survey } of machines) {
    const isWorker = hasJoined(survey) ? survey.isWorker : options.worker;
    if (!isWorker && !isWitness.has(node))
      isWitness.set(node, hasJoined(survey) && survey.settings?.runtime === 'none');
  }
  const replacedWitness = status?.members.find(({ name, witness }) => witness && isReplaced(name));
  if (replacedWitness !== undefined) refuseUnstatedRole(replacedWitness.name, machines, options);
  // A witness that has left, or that a recovery has left out, still has its settings.
  const formerWitnesses = machines.filter(({ survey }) => !hasJoined(survey) && survey.settings?.runtime === 'none');
  if (!options.worker) for (const each of formerWitnesses) refuseUnstatedRole(each.node, [each], options);
  const server = machines.find(({ destination }) => destination === options.server);
  const newServer = server !== undefined && isWitness.get(server.node) === true ? server.node : null;
  if (newServer !== null) isWitness.set(newServer, false);
  const named = machines.find(({ destination }) => destination === options.witness);
  const witness = named === undefined ? null : { node: named.node, is: currentRole(named, isWitness) };
  if (witness !== null) isWitness.set(witness.node, true);
  const names = [...isWitness.keys()];
  const witnesses = names.filter((name) => isWitness.get(name));
  const servers = names.filter((name) => !isWitness.get(name));
  if (witness !== null && witness.is !== 'witness')
    refuseIdleWitness(
      servers,
      witnesses.filter((name) => name !== witness.node),
    );
  return { witnesses, servers, witness, newServer };
}

/** A machine that is small enough to be a witness would fail as a server, and every volume would then need two copies. */
function refuseUnstatedRole(replaced: string, machines: readonly Candidate[], { witness, server }: RoleFlags): void {
  const newcomers = machines.filter(({ survey }) => !hasJoined(survey));
  const heir = newcomers.find(({ node }) => node === replaced) ?? newcomers[0];
  if (heir === undefined || newcomers.some(({ destination }) => [witness, server].includes(destination))) return;
  throw new Error(
    `nothing was changed: ${replaced} was a witness; say which role ${heir.destination} gets, ` +
      `with --witness ${heir.destination} or --server ${heir.destination}`,
  );
}

function currentRole(
  { node, survey }: Candidate,
  isWitness: ReadonlyMap<string, boolean>,
): 'new' | 'server' | 'witness' {
  if (!hasJoined(survey)) return 'new';
  if (survey.isWorker)
    throw new Error(`nothing was changed: ${node} is a worker; first run \`shoal role ${node} member\``);
  return isWitness.get(node) === true ? 'witness' : 'server';
}

/** A witness takes no `--runtime` and no flags for backups. One that becomes a server needs a runtime. */
export function wantedOf(wanted: Wanted, { node, survey }: Candidate, { witnesses, newServer }: Roles): Wanted {
  if (witnesses.includes(node)) {
    const peerArguments = wanted.peerArguments.filter((argument) => !/^--(runtime=|backup-)/.test(argument));
    return { ...wanted, isWitness: true, worker: false, runtime: undefined, peerArguments };
  }
  if (node !== newServer || survey.settings?.runtime !== 'none' || wanted.runtime !== undefined) return wanted;
  const runtime = !survey.has.has('dockerd') && survey.has.has('containerd') ? 'containerd' : 'docker';
  return { ...wanted, runtime, peerArguments: [...wanted.peerArguments, `--runtime=${runtime}`] };
}
