// `shoal deploy`: reads the project and decides what to deploy, roll back or print.

import { once } from 'node:events';
import { stringify } from 'yaml';
import type { Client } from '../../../sdk/client.ts';
import { readAccounts } from '../../admin/compose/image-accounts.ts';
import { guestCannotRun, refuseManualRun } from '../../admin/compose/run-pod.ts';
import { isUnnamedClaim } from '../../admin/compose/run-volumes.ts';
import { projectClient } from '../../admin/deploy/live/client.ts';
import type { PatientClient } from '../../admin/deploy/live/client.ts';
import { openCompose, withAllProfiles } from '../../admin/deploy/compose/compose.ts';
import type { Compose } from '../../admin/deploy/compose/compose.ts';
import { exportOf } from '../../admin/deploy/live/exports.ts';
import { namespaceFor, requireOwnNamespace } from '../../admin/deploy/live/history.ts';
import { findIn, workloadsIn, write } from '../../admin/deploy/live/installed.ts';
import { dataElsewhere } from '../../admin/deploy/changes/local-data.ts';
import { localEdits } from '../../admin/deploy/changes/local-edits.ts';
import { askBuilder } from '../../admin/deploy/images/build-images.ts';
import { buildsEverything } from '../../admin/deploy/images/image-decisions.ts';
import { inspectLocal } from '../../admin/deploy/images/local-images.ts';
import { withProjectLock } from '../../admin/deploy/live/lock.ts';
import { commitIn } from '../../admin/deploy/releases/origin.ts';
import { checkDraft, partOf, prepare, withUnits } from '../../admin/deploy/prepare.ts';
import type { Prepared } from '../../admin/deploy/prepare.ts';
import { openReleases, readReleases } from '../../admin/deploy/releases/release-store.ts';
import { deployedUnits } from '../../admin/deploy/releases/releases.ts';
import type { Request } from '../../admin/deploy/request.ts';
import { refuse } from '../../admin/deploy/request.ts';
import { needsSeed } from '../../admin/deploy/rollout/rollout.ts';
import { selectServices } from '../../admin/deploy/compose/selection.ts';
import { leftOutFiles, overruledFiles, stragglersOf } from '../../admin/deploy/sources/left-out.ts';
import { checkoutIds } from '../../admin/deploy/sources/checkout-ids.ts';
import { checkoutOf, serviceNamed, withLastFiles, withSources } from '../../admin/deploy/sources/record.ts';
import { askCluster, factsWithoutCluster, surroundingsOf } from '../../admin/deploy/surroundings.ts';
import type { ClusterFacts } from '../../admin/deploy/surroundings.ts';
import { objectName } from '../../admin/deploy/translate/context.ts';
import type { Manifest } from '../../admin/deploy/translate/context.ts';
import { guestsOf, notesOf } from '../../admin/deploy/translate/deployed.ts';
import type { KnownConfig } from '../../admin/deploy/translate/deployed.ts';
import { imageNameOf } from '../../admin/deploy/translate/project.ts';
import { namespaceOf, objectsOf, translate } from '../../admin/deploy/translate/translate.ts';
import type { Plan } from '../../admin/deploy/translate/translate.ts';
import type { Unit } from '../../admin/deploy/translate/workload.ts';
import { newBlanks } from '../../admin/deploy/variables/blanks.ts';
import { usageOf } from '../../admin/deploy/variables/usage.ts';
import { vanishingValues } from '../../admin/deploy/variables/vanishing.ts';
import { openWithStored } from '../../admin/deploy/variables/with-stored.ts';
import { rollbackTarget } from '../../admin/deploy/releases/way-back.ts';
import { ahead } from '../../client/at-once.ts';
import { computer } from '../../client/computer.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { pushUntagged } from '../image/image-push.ts';
import { createProgress } from '../../client/progress.ts';
import { afterError, afterFailure } from '../../admin/deploy-steps/auto-rollback.ts';
import type { Interruption } from '../../admin/deploy-steps/auto-rollback.ts';
import type { DeployFlags } from '../../admin/deploy-steps/flags.ts';
import { keptVolumeWarnings } from './kept-volumes.ts';
import { nameFilesRead } from './files-read.ts';
import { checkFiles, checkProfiles } from './left-out.ts';
import { announceVolumes, folderQuestion } from '../../admin/deploy-steps/plan.ts';
import { objectsForNewCluster } from './print-new.ts';
import { warnOnce } from './repeated-warnings.ts';
import { release } from '../../admin/deploy-steps/release.ts';
import { addressLines, askForDomains, reportDomains, warn } from '../../admin/deploy-steps/report.ts';
import { shortageWarnings } from './shortages.ts';
import { rollBackProject } from '../../admin/deploy-steps/rollback.ts';
import { checkStored, openIfReachable } from './stored-variables.ts';
import { settleCheckout } from './takeover.ts';
import { checkVanishing, harmsPreview, warnOfVanishing } from './vanishing.ts';

const clientFor = (flags: ClientFlags): Client => projectClient(endpointOf(flags));

export async function deploy(flags: DeployFlags): Promise<void> {
  if (flags.point !== undefined && flags.data !== true) throw new WrongCall('--point needs --rollback --data');
  if (flags.nodes !== undefined && flags.print !== true) throw new WrongCall('--nodes needs --print');
  if (flags.rollback === true) return rollBack(flags);
  if (flags.data === true) throw new WrongCall('--data needs --rollback');
  if (flags.releaseVariables === true) throw new WrongCall('--release-variables needs --rollback');
  if (flags.to !== undefined) throw new WrongCall('--to needs --rollback');
  if (flags.nodes !== undefined)
    return printObjects(await objectsForNewCluster(await openCompose(flags), flags, flags.nodes));
  if (flags.print === true) return print(await openIfReachable(flags), flags);
  const compose = await openWithStored(flags, () => clientFor(flags));
  const plan = await withPrepared(compose, flags, undefined, async (_client, prepared, releaseIt) => {
    await releaseIt(prepared.plan);
    const names = new Set(prepared.plan.units.flatMap(({ name, workload }) => [name, ...guestsOf(workload)]));
    if (flags.dryRun === true) computer().console.log(`${[...names].join(', ')} can be deployed. Nothing was changed.`);
    return prepared.plan;
  });
  const [shortages] = await Promise.all([
    shortageWarnings(clientFor(flags), plan.namespace),
    sayAddresses(flags, plan),
  ]);
  shortages.forEach(warn);
}

/** Deploys what a service depends on, and what a container of it needs. The unit has a seed if its volumes may be new. */
export function prepareRun(
  compose: Compose,
  service: string,
  flags: DeployFlags,
): Promise<{ unit: Unit; claims: readonly Manifest[] }> {
  return withPrepared(
    compose,
    { ...flags, services: [service] },
    service,
    async (client, { plan, facts }, releaseIt) => {
      const unit = plan.units.find(({ name }) => name === objectName(service));
      if (unit === undefined) throw new Error(guestCannotRun(service));
      refuseManualRun(unit.workload);
      // As in Compose, `run` leaves out the hooks of its own service.
      const needed = withUnits(
        plan,
        plan.units.filter(({ name, workload }) => name !== unit.name && notesOf(workload)?.hookOf !== unit.name),
      );
      const isNeeded = (claim: Manifest): boolean =>
        needed.claims.includes(claim) || (!isUnnamedClaim(claim) && findIn(facts.installed, claim) === undefined);
      await releaseIt({ ...needed, claims: plan.claims.filter(isNeeded) });
      for (const secret of unit.secrets) await write(client, secret);
      return { unit: needsSeed(unit, facts.installed) ? unit : { ...unit, seed: undefined }, claims: plan.claims };
    },
  );
}

/** Prepares the services under the project's lock. `work` decides which part of the plan to release. */
async function withPrepared<T>(
  compose: Compose,
  flags: DeployFlags,
  oneOff: string | undefined,
  work: (locked: Client, prepared: Prepared, releaseIt: (plan: Plan) => Promise<void>) => Promise<T>,
): Promise<T> {
  const { project, services } = await selectServices(compose, flags),
    isForRun = oneOff !== undefined;
  const endpoint = endpointOf(flags);
  const client = projectClient(endpoint);
  const usualName = objectName(project.name);
  const [namespace, usualNamespace, usage, commit, ids, checkout] = await Promise.all([
    namespaceFor(client, project.name),
    client.get(namespaceOf({ namespace: usualName })).catch(() => null),
    usageOf(compose),
    commitIn(compose.directory),
    checkoutIds(compose.directory),
    compose.read().then(async (active) => checkoutOf(compose, await withAllProfiles(compose, active), flags)),
  ]);
  const isKnownToExist = namespace === usualName && usualNamespace !== null;
  const { build = true, unset = [] } = flags;
  const hasBuilds = services.some((name) => project.services[name]?.build !== undefined);
  const willBuild = hasBuilds && buildsEverything(build) && flags.dryRun !== true;
  const request: Request = {
    compose,
    project,
    namespace,
    usage,
    services,
    push:
      flags.dryRun === true
        ? undefined
        : (images) =>
            pushUntagged(
              images,
              flags,
              namespace,
              createProgress(isForRun ? computer().process.stderr : computer().process.stdout),
            ),
    build,
    builder: willBuild ? askBuilder() : undefined,
    oneOff,
    readAccounts: (where, ...args) => readAccounts({ client, endpoint, namespace: where }, ...args),
    ask: flags.dryRun === true ? undefined : folderQuestion(flags),
    pull: flags.pull === true,
    recreate: flags.forceRecreate === true,
    timeoutMs: flags.timeout,
    step: computer().console.error,
  };
  const target = namespaceOf({ namespace });
  if (flags.dryRun !== true && !isKnownToExist && (await client.get(target)) === null) {
    const { plan } = await checkDraft(client, request);
    checkVanishing(await newBlanks(request, { usage, plan, installed: [], before: [] }), unset);
    await client.apply(target);
  }
  return changeProject(endpoint, namespace, flags, async (locked, interruption) => {
    // None of these writes, so they needn't wait for the check that the namespace is still this project's.
    const reading = ahead(Promise.all([checkDraft(locked, request), openReleases(locked, namespace, project.name)]));
    await requireOwnNamespace(locked, project.name, namespace);
    const [draft, store] = await reading;
    const { installed } = draft.facts;
    const { isProtected } = draft.facts;
    const before = deployedUnits(store.get());
    const settled = await settleCheckout({ checkout, ids, facts: draft.facts, releases: store.get() }, flags);
    // `run` leaves the deployment of its own service as it is, and may get values from --env.
    const deployed = services.filter((name) => name !== oneOff);
    if (before.length === 0 && deployed.length > 0) await nameFilesRead(compose, flags);
    checkStored(compose, installed, project.name, flags);
    const comparison = { usage, plan: draft.plan, installed, before };
    const isWhole = !flags.services?.length;
    const isAffected = ({ name }: Unit): boolean =>
      services.map(objectName).includes(name) || (isWhole && serviceNamed(checkout, name) === undefined);
    const affected = before.filter(isAffected).map((unit) => withLastFiles(unit, store.get()));
    if (isProtected)
      checkFiles([...leftOutFiles(checkout, affected), ...overruledFiles(checkout, affected)], unset, isForRun);
    const lost = vanishingValues(comparison, deployed);
    const blanks = (await newBlanks(request, comparison)).filter(
      ({ variable, service }) => !lost.some((each) => each.variable === variable && each.service === service),
    );
    const vanishing = [...lost, ...blanks];
    checkVanishing(isProtected ? vanishing : vanishing.filter(harmsPreview), unset);
    if (isForRun && isProtected) warnOfVanishing(vanishingValues(comparison, [oneOff]));
    const prepared = await prepare(locked, request, draft);
    if (!isForRun && isProtected)
      checkProfiles(stragglersOf(checkout, { before, planned: prepared.plan.units, installed }), isWhole, unset);
    return work(locked, prepared, async (chosen) => {
      const plan = { ...chosen, units: chosen.units.map((unit) => withSources(unit, checkout, before)) };
      const newClaims = plan.claims.filter((claim) => findIn(prepared.facts.installed, claim) === undefined);
      const { risks, warnings } = await dataElsewhere(locked, newClaims, {
        project: project.name,
        directory: compose.directory,
        mounts: compose.spelledMounts,
        nodes: prepared.facts.nodes,
        isPreview: prepared.facts.isPreview,
      });
      // Scripts call `run` often, so it repeats only what concerns the files that its command sees.
      const relevant = prepared.warnings.filter(
        (text) => !isForRun || prepared.keyOf(text).startsWith(`services.${oneOff}.volumes`),
      );
      const isRoutine = store.get().operation === undefined && workloadsIn(prepared.facts.installed).length > 0;
      const warned = warnOnce(relevant, prepared.facts.choices, {
        showsAll: isForRun || flags.dryRun === true || !isRoutine,
        isPartial: plan.units.length < prepared.whole.units.length,
      });
      const choices = { ...prepared.choices, ...settled, ...(!isForRun && warned) };
      [...warnings, ...(await keptVolumeWarnings(locked, namespace, newClaims))].forEach(warn);
      const workloads = prepared.plan.units.map(({ workload }) => workload);
      if (flags.dryRun !== true)
        (await localEdits(locked, namespace, compose.directory, workloads, prepared.facts)).forEach(warn);
      announceVolumes(newClaims, prepared.choice);
      const inFile = (await compose.allServices()).map(objectName);
      const next = { ...prepared, choices, plan, store, project, inFile, risks, isForRun, commit };
      const earlier = store.get().operation;
      const failure = await release(locked, next, flags).catch((error: unknown) => {
        const hasBegun = !isForRun && store.get().operation !== earlier;
        throw hasBegun ? afterError(error, next, flags) : error;
      });
      if (failure !== null) throw await afterFailure({ client: locked, next, failure, flags, interruption });
    });
  });
}

/** Runs `work` under the project's lock. */
async function changeProject<T>(
  endpoint: Endpoint,
  namespace: string,
  flags: DeployFlags,
  work: (locked: PatientClient, interruption: Interruption) => Promise<T>,
): Promise<T> {
  const interrupted = new AbortController();
  const interruption = { signal: interrupted.signal, advice: 'run the command again to finish' };
  if (flags.dryRun === true) return work({ ...projectClient(endpoint), extendPatience: () => undefined }, interruption);
  const ended = new AbortController();
  const result = await withProjectLock(
    endpoint,
    namespace,
    { holder: 'shoal deploy', waiting: computer().console.error },
    (locked) =>
      Promise.race([
        work(locked, interruption),
        once(computer().process, 'SIGINT', { signal: ended.signal }).then(() => {
          interrupted.abort();
          return null;
        }),
      ]),
  ).finally(() => ended.abort());
  if (result === null) {
    computer().console.error(`\nInterrupted. What has begun goes on in the cluster; ${interruption.advice}.`);
    return computer().process.exit(130);
  }
  return result;
}

async function sayAddresses(flags: DeployFlags, plan: Plan): Promise<void> {
  if (flags.dryRun === true) return;
  const client = clientFor(flags);
  const domains = ahead(askForDomains(client, plan));
  for (const line of await addressLines(client, plan)) computer().console.log(line);
  await reportDomains(client, plan, await domains);
}

/** Runs `shoal deploy --rollback`. It reads the compose file only if the flags don't name the project. */
async function rollBack(flags: DeployFlags): Promise<void> {
  if (flags.services?.length) throw new WrongCall('--rollback takes the whole project back, so it takes no services');
  const name = flags.projectName ?? (await (await openCompose(flags)).projectName());
  const endpoint = endpointOf(flags);
  const client = projectClient(endpoint),
    namespace = await namespaceFor(client, name);
  // The lock needs the namespace.
  const { number } = rollbackTarget(await readReleases(client, namespace), namespace, flags.to);
  const restored = await changeProject(endpoint, namespace, flags, async (locked) => {
    await requireOwnNamespace(locked, name, namespace);
    return rollBackProject(locked, { project: name, namespace, expected: number }, flags);
  });
  await sayAddresses(flags, restored);
}

/** Works without a cluster too, and reads only the images that are running or in the user's Docker. */
async function print(compose: Compose, flags: DeployFlags): Promise<void> {
  const { project, services } = await selectServices(compose, flags);
  let namespace = objectName(project.name);
  const ask = async (): Promise<ClusterFacts> => {
    namespace = await namespaceFor(clientFor(flags), project.name);
    return askCluster(clientFor(flags), namespace);
  };
  const facts = await ask().catch((error: Error) => factsWithoutCluster(namespace, { whyNot: error.message }));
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
  printObjects([namespaceOf(plan), ...plan.claims.flatMap((claim) => exportOf(plan, claim) ?? []), ...objectsOf(plan)]);
}

function printObjects(objects: readonly Manifest[]): void {
  const documents = objects.map((object) => stringify(object, { version: '1.1', compat: 'core' }));
  computer().console.log(documents.join('---\n').trimEnd());
}
