// Somebody who has pods of his own and changes them as `kubectl replace --force` does: deleted with no grace,
// and made again under the same name. Their environment comes from a ConfigMap and a Secret, and some of it
// they set themselves. It brings out who takes one pod for the other. What always holds: it changes nothing
// once faults are over.

import { attempting } from './client.ts';
import type { RunnerOptions, UserClient } from './client.ts';

const core = '/api/v1/namespaces/default', pods = `${core}/pods`;
const thinkMsMin = 300, thinkMsMax = 8_000;
const podsMax = 2;

export function startReplacer(client: UserClient, options: RunnerOptions): void {
  const { random } = client, attempt = attempting(client, options), { name, cpuMilli } = options;
  let version = 0;

  const next = (): void => client.later(random.between(thinkMsMin, thinkMsMax), act);
  const settings = (): object => ({ data: { MODE: `mode-${version += 1}`, LEVEL: 'theirs' } });

  function furnish(): void {
    const metadata = { name };
    attempt({ method: 'POST', path: `${core}/configmaps`, body: { metadata, ...settings() } }, () => {
      const secret = { metadata, data: { TOKEN: 'c2VjcmV0' } };
      attempt({ method: 'POST', path: `${core}/secrets`, body: secret }, next);
    });
  }

  function act(): void {
    if (random.chance(1, 6)) {
      const path = `${core}/configmaps/${name}`;
      return attempt({ method: 'PATCH', patch: 'merge', path, body: settings() }, next);
    }
    const pod = `${name}-${random.between(1, podsMax)}`, body = { gracePeriodSeconds: 0 };
    attempt({ method: 'DELETE', path: `${pods}/${pod}`, body }, () => {
      attempt({ method: 'POST', path: pods, body: podOf(pod, name, cpuMilli, random.chance(1, 4)) }, next);
    });
  }

  client.later(random.between(thinkMsMin, thinkMsMax), furnish);
}

/** `from`: what its ConfigMap and its Secret are called. */
function podOf(name: string, from: string, cpuMilli: number, isStubborn: boolean): unknown {
  const env = [
    { name: 'LEVEL', value: 'own' },
    { name: 'GREETING', value: 'at $(LEVEL) in $(MODE)' },
    { name: 'KEY', valueFrom: { secretKeyRef: { name: from, key: 'TOKEN' } } },
    { name: 'EXTRA', valueFrom: { configMapKeyRef: { name: from, key: 'none', optional: true } } },
    ...isStubborn ? [{ name: 'SIM_IGNORE_TERM', value: '1' }] : [],
  ];
  const envFrom = [{ configMapRef: { name: from } }, { prefix: 'MY_', secretRef: { name: from } }];
  const resources = { requests: { cpu: `${cpuMilli}m` } };
  return {
    apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { role: from } },
    spec: {
      terminationGracePeriodSeconds: 3,
      containers: [{ name: 'one', image: 'shoal/replaced:1', env, envFrom, resources }],
    },
  };
}
