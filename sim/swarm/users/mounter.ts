// A user of every type of volume and of pods' DNS settings. It changes and deletes the sources under running pods.

import type { Random } from '../../../cluster/random.ts';
import type { Call, UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, maybe, patch, post, remove, someOf } from './project.ts';

export function startMounter(client: UserClient, options: UserOptions): void {
  const { random } = client;
  inProject(client, options, 'mounts', 'scratch', ({ path, repeat }) => {
    const text = (): string => `version ${random.below(100)}`;
    function changeSource(resource: string, encode: (value: string) => string): Call {
      const data = { first: encode(text()), second: random.chance(1, 4) ? null : encode(text()) };
      const creation = post(path(resource), { metadata: { name: 'source' }, data: { first: data.first } });
      return random.chance(1, 12)
        ? remove(path(`${resource}/source`))
        : random.chance(1, 2)
          ? creation
          : patch(path(`${resource}/source`), { data });
    }
    const name = (): string => `mounter-${random.below(4)}`;
    repeat(500, 10_000, () => changeSource('configmaps', (value) => value));
    repeat(500, 10_000, () => changeSource('secrets', btoa));
    repeat(1_000, 8_000, () =>
      post(path('pods'), { metadata: { name: name(), labels: { tier: 'a' } }, spec: podSpec(random) }),
    );
    repeat(5_000, 20_000, () =>
      pick(random, [
        remove(path(`pods/${name()}`)),
        patch(path(`pods/${name()}`), { metadata: { labels: { tier: pick(random, ['b', 'c']) } } }),
      ]),
    );
  });
}

function podSpec(random: Random): object {
  const optional = random.chance(1, 2),
    items = [
      { key: 'first', path: 'a/first', mode: 0o400 },
      { key: 'second', path: 'second' },
    ];
  const fields = [
    { path: 'name', fieldRef: { fieldPath: 'metadata.name' } },
    { path: 'tier', fieldRef: { fieldPath: "metadata.labels['tier']" } },
  ];
  const claim = { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } } };
  const volumes = Object.entries({
    config: { configMap: { name: 'source', optional, ...maybe(random, { items }) } },
    secret: { secret: { secretName: 'source', optional, defaultMode: 0o440 } },
    fields: { downwardAPI: { items: fields } },
    both: {
      projected: { sources: [{ configMap: { name: 'source', optional: true } }, { downwardAPI: { items: fields } }] },
    },
    token: {
      projected: { sources: [{ serviceAccountToken: { path: 'token', audience: 'vault', expirationSeconds: 600 } }] },
    },
    scratch: { emptyDir: { sizeLimit: '10Mi', ...maybe(random, { medium: 'Memory' }) } },
    host: { hostPath: { path: '/var/log', type: 'Directory' } },
    share: { nfs: { server: 'files.invalid', path: '/share' } },
    model: {
      image: {
        reference: `shoal/model:${random.below(2)}`,
        pullPolicy: pick(random, ['Always', 'IfNotPresent', 'IfNotPresent', 'Never']),
      },
    },
    own: { ephemeral: { volumeClaimTemplate: claim } },
  })
    .filter(() => random.chance(2, 5))
    .map(([name, source]) => ({ name, ...source }));
  const volumeMounts = volumes.map(({ name }) => ({
    name,
    mountPath: `/mnt/${name}`,
    ...maybe(random, { readOnly: true }, 3),
    ...(name === 'host'
      ? maybe(random, { mountPropagation: 'HostToContainer' })
      : pick(random, [{}, {}, { subPath: 'part' }, { subPathExpr: 'of-$(POD)' }])),
  }));
  const env = [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }];
  const dnsConfig = {
    nameservers: ['192.0.2.1', ...someOf(random, ['192.0.2.2', '192.0.2.3'])],
    searches: ['example.com'],
    options: [{ name: 'ndots', value: '2' }],
  };
  return {
    terminationGracePeriodSeconds: 1,
    volumes,
    containers: [{ name: 'main', image: 'shoal/mounter:1', env, volumeMounts }],
    ...maybe(random, { securityContext: { fsGroup: 2_000, fsGroupChangePolicy: 'OnRootMismatch' } }),
    ...pick(random, [
      {},
      { dnsConfig },
      { dnsPolicy: 'Default' },
      { dnsPolicy: 'None', dnsConfig },
      { dnsPolicy: 'ClusterFirstWithHostNet', hostNetwork: true },
      { hostNetwork: true },
    ]),
    ...maybe(random, { hostname: 'one', subdomain: 'mounts', setHostnameAsFQDN: true }, 3),
    ...maybe(random, { hostAliases: [{ ip: '192.0.2.9', hostnames: ['printer', 'scanner'] }] }),
    ...maybe(random, { serviceAccountName: 'absent' }, 8),
  };
}
