// An administrator who turns certificates on, and whose Ingresses ask for them, stop asking, and bring their own.

import { tlsAcmeAnnotation } from '../../../cluster/objects/acme.ts';
import { ownCertificate } from '../../world/check/audits/certificates.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, patch, post, remove } from './project.ts';

export function startPublisher(client: UserClient, options: UserOptions): void {
  const { random } = client;
  inProject(client, options, 'shoal-ingress', 'kept', ({ attempt, path, repeat }) => {
    const metadata = { name: 'traefik' },
      labels = { app: 'traefik' };
    const containers = [{ name: 'main', image: 'shoal/proxy:1' }];
    const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers } };
    const service = {
      type: 'LoadBalancer',
      // Other users' load balancers compete for the nodes' ports.
      loadBalancerClass: 'example.com/cloud',
      externalTrafficPolicy: 'Local',
      selector: labels,
      ports: [{ name: 'web', port: 80 }],
    };
    const status = { loadBalancer: { ingress: [{ ip: '192.0.2.80' }] } };
    const setup = [
      post(path('deployments', 'apps/v1'), {
        metadata,
        spec: { replicas: 2, selector: { matchLabels: labels }, template },
      }),
      post(path('services'), { metadata, spec: service }),
      patch(path('services/traefik/status'), { status }),
      post(path('configmaps'), { metadata: { name: 'acme-routes' } }),
      post(path('configmaps'), {
        metadata: { name: 'acme' },
        data: { email: 'a@example.com', directory: 'https://acme.test' },
      }),
    ];
    const setUp = ([call, ...rest]: typeof setup): void => call && attempt(call, () => setUp(rest));
    setUp(setup);

    const ingresses = path('ingresses', 'networking.k8s.io/v1'),
      name = (): string => pick(random, ['shop', 'blog', 'wiki']);
    const ask = (site: string): ReturnType<typeof post> =>
      post(ingresses, {
        metadata: { name: site, annotations: { [tlsAcmeAnnotation]: 'true' } },
        spec: { rules: [{ host: `${site}.example.com` }] },
      });
    const data = { 'tls.crt': ownCertificate, 'tls.key': ownCertificate };
    repeat(2_000, 12_000, () =>
      pick(random, [
        ask(name()),
        ask(name()),
        ask(name()),
        remove(`${ingresses}/${name()}`),
        post(path('secrets'), { metadata: { name: 'wiki-tls' }, type: 'kubernetes.io/tls', data }),
        patch(path('secrets/wiki-tls'), { data }),
      ]),
    );
  });
}
