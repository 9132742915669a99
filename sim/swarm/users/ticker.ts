// Somebody with a CronJob that is due each minute: its Jobs take a moment, or longer than that, or fail for a
// while before they give up; whether they may overlap differs. After some minutes he has it deleted, mostly
// after all that it has begun, and makes another. What always holds: nothing of it stays, however late what
// it asked for may come about.

import { tidyUp } from './client.ts';
import type { Call, RunnerOptions, UserClient } from './client.ts';

const cronJobs = '/apis/batch/v1/namespaces/default/cronjobs';
const thinkMsMin = 500, thinkMsMax = 10_000, stayMsMin = 40_000, stayMsMax = 240_000, retryMsMax = 2_000;
const policies = ['Forbid', 'Forbid', 'Replace', 'Allow'] as const;

export function startTicker(client: UserClient, { name, cpuMilli, untilMs, nowMs }: RunnerOptions): void {
  const { random } = client, path = `${cronJobs}/${name}`;

  function next(): void { client.later(random.between(thinkMsMin, thinkMsMax), act); }

  function act(): void {
    if (nowMs() >= untilMs) return tidyUp(client, deletion('Foreground'), { untilMs, nowMs });
    client.call({ method: 'POST', path: cronJobs, body: cronJobOf(name, cpuMilli, client) }, () => {
      const stayMs = random.between(stayMsMin, stayMsMax);
      client.later(Math.max(0, Math.min(stayMs, untilMs - nowMs())), remove);
    });
  }

  const deletion = (propagationPolicy: string): Call =>
    ({ method: 'DELETE', path, body: { propagationPolicy } });

  function remove(): void {
    const how = random.chance(3, 4) ? 'Foreground' : 'Background';
    client.call(deletion(how), (result) => {
      if (result?.status === 404) return next();
      client.later(random.between(0, retryMsMax), remove);
    });
  }

  next();
}

function cronJobOf(name: string, cpuMilli: number, { random }: UserClient): unknown {
  const fails = random.chance(1, 2);
  const [shortest, longest] = random.chance(1, 3) ? [50_000, 90_000] : [100, 9_000];
  const env = [
    { name: 'SIM_EXIT_AFTER_MS', value: String(random.between(shortest, longest)) },
    { name: 'SIM_EXIT_CODE', value: fails ? '3' : '0' },
    ...random.chance(1, 2) ? [{ name: 'SIM_IGNORE_TERM', value: '1' }] : [],
  ];
  const resources = { requests: { cpu: `${cpuMilli}m` } };
  const container = { name: 'tick', image: 'shoal/job:1', env, resources };
  const template = {
    spec: { restartPolicy: 'Never', terminationGracePeriodSeconds: 3, containers: [container] },
  };
  return {
    apiVersion: 'batch/v1', kind: 'CronJob', metadata: { name },
    spec: {
      schedule: '* * * * *', concurrencyPolicy: policies[random.below(policies.length)],
      successfulJobsHistoryLimit: 1, jobTemplate: { spec: { backoffLimit: 4, template } },
    },
  };
}
