// `shoal deploy`: reads the project and decides what to deploy, roll back or print.

import { once } from 'node:events';
import { stringify } from 'yaml';
import { createClient } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { openCompose } from '../../admin/deploy/compose.ts';
import type { Compose, ComposeFlags } from '../../admin/deploy/compose.ts';
import { namespaceFor, readHistory, rollbackTarget } from '../../admin/deploy/history.ts';
import { createImageReader } from '../../admin/deploy/image-configs.ts';
import { imageNameOf, inspectLocal } from '../../admin/deploy/images.ts';
import { findIn, kinds, workloadsIn } from '../../admin/deploy/installed.ts';
import { dataElsewhere } from '../../admin/deploy/local-data.ts';
import { withProjectLock } from '../../admin/deploy/lock.ts';
import { preflight } from '../../admin/deploy/preflight.ts';
import { checkDraft, partOf, prepare, refuse } from '../../admin/deploy/prepare.ts';
import type { Request } from '../../admin/deploy/prepare.ts';
import { selectServices } from '../../admin/deploy/selection.ts';
import type { SelectionFlags } from '../../admin/deploy/selection.ts';
import { askCluster, surroundingsOf } from '../../admin/deploy/surroundings.ts';
import type { ClusterFacts } from '../../admin/deploy/surroundings.ts';
import { manager, objectName } from '../../admin/deploy/translate/context.ts';
import { claimsNamedBy, notesOf } from '../../admin/deploy/translate/deployed.ts';
import type { KnownConfig } from '../../admin/deploy/translate/deployed.ts';
import type { Project } from '../../admin/deploy/translate/project.ts';
import { namespaceOf, objectsOf, translate } from '../../admin/deploy/translate/translate.ts';
import type { Plan } from '../../admin/deploy/translate/translate.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { createHttpTransport } from '../../client/transport.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { pushUntagged } from '../image/image-push.ts';
import { announceVolumes } from './plan.ts';
import { release } from './release.ts';
import { addressLines, reportDomains, warn } from './report.ts';

export interface DeployFlags extends ClientFlags, ComposeFlags, SelectionFlags {
  readonly pull?: boolean;
  /** False with --no-build. */
  readonly build?: boolean;
  readonly prune?: boolean;
  readonly forceRecreate?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly rollback?: boolean;
  readonly print?: boolean;
  readonly timeout: number;
}

const clientFor = (flags: ClientFlags): Client => createClient(createHttpTransport(endpointOf(flags)), manager);

export async function deploy(flags: DeployFlags): Promise<void> {
  if (flags.rollback === true) return rollBack(flags);
  const compose = await openCompose(flags),
    { project, services } = await selectServices(compose, flags);
  if (flags.print === true) return print(compose, project, services, flags);
  const client = clientFor(flags),
    namespace = await namespaceFor(client, project.name);
  const request: Request = {
    compose,
    project,
    namespace,
    services,
    push: flags.dryRun === true ? undefined : (image) => pushUntagged(image, flags, namespace),
    build: flags.build !== false,
    pull: flags.pull === true,
    recreate: flags.forceRecreate === true,
    timeoutMs: flags.timeout,
    step: console.error,
  };
  const target = namespaceOf({ namespace });
  if (flags.dryRun !== true && (await client.get(target)) === null) {
    await checkDraft(client, request);
    await client.apply(target);
  }
  await changeProject(client, project.name, namespace, flags, async (locked) => {
    const prepared = await prepare(locked, request),
      { plan, facts, choice } = prepared;
    const newClaims = plan.claims.filter((claim) => findIn(facts.installed, claim) === undefined);
    const { risks, warnings } = await dataElsewhere(locked, newClaims, {
      project: project.name,
      directory: compose.directory,
    });
    [...prepared.warnings, ...warnings].forEach(warn);
    announceVolumes(newClaims, choice);
    const inFile = (await compose.allServices()).map(objectName);
    await release(locked, { ...prepared, project, inFile, risks }, flags);
    if (flags.dryRun === true)
      console.log(`${services.map(objectName).join(', ')} can be deployed. Nothing was changed.`);
    return plan;
  });
}

/** Runs `work` under the project's lock, and then says where the services are. */
async function changeProject(
  client: Client,
  project: string,
  namespace: string,
  flags: DeployFlags,
  work: (locked: Client) => Promise<Plan>,
): Promise<void> {
  if (flags.dryRun === true) return void (await work(client));
  const ended = new AbortController();
  const plan = await withProjectLock(
    client,
    namespace,
    { holder: 'shoal deploy', waiting: console.error },
    async (locked) => {
      if ((await namespaceFor(locked, project)) !== namespace)
        throw new Error(`another project has just taken the namespace ${namespace}; run this again`);
      return Promise.race([work(locked), once(process, 'SIGINT', { signal: ended.signal }).then(() => null)]);
    },
  ).finally(() => ended.abort());
  if (plan === null) {
    console.error('\nInterrupted. What has begun goes on in the cluster; run the command again to finish.');
    process.exit(130);
  }
  for (const line of await addressLines(client, plan)) console.log(line);
  await reportDomains(client, plan);
}

/** Needs no compose file if the project is named. One-off services don't run again: an old migration could do harm. */
async function rollBack(flags: DeployFlags): Promise<void> {
  if (flags.services?.length) throw new WrongCall('--rollback takes the whole project back, so it takes no services');
  const name = flags.projectName ?? (await (await openCompose(flags)).read()).name;
  const client = clientFor(flags),
    namespace = await namespaceFor(client, name);
  async function targetOf(asked: Client): Promise<Plan> {
    const units = rollbackTarget(await readHistory(asked, namespace));
    if (units === undefined) throw new Error(`the project ${namespace} has no earlier deployment that succeeded`);
    return { namespace, claims: [], units };
  }
  // The lock needs the namespace.
  await targetOf(client);
  await changeProject(client, name, namespace, flags, async (locked) => {
    const whole = await targetOf(locked),
      facts = await askCluster(locked, namespace);
    const plan = { ...whole, units: whole.units.filter(({ workload }) => workload.kind !== 'Job') };
    const missing = [...new Set(plan.units.flatMap(({ workload }) => claimsNamedBy(workload)))].filter(
      (claim) => findIn(facts.installed, { ...kinds.claim, metadata: { name: claim } }) === undefined,
    );
    refuse(missing.map((claim) => `the volume ${claim} no longer exists; deploy the earlier file instead`));
    refuse(await preflight(locked, plan, facts.installed));
    for (const { name: service, workload } of plan.units) {
      const added = claimsNamedBy(findIn(facts.installed, workload)).filter(
        (claim) => !claimsNamedBy(workload).includes(claim),
      );
      if (notesOf(workload) === undefined && added.length > 0)
        warn(
          `${service} had no volume ${added.join(', ')} under release 0.4.0; to keep that data, deploy the earlier file instead`,
        );
    }
    const options = {
      pushed: new Set<string>(),
      pull: false,
      retry: false,
      timeoutMs: flags.timeout,
      step: console.error,
    };
    const readImage = createImageReader(locked, facts, options),
      inFile = whole.units.map((unit) => unit.name);
    await release(locked, { plan, whole, facts, readImage, project: { name, services: {} }, inFile, risks: [] }, flags);
    if (flags.dryRun === true) console.log(`${namespace} can be rolled back. Nothing was changed.`);
    return plan;
  });
}

/** Works without a cluster too, and reads only the images that are running or in the user's Docker. */
async function print(
  compose: Compose,
  project: Project,
  services: readonly string[],
  flags: DeployFlags,
): Promise<void> {
  let namespace = objectName(project.name);
  const ask = async (): Promise<ClusterFacts> => {
    namespace = await namespaceFor(clientFor(flags), project.name);
    return askCluster(clientFor(flags), namespace);
  };
  const facts = await ask().catch((error: Error) => ({
    installed: [],
    pods: [],
    choice: { whyNot: error.message },
    ingressHasPort80: false,
    hasComposeFeatures: false,
    hasOneNode: false,
    trialNamespace: namespace,
  }));
  const configs = new Map<string, KnownConfig | undefined>();
  for (const name of services) {
    const live = workloadsIn(facts.installed).find(({ metadata }) => metadata.name === objectName(name));
    configs.set(name, (await inspectLocal(imageNameOf(project, name)))?.config ?? notesOf(live)?.config);
  }
  const surroundings = {
    ...(await surroundingsOf(compose, project, facts)),
    isPortable: true,
    configOf: (name: string) => configs.get(name),
  };
  const translation = translate({ ...project, name: namespace }, surroundings),
    plan = partOf(translation.plan, services);
  refuse(translation.refusals);
  translation.warnings.forEach(warn);
  announceVolumes(
    plan.claims.filter((claim) => findIn(facts.installed, claim) === undefined),
    facts.choice,
  );
  for (const name of services) {
    const { build, depends_on: dependencies } = project.services[name] ?? {},
      image = imageNameOf(project, name);
    if (build !== undefined) warn(`services.${name}.build: build and push ${image} before you apply this`);
    if (configs.get(name) === undefined && !image.startsWith('shoal.dev/'))
      warn(`services.${name}.image: your Docker lacks ${image}, so its volumes and health check are left out`);
    if (dependencies !== undefined)
      warn(`services.${name}.depends_on: manifests have no order, so it may start before its dependencies`);
  }
  console.log(
    [namespaceOf(plan), ...objectsOf(plan)]
      .map((object) => stringify(object, { version: '1.1' }))
      .join('---\n')
      .trimEnd(),
  );
}
