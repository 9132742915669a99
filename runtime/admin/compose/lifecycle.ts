// Stops and starts services in the order of `depends_on`.

import { at } from '../../../cluster/objects/fields.ts';
import { endOf } from '../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../cluster/objects/kinds/job.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { waitNotices } from '../../client/progress.ts';
import { kinds, podKind, replicaSetKind, write } from '../deploy/live/installed.ts';
import { hasOneOff } from '../deploy/releases/migrations.ts';
import { readReleases } from '../deploy/releases/release-store.ts';
import { codeOrderOf, currentUnits, releaseAt } from '../deploy/releases/releases.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import { isWorthAwaiting, mayRun, partsOf, podsOf, startWorkload, stopWorkload } from '../deploy/live/stop.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import { jobVerdict, rolloutVerdict } from '../deploy/live/verdict.ts';
import type { Verdict } from '../deploy/live/verdict.ts';
import { untilChanged } from '../deploy/live/watching.ts';
import { removePartialCopies } from './claim-place.ts';
import { labelsOf, refuseUnfinishedImports, servicesOf } from './project.ts';
import type { LiveProject, LiveService } from './project.ts';
import { isDaemonSet, isServer } from '../../../cluster/objects/records/projects/servers.ts';
import { notesOf } from '../deploy/translate/deployed.ts';

const pollMs = 500;
/** As long as `shoal deploy` waits for a service by default. */
const startMsMax = 10 * 60_000;

type Dependencies = (label: string) => Unit['after'];

/** As they were deployed, whatever the file says now. */
async function dependenciesOf({ client, namespace }: LiveProject): Promise<Dependencies> {
  return dependenciesIn(await readReleases(client, namespace));
}

function dependenciesIn(all: Releases): Dependencies {
  const current = currentUnits(all);
  return (label) => current.find(({ workload }) => labelsOf(workload as KubeObject).includes(label))?.after ?? [];
}

/** Runs `work` for each service once it is done for those that `first` names. Lets all of them end before it fails. */
async function inOrder(
  services: readonly LiveService[],
  first: (service: LiveService, other: LiveService) => boolean,
  work: (service: LiveService) => Promise<void>,
): Promise<void> {
  const begun = new Map<LiveService, Promise<void>>();
  function begin(service: LiveService): Promise<void> {
    const running =
      begun.get(service) ??
      Promise.all(services.filter((other) => first(service, other)).map(begin)).then(() => work(service));
    begun.set(service, running);
    return running;
  }
  for (const result of await Promise.allSettled(services.map(begin)))
    if (result.status === 'rejected') throw result.reason;
}

export interface StopOptions {
  /** Shortens the time before a container is killed. */
  readonly graceSeconds?: number | undefined;
  done(text: string): void;
}

export async function stopServices(
  project: LiveProject,
  services: readonly LiveService[],
  { graceSeconds, done }: StopOptions,
): Promise<void> {
  const { client } = project,
    after = await dependenciesOf(project);
  /** A Job stays, so that it can be started again. */
  async function halt(workload: KubeObject): Promise<void> {
    const { name } = workload.metadata;
    const notice = waitNotices();
    function waiting(waitedMs: number, { spec }: Pod): void {
      const seconds = Math.min(graceSeconds ?? Infinity, spec.terminationGracePeriodSeconds ?? 30);
      notice(waitedMs, `${name}: stopping, which may take up to ${seconds} s`);
    }
    if (isServer(workload)) return stopWorkload(client, workload, startMsMax, waiting);
    if (endOf(workload as Job) === null) await client.patch(workload, { spec: { suspend: true } });
    await untilChanged(client, partsOf(workload), { pollMs }, async (waitedMs) => {
      const left = (await podsNow(project, workload)).find(mayRun);
      if (left === undefined) return true;
      if (waitedMs() >= startMsMax) throw new Error(`${name} has not stopped; see \`shoal status\`, and try again`);
      waiting(waitedMs(), left);
      return false;
    });
  }
  async function hurry(workload: KubeObject, halting: Promise<void>): Promise<void> {
    const isOver = halting.then(Boolean, Boolean).then(() => true);
    // With 0, the pod would be forgotten before its container has stopped.
    const query = `gracePeriodSeconds=${Math.max(1, graceSeconds ?? 0)}`;
    while (!(await Promise.race([isOver, computer().sleep(pollMs / 2)])))
      for (const { metadata } of await podsNow(project, workload))
        if (metadata.deletionTimestamp !== undefined)
          await client
            .request('DELETE', `/api/v1/namespaces/${project.namespace}/pods/${metadata.name}?${query}`)
            .catch(nullIfMissing);
  }
  await inOrder(
    services,
    (service, other) => after(other.label).some(({ name }) => name === service.label),
    async ({ name, workloads }) => {
      await Promise.all(
        workloads.flatMap((workload) => {
          const halting = halt(workload);
          return graceSeconds === undefined ? [halting] : [halting, hurry(workload, halting)];
        }),
      );
      const lost = await Promise.all(workloads.filter(isDaemonSet).map((workload) => podsNow(project, workload)));
      const nodes = [...new Set(lost.flat().flatMap((pod) => (mayRun(pod) && pod.spec.nodeName) || []))];
      const exception = nodes.length === 0 ? '' : `; on ${nodes.sort().join(', ')} it stops when the node returns`;
      if (workloads.length > 0) done(`${name}: stopped${exception}`);
    },
  );
}

async function podsNow({ client, namespace }: LiveProject, workload: KubeObject): Promise<Pod[]> {
  return podsOf(workload, (await client.list<Pod>(podKind, { namespace })).items);
}

/** Returns these services, and all that they depend on. */
export async function withDependencies(project: LiveProject, services: readonly LiveService[]): Promise<LiveService[]> {
  const after = await dependenciesOf(project),
    labels = new Set(services.map(({ label }) => label));
  for (const label of labels) for (const { name } of after(label)) labels.add(name);
  return (await servicesOf(project)).filter(({ label }) => labels.has(label));
}

/** Returns `services` plus the running services that depend on them with `restart: true`, directly or transitively. */
export async function withFollowers(project: LiveProject, services: readonly LiveService[]): Promise<LiveService[]> {
  const [after, all] = await Promise.all([dependenciesOf(project), servicesOf(project)]);
  const labels = new Set(services.map(({ label }) => label));
  const running = all.filter(({ pods }) => pods.some(isWorthAwaiting));
  for (const label of labels)
    for (const other of running)
      if (after(other.label).some(({ name, restarts }) => restarts && name === label)) labels.add(other.label);
  return all.filter(({ label }) => labels.has(label));
}

/** Resolves once each is ready. A one-off runs again, and is waited for only if another service needs it complete. */
export async function startServices(
  project: LiveProject,
  services: readonly LiveService[],
  done: (text: string) => void,
): Promise<void> {
  const [{ items: claims }, releases] = await Promise.all([
    project.client.list(kinds.claim, { namespace: project.namespace }),
    readReleases(project.client, project.namespace),
    refuseUnfinishedImports(project, services),
  ]);
  await removePartialCopies(
    project,
    services.flatMap(({ workloads }) => workloads),
    claims,
  );
  const after = dependenciesIn(releases);
  const needs = (service: LiveService, other: LiveService): boolean =>
    after(service.label).some(({ name, needsHealth }) => name === other.label && needsHealth);
  await inOrder(services, needs, async (service) => {
    const obstacle = service.workloads.map((each) => whyNotRun(each, releases)).find(Boolean);
    if (obstacle !== undefined) {
      done(`${service.name}: not run, because ${obstacle}`);
      return;
    }
    const isNeeded = services.some((other) => needs(other, service));
    for (const workload of service.workloads) await start(project, workload);
    const verdicts = await Promise.all(service.workloads.map((each) => untilUp(project, each, isNeeded)));
    const failure = verdicts.find(({ state }) => state !== 'done');
    if (failure !== undefined)
      throw new Error(`${service.name} did not start: ${failure.text}; see \`shoal compose logs ${service.name}\``);
    done(`${service.name}: ${verdicts[0]?.text}`);
  });
}

/** A one-off runs only under its own release, and so not while the project is between two that differ in it. */
export function whyNotRun(workload: KubeObject, all: Releases): string | undefined {
  if (notesOf(workload)?.job !== undefined) return 'it is a job';
  if (notesOf(workload)?.hookOf !== undefined) return 'only a deployment runs a hook';
  if (workload.kind !== 'Job' || all.releases.length === 0) return undefined;
  const isCurrent = hasOneOff(currentUnits(all), workload);
  const target = releaseAt(all, all.operation?.target);
  if (target !== undefined)
    return isCurrent && hasOneOff(target.units, workload) ? undefined : 'a deployment that changes it is unfinished';
  if (isCurrent) return undefined;
  const order = codeOrderOf(all, all.current);
  const isNewer = all.releases.some(({ number, units }) => number > order && hasOneOff(units, workload));
  return isNewer ? 'its version was rolled back' : 'it is not part of the current release';
}

async function start(project: LiveProject, workload: KubeObject): Promise<void> {
  const { client } = project,
    live = await client.get(workload);
  if (live === null) return;
  if (isServer(workload)) await startWorkload(client, live as Deployment);
  else if (endOf(live as Job) !== null) await write(client, copyOfJob(live));
  else if (at(live, 'spec.suspend') === true) await client.patch(live, { spec: { suspend: false } });
}

/** Without what the cluster has added, so that it can be created again. */
export function copyOfJob(live: KubeObject): Manifest {
  const { name, namespace, labels, annotations } = live.metadata,
    { selector: _generated, template, ...spec } = (live as Job).spec;
  const own = Object.entries(template.metadata?.labels ?? {}).filter(
    ([key]) => !/(job-name|controller-uid)$/.test(key),
  );
  const fresh = { ...template, metadata: { ...template.metadata, labels: Object.fromEntries(own) } };
  const metadata = { name, namespace, labels, annotations };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: { ...spec, template: fresh } };
}

async function untilUp(project: LiveProject, workload: KubeObject, mustComplete: boolean): Promise<Verdict> {
  const { client, namespace } = project;
  const notice = waitNotices();
  return untilChanged<Verdict>(client, partsOf(workload), { pollMs }, async (waitedMs) => {
    const live = await client.get(workload);
    if (live === null) return { state: 'failed', text: `its ${workload.kind} was deleted meanwhile` };
    const { items: sets } = await client.list<ReplicaSet>(replicaSetKind, { namespace });
    const pods = await podsNow(project, workload),
      isJob = workload.kind === 'Job';
    const verdict = isJob ? jobVerdict(live as Job, pods) : rolloutVerdict(live as Deployment, sets, pods);
    if (isJob && !mustComplete && verdict.isRunning === true) return { ...verdict, state: 'done' };
    if (verdict.state === 'done' || verdict.state === 'failed' || waitedMs() > startMsMax) return verdict;
    const text = verdict.isReady === true ? 'checking that it stays ready' : verdict.text;
    notice(waitedMs(), `${workload.metadata.name}: ${text}`);
    return undefined;
  });
}
