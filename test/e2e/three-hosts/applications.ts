// What real applications rely on, together and across hosts: DNS, claims, probes, tokens and mounted configuration.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { eventually, expectAnswers, insidePod, service, webSpec, whoAmI, workload } from './fixtures.ts';

const agentIP = '10.96.0.30';
const settings = (colour) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'agent' }, data: { colour } });
const probe = (path) => ({
  httpGet: { path, port: 'http' },
  periodSeconds: 1,
  timeoutSeconds: 10,
  failureThreshold: 1,
});
const shell = (cluster, pod, script) => cluster.peer(1).kubectl('exec', pod, '--', 'sh', '-c', script);
let agents;

function agent(hostPath) {
  const container = {
    startupProbe: { ...probe('/'), failureThreshold: 100 },
    readinessProbe: probe('/ready'),
    livenessProbe: probe('/'),
    volumeMounts: [
      { name: 'settings', mountPath: '/tmp/settings' },
      { name: 'host', mountPath: '/tmp/host' },
    ],
  };
  const volumes = [
    { name: 'settings', configMap: { name: 'agent' } },
    { name: 'host', hostPath: { path: hostPath } },
  ];
  return workload('DaemonSet', 'agent', webSpec(container, { volumes, serviceAccountName: 'agent' }));
}

function database() {
  const apart = [{ topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'db' } } }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } };
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
  const container = { readinessProbe: probe('/'), volumeMounts: [{ name: 'data', mountPath: '/tmp/data' }] };
  return workload('StatefulSet', 'db', webSpec(container, { affinity }), {
    replicas: 3,
    serviceName: 'db',
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
  });
}

export function applicationTests(test) {
  test('a DaemonSet runs on every host, reads a host path and follows its ConfigMap', async (cluster) => {
    const first = cluster.peer(1);
    writeFileSync(join(cluster.router.dir, 'note'), 'from the host\n');
    await first.apply(
      { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'agent' } },
      settings('red\n'),
      agent(cluster.router.dir),
      service('agent', 'agent', { clusterIP: agentIP }),
      database(),
      service('db', 'db', { clusterIP: 'None' }),
    );
    const pods = await cluster.readyPods('app=agent', 3);
    assert.equal(
      pods.map(({ spec }) => spec.nodeName),
      ['host-1', 'host-2', 'host-3'],
    );
    agents = await Promise.all(pods.map((pod) => insidePod(cluster, pod)));
    await expectAnswers(first, `${agentIP}/host/note`, ['from the host']);
    await expectAnswers(first, `${agentIP}/settings/colour`, ['red']);
    await first.apply(settings('blue\n'));
    for (const { ip } of agents) await expectAnswers(first, `${ip}:8080/settings/colour`, ['blue']);
  });

  test('a pod reaches the API at kubernetes.default with its own token', async (cluster) => {
    assert.is(await whoAmI(cluster.peer(1), agents[2]), 'system:serviceaccount:default:agent');
  });

  test('pods on every host find Services and StatefulSet members by name', async (cluster) => {
    const spec = { type: 'ExternalName', externalName: 'db-1.db.default.svc.cluster.local' };
    await cluster.peer(1).apply({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'primary' }, spec });
    const members = await cluster.readyPods('app=db', 3);
    assert.equal(
      members.map((pod) => pod.spec.nodeName),
      ['host-1', 'host-2', 'host-3'],
    );
    const urls = 'db-0.db:8080 db-2.db.default.svc:8080 primary:8080 agent/settings/colour';
    const script = `for url in ${urls}; do wget -qO- http://$url; done
      for server in 10.96.0.10 kube-dns.kube-system; do nslookup -type=a agent.default.svc.cluster.local $server | grep -c ^Name; done
      nslookup -type=srv _http._tcp.db.default.svc.cluster.local | grep -c 'service = .* 8080 db-'`;
    for (const { name } of agents) {
      await eventually(`lookups from ${name}`, () => shell(cluster, name, script), 'db-0\ndb-2\ndb-1\nblue\n1\n1\n3');
    }
  });

  test('a deleted StatefulSet member comes back with its name and its data', async (cluster) => {
    await shell(cluster, 'db-1', 'echo committed > /tmp/data/row');
    await cluster.peer(1).kubectl('delete', 'pod', 'db-1');
    await cluster.readyPods('app=db', 3);
    const read = () => shell(cluster, 'db-0', 'ls /tmp/data; timeout 2 wget -qO- http://db-1.db:8080/data/row');
    await eventually('the row', read, 'committed');
  });

  test('a pod that fails its readiness probe gets no traffic until its liveness probe restarts it', async (cluster) => {
    const names = agents.map(({ name }) => name);
    await shell(cluster, names[2], 'rm /tmp/ready');
    await expectAnswers(agents[2], agentIP, names.slice(0, 2).sort());
    await shell(cluster, names[2], 'rm /tmp/index.html');
    const pods = await cluster.readyPods('app=agent', 3);
    assert.equal(
      pods.map(({ status }) => status.containerStatuses[0].restartCount),
      [0, 0, 1],
    );
    await expectAnswers(agents[2], agentIP, names.toSorted());
    await cluster.peer(1).kubectl('delete', 'daemonset/agent', 'statefulset/db');
  });
}
