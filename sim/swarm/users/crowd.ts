// A crowd: pods without a controller that come in waves, ask for more than there is, end slowly and make way
// for the next wave at once; some want the same port of a machine. It brings out what goes wrong only on
// nodes that are full. What always holds: it has all its pods deleted once faults are over, so that everybody
// else finds room.

import type { Random } from '../../../cluster/random.ts';
import { clearPods } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface CrowdOptions extends UserOptions {
  /** Pods of a wave, at most. */
  readonly countMax: number;
}

const pods = '/api/v1/namespaces/default/pods';
const stayMsMin = 1_500, stayMsMax = 16_000;
/** Its last wave comes so long before the end that nothing of it is still on its way then. */
const lastWaveMs = 3_000;

export function startCrowd(client: UserClient, { countMax, untilMs, nowMs }: CrowdOptions): void {
  const { random } = client;
  let wave = 0, standing: readonly string[] = [];

  const clean = (): void => clearPods(client, 'crowd');

  function come(): void {
    if (nowMs() >= untilMs - lastWaveMs) return client.later(untilMs - nowMs(), clean);
    wave += 1;
    const leaving = standing;
    standing = Array.from({ length: random.between(2, countMax) }, (_, i) => `crowd-${wave}-${i + 1}`);
    // Whoever leaves and whoever comes want the same places at the same time.
    for (const name of leaving) client.call({ method: 'DELETE', path: `${pods}/${name}` }, () => undefined);
    for (const name of standing) {
      client.call({ method: 'POST', path: pods, body: podOf(name, client) }, () => undefined);
    }
    client.later(random.between(stayMsMin, stayMsMax), come);
  }

  client.later(random.between(stayMsMin, stayMsMax), come);
}

/** The machine's own, on all of its addresses or on one. */
const portOf = (random: Random): unknown =>
  ({ containerPort: 80, hostPort: 8_000, ...random.chance(1, 2) ? { hostIP: '127.0.0.1' } : {} });

function podOf(name: string, { random }: UserClient): unknown {
  const env = random.chance(1, 2) ? [{ name: 'SIM_IGNORE_TERM', value: '1' }] : [];
  // It needs more than what comes after it, for a moment.
  const init = {
    name: 'init', image: 'shoal/crowd:1', env: [{ name: 'SIM_EXIT_AFTER_MS', value: '300' }],
    resources: { requests: { cpu: '900m' } },
  };
  return {
    apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { crowd: 'yes' } },
    spec: {
      terminationGracePeriodSeconds: random.between(1, 8),
      initContainers: random.chance(1, 2) ? [init] : [],
      containers: [{
        name: 'one', image: 'shoal/crowd:1', env, ...random.chance(1, 3) ? { ports: [portOf(random)] } : {},
        resources: { requests: { cpu: `${random.between(2, 8) * 100}m` } },
      }],
    },
  };
}
