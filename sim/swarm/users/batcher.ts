// A user of Jobs: one after the other, plain, Indexed or a work queue, of programs that end well or never do,
// which he suspends, speeds up, loses patience with, or leaves to go by themselves when their time is up.
// What always holds: what he leaves behind comes to its end within a few minutes, whatever has failed.

import { endOf } from '../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../cluster/objects/kinds/job.ts';
import type { Call, Result, RunnerOptions, UserClient } from './client.ts';

const jobs = '/apis/batch/v1/namespaces/default/jobs';
const thinkMsMin = 500, thinkMsMax = 8_000;
/** Until he lets a suspended Job go on: its pods may still be on their way out. */
const heldMsMin = 200, heldMsMax = 5_000;
/** Of pods at a time, and in all. */
const parallelismMax = 3, completionsMax = 5;
const modes = ['plain', 'plain', 'indexed', 'each', 'queue'] as const;

export function startBatcher(client: UserClient, { name, cpuMilli, untilMs, nowMs }: RunnerOptions): void {
  const { random } = client;
  let made = 0;

  function think(work: () => void): void {
    if (nowMs() < untilMs) client.later(random.between(thinkMsMin, thinkMsMax), work);
  }

  function begin(): void {
    if (nowMs() >= untilMs) return;
    const job = `${name}-${made += 1}`;
    const body = jobOf(job, cpuMilli, client);
    client.call({ method: 'POST', path: jobs, body }, () => think(() => look(job)));
  }

  function look(job: string): void {
    if (nowMs() >= untilMs) return;
    client.call({ method: 'GET', path: `${jobs}/${job}` }, (result) => {
      if (result?.status === 404) return think(begin);
      if (result?.status !== 200) return think(() => look(job));
      if (endOf(result.object as Job) !== null || random.chance(1, 8)) return end(job);
      if (random.chance(1, 4)) return think(() => look(job));
      change(result, job);
    });
  }

  /** Whoever suspends a Job lets it go on later, however long nobody answers. */
  function change({ object }: Result, job: string): void {
    const isHeld = (object as Job).spec.suspend === true;
    const spec = isHeld ? { suspend: false }
      : random.chance(1, 2) ? { suspend: true } : { parallelism: random.between(1, parallelismMax) };
    client.call({ method: 'PATCH', patch: 'merge', path: `${jobs}/${job}`, body: { spec } }, () => {
      if (spec.suspend !== true) return think(() => look(job));
      client.later(random.between(heldMsMin, heldMsMax), () => release(job));
    });
  }

  /** Once; who gets no answer looks again. */
  function release(job: string): void {
    if (nowMs() >= untilMs) return;
    const call: Call = {
      method: 'PATCH', patch: 'merge', path: `${jobs}/${job}`, body: { spec: { suspend: false } },
    };
    client.call(call, () => think(() => look(job)));
  }

  function end(job: string): void {
    if (random.chance(1, 3)) return think(begin);
    const propagationPolicy = random.chance(1, 5) ? 'Orphan' : 'Background';
    const body = { kind: 'DeleteOptions', apiVersion: 'v1', propagationPolicy };
    client.call({ method: 'DELETE', path: `${jobs}/${job}`, body }, () => think(() => look(job)));
  }

  think(begin);
}

function jobOf(name: string, cpuMilli: number, { random }: UserClient): unknown {
  const mode = modes[random.below(modes.length)] ?? 'plain';
  const env = [
    { name: 'SIM_EXIT_AFTER_MS', value: String(random.between(100, 10_000)) },
    { name: 'SIM_EXIT_CODE', value: random.chance(1, 8) ? '3' : '0' },
    ...random.chance(1, 2) ? [{ name: 'SIM_IGNORE_TERM', value: '1' }] : [],
  ];
  const spec = {
    parallelism: random.between(1, parallelismMax),
    ...mode === 'queue' ? {} : { completions: random.between(1, completionsMax) },
    ...mode === 'indexed' || mode === 'each' ? { completionMode: 'Indexed' } : {},
    ...mode === 'each' ? { backoffLimitPerIndex: 1 } : { backoffLimit: 2 },
    ...random.chance(1, 2) ? { ttlSecondsAfterFinished: random.between(0, 20) } : {},
    ...random.chance(1, 2) ? { podReplacementPolicy: 'Failed' } : {},
    ...random.chance(1, 6) ? { activeDeadlineSeconds: random.between(5, 60) } : {},
  };
  const resources = { requests: { cpu: `${cpuMilli}m` } };
  const container = { name: 'batch', image: 'shoal/job:1', env, resources };
  // It is over long before the pod is, and stays so.
  const aside = {
    name: 'aside', image: 'shoal/job:1', env: [{ name: 'SIM_EXIT_AFTER_MS', value: '50' }],
  };
  const containers = random.chance(1, 3) ? [container, aside] : [container];
  const template = { spec: { restartPolicy: 'Never', terminationGracePeriodSeconds: 5, containers } };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: { name }, spec: { ...spec, template } };
}
