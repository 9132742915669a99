// A user that runs things once: pods of their own, without a controller, that end by themselves, and are
// deleted at some time after.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { RunnerOptions, UserClient } from './client.ts';

const pods = '/api/v1/namespaces/default/pods';
const thinkMsMin = 1_000, thinkMsMax = 20_000;

export function startJobber(client: UserClient, options: RunnerOptions): void {
  const { random } = client;
  let made = 0;
  let current: string | null = null;

  function next(): void { client.later(random.between(thinkMsMin, thinkMsMax), act); }

  function act(): void {
    const { name, nowMs, untilMs } = options;
    if (nowMs() >= untilMs) return;
    if (current === null) {
      const job = `${name}-${(made += 1)}`;
      client.call({ method: 'POST', path: pods, body: podOf(job, options.cpuMilli, client) }, () => {
        current = job;
        next();
      });
      return;
    }
    const path = `${pods}/${current}`;
    client.call({ method: 'GET', path }, (result) => {
      if (result?.status === 404) {
        current = null;
        return next();
      }
      const phase = result?.status === 200 ? (result.object as Pod).status?.phase : undefined;
      const over = phase === 'Succeeded' || phase === 'Failed';
      if (!over && random.chance(3, 4)) return next();
      client.call({ method: 'DELETE', path, body: { propagationPolicy: 'Background' } }, next);
    });
  }

  next();
}

function podOf(name: string, cpuMilli: number, { random }: UserClient): unknown {
  const env = [
    { name: 'SIM_EXIT_AFTER_MS', value: String(random.between(100, 15_000)) },
    { name: 'SIM_EXIT_CODE', value: random.chance(1, 4) ? '3' : '0' },
  ];
  const restartPolicy = random.chance(1, 2) ? 'OnFailure' : 'Never';
  const fails = { name: 'SIM_FAILS_FIRST', value: String(random.below(3)) };
  return {
    apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { job: name } },
    spec: {
      restartPolicy, terminationGracePeriodSeconds: 2,
      containers: [{
        name: 'job', image: 'shoal/job:1', resources: { requests: { cpu: `${cpuMilli}m` } },
        env: restartPolicy === 'Never' ? env : [...env.slice(0, 1), fails],
      }],
    },
  };
}
