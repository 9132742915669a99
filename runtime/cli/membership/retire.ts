// `shoal leave` as a chore: a plan of what depends on the nodes, their removal, and a check of the applications.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { asBefore, checkApplications, nothing } from '../../admin/chores/applications.ts';
import { refuseMisnamed } from '../../admin/chores/health.ts';
import { awaitRemoval, planRetirement } from '../../admin/chores/retire.ts';
import { statusOf, waitFor, openSavedSite, hasQuorumSoon } from '../../admin/chores/site.ts';
import { runSteps } from '../../admin/chores/steps.ts';
import { surveyAll } from '../../admin/ssh/session.ts';
import { planUninstall } from '../../admin/ssh/uninstall.ts';
import { owningPeer } from '../../api/http/revocation.ts';
import { localWorker } from '../../client/kubeconfig-choice.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import { NoAnswer } from '../../client/repeats.ts';
import { openClient } from '../../client/requests.ts';
import { computer } from '../../client/computer.ts';
import { findCredentials } from '../certs/credentials.ts';
import { connector, describeOutcome, questioner } from '../host/chore.ts';
import type { SshFlags } from '../host/chore.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { agreed } from '../../client/ask.ts';
import { move } from '../volume/volume.ts';
import { leave } from './leave.ts';
import type { LeaveFlags } from './leave.ts';
import { missingCopy } from '../../admin/chores/volumes.ts';
import { runChore, unrecordedChore } from '../../admin/chores/chore.ts';
import type { Chore, RepeatFlags } from '../../admin/chores/chore.ts';
import { choreNameOf, commandLine } from '../../admin/chores/records.ts';
import type { Step } from '../../admin/chores/steps.ts';
import type { RawClient } from '../../client/requests.ts';
import { choresPath } from '../../../cluster/objects/records/nodes/chores.ts';
import type { ChoreRecord } from '../../../cluster/objects/records/nodes/chores.ts';

export interface RetireFlags extends LeaveFlags, SshFlags, RepeatFlags {
  readonly moveClaims?: boolean;
  readonly lowerMinCopies?: boolean;
  readonly uninstall?: readonly string[];
}

export async function retire(given: readonly string[], flags: RetireFlags): Promise<void> {
  const { uninstall = [], moveClaims, lowerMinCopies, acceptBroken } = flags;
  // Such a call may come from a script that knows no plans, so it must succeed wherever it loses no data.
  const isPlain = given.length <= 1 && (flags.moveClaims ?? flags.lowerMinCopies ?? flags.uninstall) === undefined;
  if (localWorker(flags) !== null) {
    if (isPlain) return leave(given[0], flags);
    throw new WrongCall("a worker can only remove itself; run this with an administrator's kubeconfig");
  }
  // Without a name the peer that answers leaves, so the request must not fail over to another.
  const client = openClient(given.length === 0 ? { ...flags, server: openClient(flags).server } : flags);
  const status = await client.json<PeerStatus>('GET', '/shoal/v1/status');
  const names = given.length === 0 ? [status.name] : [...new Set(given)];
  const peers = peersNamed(status, names);
  refuseMisnamed(status, names);
  // The cluster says best why it can't remove a node.
  if (isPlain && peers.length === 0 && !(await isUnfinished(client, status, names))) return leave(given[0], flags);
  const unknown = names.filter((each) => !peers.some((peer) => peer.name === each));
  for (const name of unknown) computer().console.log(`The cluster has no node ${name}, so there is none to remove.`);

  const site = await openSavedSite(flags);
  // A bare request that outlasted an election would remove the node without any of the chore's checks.
  if (isPlain && !(await hasQuorumSoon(site))) return leave(given[0], flags);
  const ca = endpointOf(flags).credentials().ca?.toString('base64') ?? '';
  const machines = await surveyAll(uninstall, { connect: connector(uninstall, flags), print: computer().console.log });
  const uninstalls = await Promise.all(machines.map((machine) => planUninstall(site, machine, names, ca)));

  const removal = { names, flags, isPlain, uninstalls, askedPeer: status.name, ids: peers.map(({ id }) => id) };
  const words = ['leave', ...names, ...uninstall.flatMap((machine) => ['--uninstall', machine])];
  const command = commandLine(words, { '--move-claims': moveClaims, '--lower-min-copies': lowerMinCopies });
  const work = (chore: Chore): Promise<boolean> => removeNodes(chore, removal);
  const hasAccess =
    flags.force === true
      ? await work(await unrecordedChore(site))
      : await runChore(site, { kind: 'leave', command, nodes: names, acceptBroken }, work);
  if (!hasAccess) return;
  site.print(describeOutcome(await statusOf(site)));
  if (unknown.length > 0) site.print(`Not found in the cluster, and so not removed: ${unknown.join(', ')}.`);
}

const peersNamed = ({ members, workers = [] }: PeerStatus, names: readonly string[]) =>
  [...members, ...workers].filter(({ name }) => names.includes(name));

/** An earlier attempt may have removed the nodes, and not have checked the applications. */
async function isUnfinished(client: RawClient, status: PeerStatus, nodes: readonly string[]): Promise<boolean> {
  if (!status.quorum) return false;
  const { items } = await client.json<{ items: ChoreRecord[] }>('GET', choresPath);
  return items.some(({ metadata }) => metadata.name === choreNameOf({ kind: 'leave', nodes }));
}

interface Removal {
  readonly names: readonly string[];
  /** The peers that had those names when the command began. */
  readonly ids: readonly string[];
  readonly askedPeer: string;
  readonly flags: RetireFlags;
  readonly isPlain: boolean;
  readonly uninstalls: readonly Step[];
}

/** Resolves with whether the kubeconfig still reaches the cluster. */
async function removeNodes(
  chore: Chore,
  { names, ids, askedPeer, flags, isPlain, uninstalls }: Removal,
): Promise<boolean> {
  const { site, before, guard } = chore;
  const { yes } = flags;
  const peers = peersNamed(await statusOf(site), names);
  const newcomer = peers.find(({ id }) => !ids.includes(id));
  if (newcomer !== undefined)
    throw new Error(`nothing was changed: another machine has joined as ${newcomer.name} meanwhile`);
  // The dead go first, which keeps the quorum. The peer that is asked goes last.
  const rankOf = ({ name, liveness }: (typeof peers)[number]): number =>
    liveness === 'dead' ? 0 : name === askedPeer ? 2 : 1;
  const order = peers.toSorted((a, b) => rankOf(a) - rankOf(b)).map(({ name }) => name);
  const credentials = findCredentials(flags);
  const own = peers.find(({ id }) => credentials?.managed === true && owningPeer(credentials.certificate) === id)?.name;
  let hasAccess = own === undefined;
  const ask = questioner(yes);
  const { steps, mayStop } = await planRetirement(site, order, {
    ...flags,
    before,
    losesAccess: own !== undefined,
    move: (claim) => move(claim, { ...flags, namespace: '', yes: true }, guard),
    mayStopPods: async (node) => (await ask?.(`Remove ${node} anyway, and stop them?`)) ?? isPlain,
    mayLeaveDown: async (node) => (await ask?.(`Remove ${node} anyway?`)) === true,
    async remove(node) {
      // A peer's own kubeconfig ends with it, so this is the last chance to look.
      if (node === own) await checkApplications(site, nothing);
      await leave(node, flags, true, guard);
      if (node === own) return chore.detach();
      await awaitRemoval(site, node).catch((error: unknown) => {
        if (!(error instanceof NoAnswer) || !isPlain) throw error;
        computer().console.log('The applications were not checked, because this kubeconfig reaches no other member.');
        hasAccess = false;
        chore.detach();
      });
    },
  });
  const needsNoConfirmation =
    yes === true || (uninstalls.length === 0 && peers.every(({ liveness }) => liveness === 'dead'));
  const confirm = async (): Promise<void> => (needsNoConfirmation ? undefined : agreed(names.join(' ')));
  async function begin(): Promise<void> {
    await chore.begin(mayStop);
    // A dead node runs nothing, and its removal may be what a broken application needs.
    if (peers.some(({ liveness }) => liveness !== 'dead')) await chore.refuseBroken();
  }
  await runSteps([{ lines: [], run: begin }, ...steps, ...uninstalls], { print: computer().console.log, ask, confirm });
  if (!hasAccess) return false;
  if (!isPlain) await waitFor(site, () => missingCopy(site), addLimits.settleMs * 3);
  await checkApplications(
    site,
    (subject, needed) => (mayStop(subject) ? 0 : asBefore(before)(subject, needed)),
    before,
  );
  return true;
}
