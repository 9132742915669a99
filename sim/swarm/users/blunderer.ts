// A user that makes mistakes: a pod whose image is nowhere, or whose program ends at once, again and again.
// It looks at it for a while, tries to have it evicted, which its budget forbids, and has it deleted. It
// brings out what waits longer and longer, and who goes though few are well. What always holds: no pod of it
// stays, however late what it asked for may come about.

import { tidyUp } from './client.ts';
import type { RunnerOptions, UserClient } from './client.ts';

const pods = '/api/v1/namespaces/default/pods';
const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
const thinkMsMin = 1_000, thinkMsMax = 15_000, stayMsMin = 6_000, stayMsMax = 30_000, retryMs = 1_000;

export function startBlunderer(client: UserClient, options: RunnerOptions): void {
  const { random } = client, { name, untilMs, nowMs } = options;
  let isProtected = false;

  /** One pod is to be well at any time: none ever is for long. */
  function protect(): void {
    const selector = { matchLabels: { blunder: name } };
    const body = { metadata: { name }, spec: { minAvailable: 1, selector } };
    client.call({ method: 'POST', path: budgets, body }, (result) => {
      isProtected = result?.status === 201 || result?.status === 409;
      client.later(retryMs, act);
    });
  }

  const goHome = (): void =>
    tidyUp(client, { method: 'DELETE', path: `${pods}/${name}` }, { untilMs, nowMs });

  function next(): void {
    if (nowMs() < untilMs) client.later(random.between(thinkMsMin, thinkMsMax), act);
    else goHome();
  }

  function act(): void {
    if (nowMs() >= untilMs) return goHome();
    if (!isProtected) return protect();
    // Some end before anybody could take them for ready.
    const lifeMs = random.chance(1, 2) ? 0 : 200;
    client.call({ method: 'POST', path: pods, body: podOf(options, random.chance(1, 2), lifeMs) }, () => {
      client.later(random.between(stayMsMin, stayMsMax), evict);
    });
  }

  function evict(): void {
    client.call({ method: 'POST', path: `${pods}/${name}/eviction`, body: { metadata: { name } } }, remove);
  }

  function remove(): void {
    client.call({ method: 'DELETE', path: `${pods}/${name}` }, (result) => {
      if (result?.status === 404) return next();
      client.later(retryMs, remove);
    });
  }

  next();
}

function podOf({ name, cpuMilli }: RunnerOptions, isMissing: boolean, lifeMs: number): unknown {
  const env = [
    { name: 'SIM_EXIT_AFTER_MS', value: String(lifeMs) }, { name: 'SIM_EXIT_CODE', value: '1' },
  ];
  return {
    apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { blunder: name } },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{
        name: 'blunder', image: isMissing ? 'missing/blunder:1' : 'shoal/blunder:1',
        resources: { requests: { cpu: `${cpuMilli}m` } }, env: isMissing ? [] : env,
      }],
    },
  };
}
