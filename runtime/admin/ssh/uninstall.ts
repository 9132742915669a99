// `shoal leave --uninstall`: removes Shoal's service from a machine whose node has left.

import type { Node } from '../../../cluster/objects/types.ts';
import { shellWord } from '../../../cluster/shell-word.ts';
import { nodeNamed, waitFor } from '../chores/site.ts';
import type { ChoreContext } from '../chores/site.ts';
import type { Step } from '../chores/steps.ts';
import { sharesAuthority } from './api-servers.ts';
import { hasJoined } from './plan.ts';
import { locked } from './provision.ts';
import { memberOf, nodeOf } from './session.ts';
import type { Machine } from './session.ts';
import { surveyMachine } from './survey.ts';

/** Refuses a machine that isn't one of the `leaving` nodes of the cluster with this CA. */
export async function planUninstall(
  site: ChoreContext,
  machine: Machine,
  leaving: readonly string[],
  ca: string,
): Promise<Step> {
  const { connection, survey, report } = machine;
  const { destination } = connection;
  if (survey.settings !== null && !leaving.includes(nodeOf(machine)))
    throw new Error(`nothing was changed: ${destination} is the node ${nodeOf(machine)}, not ${leaving.join(' or ')}`);
  if (hasJoined(survey) && !(await belongsTo(site, machine, ca)))
    throw new Error(`nothing was changed: ${destination} is not a node of this cluster`);
  if (survey.shoal === null) throw new Error(`nothing was changed: ${destination} does not have Shoal`);
  // The cluster checks the data when the node leaves, which a peer that is stopped or cut off doesn't know.
  const command = `${shellWord(survey.shoal.path)} uninstall --yes --force`;
  async function isLeaving(): Promise<string | null> {
    const { isServing } = await surveyMachine(connection, survey.dir, report);
    return isServing ? `the peer on ${destination} has not stopped` : null;
  }
  return {
    machine: destination,
    lines: ["remove Shoal's service, pods, keys and firewall rules; the volumes' files stay"],
    async run() {
      // A peer that hears of its removal cleans up and exits. One that is cut off never does.
      await waitFor(site, isLeaving, site.timing.settleMs * 3);
      await connection.run(locked(`systemctl stop shoal || true; ${command}`), { onLine: report });
    },
  };
}

/** A worker has no kubeconfig of the cluster, so it is recognised by its address. */
async function belongsTo({ api }: ChoreContext, machine: Machine, ca: string): Promise<boolean> {
  const member = memberOf(machine);
  if (member !== null) return sharesAuthority(member.access.ca, ca);
  const node = await api.get<Node>(nodeNamed(nodeOf(machine)));
  return node?.status?.addresses?.some(({ address }) => address === machine.survey.settings?.hostIP) === true;
}
