// Runs `primary.ts` in a pod's network, with the token and CA certificate that are mounted in the pod.

import { createInterface } from 'node:readline';
import { until } from '../cluster.ts';
import { primaryCommand } from './primary.ts';

export async function preparePrimary(host, pod) {
  const metadata = { name: 'primary' },
    apiVersion = 'rbac.authorization.k8s.io/v1';
  await host.apply(
    { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec: { holderIdentity: 'me' } },
    {
      apiVersion,
      kind: 'Role',
      metadata,
      rules: [{ apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['get'] }],
    },
    {
      apiVersion,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'primary' },
      subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'default' }],
    },
  );
  const mounted = (file) =>
    host.kubectl('exec', pod.name, '--', 'cat', `/var/run/secrets/kubernetes.io/serviceaccount/${file}`);
  const [token, ca, ip] = await Promise.all([
    mounted('token'),
    mounted('ca.crt'),
    host.kubectl('get', 'service', 'kubernetes', '-o', 'jsonpath={.spec.clusterIP}'),
  ]);
  const verdicts = [];
  let child;
  return {
    /** Ends an earlier run, as a restart of the container would. */
    start() {
      child?.kill();
      child = pod.spawn(primaryCommand({ server: `https://${ip}`, ca, token }));
      child.stderr.pipe(process.stderr);
      createInterface(child.stdout).on('line', (line) => verdicts.push(JSON.parse(line)));
    },
    stop: () => child?.kill(),
    statesSince: (sinceMs) => verdicts.filter(({ atMs }) => atMs > sinceMs).map(({ state }) => state),
    reaches(state) {
      const sinceMs = Date.now();
      return until(`the primary to be ${state}`, () => this.statesSince(sinceMs).includes(state), 60_000);
    },
  };
}
