// Infers a cluster from the jobs that ran on it. What they never used at once stays unseen.

import { gpuResource } from '../../../../actors/leader/scheduler/policies.ts';
import { capacityOf, hostnameLabel } from '../../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../../scenario/file/nodes.ts';
import { plural } from '../../../scenario/output/table.ts';
import { BadInput } from '../../../world/artefact.ts';
import { greatest } from './job-log.ts';
import type { LogFiles, LoggedJob } from './job-log.ts';
import { sacctCommand } from './sacct.ts';
import { expandHostlist } from './slurm-cells.ts';
import { sum } from '../../../../cluster/sum.ts';

/** The hosts that a job ran on. Null unless the log lists as many nodes as the job had. */
export function hostsOf({ hostlist = '', pods }: LoggedJob): string[] | null {
  const hosts = expandHostlist(hostlist);
  return hosts?.length === pods ? hosts : null;
}

export function loggedNodes(jobs: readonly LoggedJob[], file: string, files: LogFiles): ScenarioNode[] {
  const byHost = new Map<string, LoggedJob[]>();
  let unplaced = 0;
  for (const job of jobs) {
    const hosts = hostsOf(job);
    if (hosts === null) unplaced += 1;
    for (const host of hosts ?? []) {
      const own = byHost.get(host) ?? [];
      own.push(job);
      byHost.set(host, own);
    }
  }
  if (byHost.size === 0) throw new BadInput(`${file} lists the nodes of no job; export the jobs with: ${sacctCommand}`);
  const names = [...byHost.keys()].sort();
  const hosted = names.map((name) => byHost.get(name) ?? []);
  const cores = capacitiesOf(hosted, (job) => job.cpuMilli).map((milli) => Math.ceil(milli / 1000));
  const memoryMi = capacitiesOf(hosted, (job) => job.memoryMi ?? 0);
  const gpus = capacitiesOf(hosted, (job) => job.gpus);
  const size = `${plural(names.length, 'node')}, ${plural(sum(cores), 'core')} and ${plural(sum(gpus), 'GPU')}`;
  files.note(`The jobs of ${file} suggest a cluster of ${size}. If that is wrong, give the real size.`);
  if (unplaced > 0)
    files.note(`In ${plural(unplaced, 'row')} of ${file}, NodeList is incomplete, so the cluster may be too small.`);
  return names.map((name, at) => {
    const cpu = `${cores[at]}`;
    const capacity = capacityOf({
      cpu,
      pods: cpu,
      memory: memoryMi[at] ? `${memoryMi[at]}Mi` : '1Ti',
      ...(gpus[at] !== 0 && { [gpuResource]: `${gpus[at]}` }),
    });
    return { name, group: 'trace', capacity, labels: { [hostnameLabel]: name }, taints: [] };
  });
}

/**
 * Estimates a resource of each host from the jobs on it. The log doesn't say how a job was split among its nodes, so
 * adding up even shares overstates a host. Those sums count only as far as the whole cluster's peak requires.
 */
function capacitiesOf(hosted: readonly (readonly LoggedJob[])[], amountOf: (job: LoggedJob) => number): number[] {
  const least = hosted.map((jobs) =>
    Math.max(
      greatest(jobs, amountOf),
      peakUse(
        jobs.filter(({ pods }) => pods === 1),
        amountOf,
      ),
    ),
  );
  let missing = peakUse([...new Set(hosted.flat())], (job) => job.pods * amountOf(job)) - sum(least);
  return least.map((amount, at) => {
    const more = missing > 0 ? Math.min(missing, peakUse(hosted[at] ?? [], amountOf) - amount) : 0;
    missing -= more;
    return amount + more;
  });
}

/** The most that the jobs held at once. A job with an unknown start counts by itself. */
export function peakUse(jobs: readonly LoggedJob[], amountOf: (job: LoggedJob) => number): number {
  const changes: { atMs: number; by: number }[] = [];
  let peak = 0;
  for (const job of jobs) {
    const amount = amountOf(job);
    peak = Math.max(peak, amount);
    if (job.waitMs === undefined || amount === 0) continue;
    const startMs = job.arrivedMs + job.waitMs;
    changes.push({ atMs: startMs, by: amount }, { atMs: startMs + job.runMs, by: -amount });
  }
  let held = 0;
  for (const { by } of changes.sort((a, b) => a.atMs - b.atMs || a.by - b.by)) {
    held += by;
    peak = Math.max(peak, held);
  }
  return peak;
}
