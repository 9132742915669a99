// A user whose pods start slowly, hang, and have failing hooks, failing init containers and sidecars.
// It replaces them now and then, and deletes them all once the faults are over.

import type { Random } from '../../../cluster/random.ts';
import { clearPods } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';

const pods = '/api/v1/namespaces/default/pods';
const image = 'shoal/probed:1';
const pauseMsMin = 3_000,
  pauseMsMax = 25_000;
/** The last pod is created this long before the end, so that the cleanup finds it. */
const lastPodMs = 3_000;

export function startProber(client: UserClient, { untilMs, nowMs }: UserOptions): void {
  const { random } = client;
  let created = 0;

  function act(): void {
    if (nowMs() >= untilMs - lastPodMs) {
      return client.later(Math.max(0, untilMs - nowMs()), () => clearPods(client, 'probed'));
    }
    created += 1;
    client.call({ method: 'POST', path: pods, body: podOf(`probed-${created}`, random) }, () => {});
    if (created > 2) client.call({ method: 'DELETE', path: `${pods}/probed-${created - 2}` }, () => {});
    client.later(random.between(pauseMsMin, pauseMsMax), act);
  }

  client.later(pauseMsMin, act);
}

function podOf(name: string, random: Random): unknown {
  const maybe = (fields: object): object => (random.chance(1, 2) ? fields : {});
  const env = (values: object): unknown =>
    Object.entries(values).map(([key, value]) => ({ name: key, value: String(value) }));
  // The last word tells the hooks apart, and each kind of probe has a port of its own.
  const hook = (kind: string): object => ({
    [kind]: {
      exec: { command: [...(random.chance(1, 5) ? ['exit', '1'] : ['sleep', String(random.below(5))]), kind] },
    },
  });
  const probe = (port: number, failureThreshold: number): object => ({
    tcpSocket: { port },
    periodSeconds: random.between(2, 4),
    failureThreshold,
  });
  const server = (containerName: string): object => ({
    name: containerName,
    image,
    env: env({
      SIM_SERVES_AFTER_MS: random.below(6_000),
      ...maybe({ SIM_HANGS_AFTER_MS: random.between(5_000, 20_000), SIM_HANGS_FOR_MS: random.below(15_000) }),
    }),
    lifecycle: { ...maybe(hook('postStart')), ...maybe(hook('preStop')) },
    readinessProbe: probe(1, random.between(1, 3)),
    ...maybe({ livenessProbe: probe(2, 3) }),
    ...maybe({ startupProbe: probe(3, 2) }),
  });
  const init = { name: 'init', image, env: env({ SIM_EXIT_AFTER_MS: 300, SIM_FAILS_FIRST: random.below(3) }) };
  const sidecar = { ...server('sidecar'), restartPolicy: 'Always' };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { probed: 'yes' } },
    spec: {
      restartPolicy: ['Always', 'OnFailure', 'Never'][random.below(3)],
      terminationGracePeriodSeconds: random.between(2, 10),
      initContainers: [sidecar, init].filter(() => random.chance(1, 2)),
      containers: [server('main')],
    },
  };
}
