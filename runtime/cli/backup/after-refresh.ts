// What follows the refresh of a copy: the user's hook, and a check of the copy's sites. The data now comes from another
// project, whose passwords the copy's services may not have.

import { messageOf } from '../../../cluster/error-message.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { withDependencies } from '../../admin/compose/lifecycle.ts';
import { outputOf } from '../../admin/compose/programs.ts';
import { isRunning, podProgram, servicesOf } from '../../admin/compose/project.ts';
import type { LiveProject } from '../../admin/compose/project.ts';
import { projectClient } from '../../admin/deploy/live/client.ts';
import { listInstalled } from '../../admin/deploy/live/installed.ts';
import { sitesToCheck, visitAfter, visitBefore } from '../../admin/deploy/rollout/site-checks.ts';
import type { CheckedSite } from '../../admin/deploy/rollout/site-checks.ts';
import { isActive } from '../../admin/deploy/situation.ts';
import { computer } from '../../client/computer.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { within } from '../../client/waiting.ts';

export interface Hook {
  readonly service: string;
  /** For `sh -c`. */
  readonly script: string;
}

/** Time for a database to recover. After that, a service that isn't ready may be waiting for the hook. */
const readyMsMax = 2 * 60_000;

/** Call it before the refresh. It rejects if the hook couldn't run, and resolves with what to call afterwards. */
export async function prepareAfterRefresh(
  endpoint: Endpoint,
  namespace: string,
  hook: Hook | undefined,
): Promise<() => Promise<void>> {
  const client = projectClient(endpoint);
  const project: LiveProject = {
    client,
    endpoint,
    namespace,
    name: namespace,
    file: null,
    compose: null,
    allServices: async () => [],
  };
  if (hook !== undefined && !(await podsOf(project, hook.service)).some(isRunning))
    throw new Error(`nothing was changed, because --hook needs ${hook.service} to be running in ${namespace}`);
  const [services, installed] = await Promise.all([servicesOf(project), listInstalled(client, namespace)]);
  const situation = {
    plan: { namespace, claims: [], units: [] },
    installed,
    inFile: services.map(({ label }) => label),
  };
  const sites = await visitBefore(client, sitesToCheck(situation, true));
  const serving = services
    .filter(({ workloads, pods }) => workloads.some(isActive) && pods.some(isReady))
    .map(({ label }) => label);
  return async () => {
    if (hook !== undefined) await runHook(project, hook, serving);
    if (sites.length === 0) return;
    await awaitReady(project, serving);
    await reportSites(project, sites, hook);
  };
}

const podsOf = async (project: LiveProject, service: string): Promise<Pod[]> =>
  (await servicesOf(project, [service])).flatMap(({ pods }) => pods);

async function awaitReady(project: LiveProject, names: readonly string[]): Promise<void> {
  const areReady = async (): Promise<boolean> =>
    (await servicesOf(project, names)).every(({ pods }) => pods.some((pod) => isRunning(pod) && isReady(pod)));
  await within({ pollMs: 1_000, timeoutMs: readyMsMax }, areReady);
}

/** `serving` are the services that were ready before. A hook in an application usually needs its database. */
async function runHook(project: LiveProject, { service, script }: Hook, serving: readonly string[]): Promise<void> {
  const needed = await withDependencies(project, await servicesOf(project, [service]));
  await awaitReady(project, [service, ...serving.filter((name) => needed.some(({ label }) => label === name))]);
  const pod = (await podsOf(project, service)).find(isRunning);
  try {
    if (pod === undefined) throw new Error('the service has not started again');
    await outputOf(podProgram(project, pod), ['sh', '-c', script]);
  } catch (error) {
    throw new Error(`the data is refreshed, but the hook in ${service} has failed: ${messageOf(error)}`, {
      cause: error,
    });
  }
  computer().console.log(`The hook has run in ${service}.`);
}

async function reportSites(
  { client, namespace }: LiveProject,
  sites: readonly CheckedSite[],
  hook: Hook | undefined,
): Promise<void> {
  const refreshed = sites.map((site) => ({ ...site, occasion: 'the refresh' }));
  const verdicts = await visitAfter(client, refreshed, computer(), () => undefined);
  for (const { state, text } of verdicts) {
    if (state === 'answers') computer().console.log(`${text}.`);
    else computer().console.error(`warning: ${text}`);
  }
  if (verdicts.every(({ state }) => state === 'answers')) return;
  const advice = hook === undefined ? " If a database now has the original's password, reset it with --hook." : '';
  computer().console.error(`See \`shoal compose -p ${namespace} logs\`.${advice}`);
}
