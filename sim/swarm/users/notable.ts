// Somebody whose pods matter more than all others: now and then one comes that needs much of a machine, stays
// for a while and goes. It brings out what goes wrong where pods have to make room. What always holds:
// nothing of it stays, however late what it asked for may come about.

import { tidyUp } from './client.ts';
import type { RunnerOptions, UserClient } from './client.ts';

const pods = '/api/v1/namespaces/default/pods';
const classes = '/apis/scheduling.k8s.io/v1/priorityclasses', urgent = 'urgent', priority = 1_000;
const thinkMsMin = 2_000, thinkMsMax = 20_000, stayMsMin = 3_000, stayMsMax = 15_000, retryMsMax = 2_000;

export function startNotable(client: UserClient, { name, cpuMilli, untilMs, nowMs }: RunnerOptions): void {
  const { random } = client;
  let isKnown = false;

  const goHome = (): void =>
    tidyUp(client, { method: 'DELETE', path: `${pods}/${name}` }, { untilMs, nowMs });

  function next(): void {
    if (nowMs() < untilMs) client.later(random.between(thinkMsMin, thinkMsMax), act);
    else goHome();
  }

  function act(): void {
    if (nowMs() >= untilMs) return goHome();
    if (!isKnown) return introduce();
    // With less there is more that could stay.
    const cpu = `${cpuMilli - 100 * random.below(7)}m`;
    const body = {
      apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { role: name } },
      spec: {
        priorityClassName: urgent, terminationGracePeriodSeconds: 1,
        containers: [{ name: 'one', image: 'shoal/notable:1', resources: { requests: { cpu } } }],
      },
    };
    client.call({ method: 'POST', path: pods, body }, () => {
      client.later(random.between(stayMsMin, stayMsMax), remove);
    });
  }

  function introduce(): void {
    const body = { metadata: { name: urgent }, value: priority };
    client.call({ method: 'POST', path: classes, body }, (result) => {
      isKnown = result?.status === 201 || result?.status === 409;
      client.later(random.between(0, retryMsMax), act);
    });
  }

  function remove(): void {
    client.call({ method: 'DELETE', path: `${pods}/${name}` }, (result) => {
      if (result?.status === 404) return next();
      client.later(random.between(0, retryMsMax), remove);
    });
  }

  next();
}
