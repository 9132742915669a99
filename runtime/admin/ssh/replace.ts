// Finds the dead nodes whose place new machines take, before anything is installed.

import { refuseMisnamed } from '../chores/health.ts';
import { awaitRemoval } from '../chores/retire.ts';
import { dependenciesOn, insist, isOnlyCopy, statusOf, waitFor } from '../chores/site.ts';
import type { ChoreContext } from '../chores/site.ts';
import type { Step } from '../chores/steps.ts';
import { ApiError } from '../../../sdk/client.ts';
import { hasJoined } from './plan.ts';
import type { Survey } from './survey.ts';

/** `machines` are by the name that their node has or will get. `named` are the values of `--replace`. */
export async function replaceNodes(
  site: ChoreContext,
  machines: ReadonlyMap<string, Survey>,
  named: readonly string[],
): Promise<Step[]> {
  // A peer that is still joining may be listed already.
  const isItself = (survey: Survey | undefined): boolean =>
    survey !== undefined && (hasJoined(survey) || (survey.isServing && survey.settings?.membership === 'none'));
  if (named.length > 0) refuseMisnamed(await statusOf(site), named);
  const steps: Step[] = [];
  for (const node of new Set([...machines.keys(), ...named])) {
    if (isItself(machines.get(node))) continue;
    if ((await peerNamed(site, node)) !== undefined) steps.push(await removal(site, node, named.includes(node)));
    else if (named.includes(node)) site.print(`The cluster has no node ${node}, so there is none to remove.`);
  }
  return steps;
}

async function peerNamed(site: ChoreContext, node: string): Promise<{ id: string; liveness: string } | undefined> {
  const { members, workers = [] } = await statusOf(site);
  return [...members, ...workers].find(({ name }) => name === node);
}

async function refuseLiving(site: ChoreContext, node: string): Promise<void> {
  const look = async (): Promise<string | null> =>
    ((await peerNamed(site, node))?.liveness ?? 'dead') === 'dead' ? null : `the cluster's node ${node} is alive`;
  const obstacle = await waitFor(site, look, site.timing.settleMs * 2);
  if (obstacle !== null)
    throw new Error(`${obstacle}; retire it with \`shoal leave ${node}\`, or add the new machine under another --name`);
}

async function removal(site: ChoreContext, node: string, isNamed: boolean): Promise<Step> {
  await refuseLiving(site, node);
  if (!(await statusOf(site)).quorum)
    throw new Error(
      `${node} can't be replaced without a quorum; if most machines are lost, run \`shoal recover\` first`,
    );
  const lost = (await dependenciesOn(site, node)).filter(isOnlyCopy);
  if (lost.length > 0) {
    const data = lost.map(({ message }) => message).join(' ');
    throw new Error(`nothing was changed. ${data} To give that data up, first run \`shoal leave ${node} --force\`.`);
  }
  const id = (await peerNamed(site, node))?.id ?? '';
  const action = `remove the dead node ${node}`;
  return {
    lines: [action],
    consent: { flag: `--replace ${node}`, isGiven: isNamed || undefined, action, need: `the name ${node} is taken` },
    async run() {
      await refuseLiving(site, node);
      await insist(site, () =>
        site.api.request('POST', '/shoal/v1/leave', { name: node, id }).then(() => null, obstacleIn),
      );
      await awaitRemoval(site, node);
      site.print(
        `Removed the old ${node}. Unless its disk is wiped, run \`shoal certs rotate\` and change your Secrets.`,
      );
    },
  };
}

function obstacleIn(error: unknown): string | null {
  if (!(error instanceof ApiError) || ![404, 429].includes(error.code)) throw error;
  return error.code === 404 ? null : error.message;
}
