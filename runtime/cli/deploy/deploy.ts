// `shoal deploy`: reads the project, checks it, pins its images and rolls it out.

import { stringify } from 'yaml';
import { listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { createClient } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { openCompose } from '../../admin/deploy/compose.ts';
import type { Compose, ComposeFlags } from '../../admin/deploy/compose.ts';
import { begun, finished, readHistory, rollbackTarget, writeHistory } from '../../admin/deploy/history.ts';
import { imageNameOf, pinImages } from '../../admin/deploy/images.ts';
import { findIn, listInstalled, replicaSetKind } from '../../admin/deploy/installed.ts';
import { displacedBy, leftoversOf, unusedClaims } from '../../admin/deploy/leftovers.ts';
import { preflight } from '../../admin/deploy/preflight.ts';
import { rollOut } from '../../admin/deploy/rollout.ts';
import { stopWorkload } from '../../admin/deploy/stop.ts';
import { settleClass } from '../../admin/deploy/storage-class.ts';
import type { ClassChoice } from '../../admin/deploy/storage-class.ts';
import { askCluster, surroundingsOf } from '../../admin/deploy/surroundings.ts';
import type { ClusterFacts } from '../../admin/deploy/surroundings.ts';
import { manager, objectName } from '../../admin/deploy/translate/context.ts';
import type { Surroundings } from '../../admin/deploy/translate/context.ts';
import type { Project } from '../../admin/deploy/translate/project.ts';
import { namespaceOf, objectsOf, translate } from '../../admin/deploy/translate/translate.ts';
import type { Plan } from '../../admin/deploy/translate/translate.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { createHttpTransport } from '../../client/transport.ts';
import { pushUntagged } from '../image-push.ts';
import { createProgress } from '../progress.ts';
import { addressLines, failureText, warn } from './report.ts';
import { withProjectLock } from '../../admin/deploy/lock.ts';

export interface DeployFlags extends ClientFlags, ComposeFlags {
  readonly pull?: boolean;
  readonly prune?: boolean;
  readonly dryRun?: boolean;
  readonly rollback?: boolean;
  readonly print?: boolean;
  readonly timeout: number;
}

const clientFor = (flags: ClientFlags): Client => createClient(createHttpTransport(endpointOf(flags)), manager);

const lockOptions = { holder: 'shoal deploy', waiting: console.error };

export async function deploy(flags: DeployFlags): Promise<void> {
  if (flags.rollback === true) return rollBack(flags);
  const compose = await openCompose(flags),
    project = await compose.read();
  if (Object.keys(project.services ?? {}).length === 0)
    throw new Error('the project has no services; if they have profiles, name one with --profile');
  if (flags.print === true) return print(compose, project, flags);
  const client = clientFor(flags),
    facts = await askCluster(client, objectName(project.name));
  const { installed, choice } = facts,
    surroundings = await surroundingsOf(compose, project, facts);
  const draft = checkedPlan(project, surroundings);
  refuse(await preflight(client, draft, installed));
  if (flags.dryRun === true) {
    announceVolumes(draft, installed, choice);
    return console.log(`${draft.units.map(({ name }) => name).join(', ')} can be deployed. Nothing was changed.`);
  }
  const pinned = await pinImages(client, compose, project, {
    running: installed.flatMap((object) =>
      listAt(object, 'spec.template.spec.containers').map((each) => textAt(each, 'image')),
    ),
    pull: flags.pull === true,
    push: (image) => pushUntagged(image, flags),
    warn,
  });
  if ((await client.get(namespaceOf(draft))) === null) await client.create(namespaceOf(draft));
  const mustAsk = choice.isTentative === true && draft.claims.some((claim) => findIn(installed, claim) === undefined);
  const settled = mustAsk ? await settleClass(client, draft.namespace) : choice;
  const { plan } = translate(project, {
    ...surroundings,
    className: settled.className,
    imageOf: (service) => pinned.get(imageNameOf(project, service)) ?? '',
  });
  announceVolumes(plan, installed, settled);
  await withProjectLock(client, plan.namespace, lockOptions, (locked) =>
    release(locked, { plan, recorded: plan }, flags, compose.allServices),
  );
}

function checkedPlan(project: Project, surroundings: Surroundings): Plan {
  const { plan, refusals, warnings } = translate(project, surroundings);
  refuse(refusals);
  warnings.forEach(warn);
  return plan;
}

function refuse(refusals: readonly string[]): void {
  if (refusals.length > 0)
    throw new Error(["this can't be deployed, and nothing was changed:", ...refusals].join('\n  '));
}

function announceVolumes({ claims }: Plan, installed: readonly KubeObject[], choice: ClassChoice): void {
  for (const claim of claims.filter((each) => findIn(installed, each) === undefined)) {
    const className = textAt(claim, 'spec.storageClassName'),
      size = textAt(claim, 'spec.resources.requests.storage');
    const key = `volumes.${claim.metadata.name}`,
      condition = choice.isTentative === true && className === choice.className ? ' if the nodes can hold copies' : '';
    if (className === '') warn(`${key}: not replicated, so its data depends on one node: ${choice.whyNot}`);
    else console.error(`${key}: new, ${className}${condition}, ${size} (x-shoal.size sets that)`);
  }
}

/** Works without a cluster too. */
async function print(compose: Compose, project: Project, flags: DeployFlags): Promise<void> {
  const ask = async (): Promise<ClusterFacts> => askCluster(clientFor(flags), objectName(project.name));
  const facts = await ask().catch((error: Error) => ({
    installed: [],
    choice: { whyNot: error.message },
    ingressHasPort80: false,
  }));
  const plan = checkedPlan(project, { ...(await surroundingsOf(compose, project, facts)), isPortable: true });
  announceVolumes(plan, facts.installed, facts.choice);
  for (const [name, { build, depends_on: dependencies }] of Object.entries(project.services)) {
    if (build !== undefined)
      warn(`services.${name}.build: build and push ${imageNameOf(project, name)} before you apply this`);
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

/** Needs no compose file if the project is named. One-off services don't run again: an old migration could do harm. */
async function rollBack(flags: DeployFlags): Promise<void> {
  const namespace = objectName(flags.projectName ?? (await (await openCompose(flags)).read()).name);
  const client = clientFor(flags),
    units = rollbackTarget(await readHistory(client, namespace));
  if (units === undefined) throw new Error(`the project ${namespace} has no earlier deployment that succeeded`);
  const installed = await listInstalled(client, namespace);
  const plan = { namespace, claims: [], units: units.filter(({ workload }) => workload.kind !== 'Job') };
  refuse(await preflight(client, plan, installed));
  if (flags.dryRun === true) return console.log(`${namespace} can be rolled back. Nothing was changed.`);
  await withProjectLock(client, namespace, lockOptions, (locked) =>
    release(locked, { plan, recorded: { ...plan, units } }, flags, async () => []),
  );
}

interface Release {
  readonly plan: Plan;
  /** The plan, with the services that aren't rolled out. */
  readonly recorded: Plan;
}

/** `inFile` lists the services that are in the file, whatever their profile. */
async function release(
  client: Client,
  { plan, recorded }: Release,
  flags: DeployFlags,
  inFile: () => Promise<string[]>,
): Promise<void> {
  const { namespace } = plan,
    progress = createProgress();
  const before = await readHistory(client, namespace),
    during = begun(before, recorded);
  await writeHistory(client, namespace, during);
  // Another command may have changed the project while this one waited for the lock.
  const installed = await listInstalled(client, namespace);
  const gone = [...leftoversOf(recorded, installed, []).departed];
  const kept = gone.length === 0 ? [] : (await inFile()).map(objectName);
  const orphans = gone.flatMap(([service, objects]) => (kept.includes(service) ? [] : objects));
  for (const workload of displacedBy(plan, orphans, installed)) {
    progress.note(`${workload.metadata.name}: stopping it first, because another service takes over its volume`);
    await stopWorkload(client, workload, flags.timeout);
  }
  const failure = await rollOut(client, plan, {
    installed,
    timeoutMs: flags.timeout,
    done: progress.done,
    // A line that wraps can't be rewritten.
    step: (text) => progress.step(process.stdout.isTTY ? text.slice(0, (process.stdout.columns || 80) - 3) : text),
    warn: (text) => progress.note(`warning: ${text}`),
  });
  if (failure !== null) {
    if (process.stdout.isTTY) console.log();
    throw new Error(
      await failureText(flags, namespace, failure, during.isUnfinished === true && before.current !== undefined),
    );
  }
  const history = finished(before, recorded);
  await writeHistory(client, namespace, history);
  const revisions = await client.list(replicaSetKind, { namespace });
  const { outdated, departed } = leftoversOf(recorded, await listInstalled(client, namespace), [revisions, history]);
  for (const object of outdated) await client.delete(object);
  for (const [service, objects] of [...departed].filter(([name]) => !kept.includes(name))) {
    if (flags.prune === true) for (const object of objects) await client.delete(object);
    console.log(
      flags.prune === true
        ? `${service}: removed`
        : `${service} is no longer part of the project, but still there; --prune removes it`,
    );
  }
  for (const name of unusedClaims(await listInstalled(client, namespace)))
    console.log(`The volume ${name} is unused. To delete its data: kubectl -n ${namespace} delete pvc ${name}`);
  for (const line of await addressLines(client, plan)) console.log(line);
}
