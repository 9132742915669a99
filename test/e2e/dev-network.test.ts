// The network of `shoal dev`: peers that share one host, and the relay for hosts that can't reach their containers.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { makeBusybox } from '../docker.ts';
import { until } from './cluster.ts';
import { patienceMs, readyPods, shoalCommand } from './host-cluster.ts';
import { needingHosts, startHosts } from './hosts.ts';
import { eventually, expectAnswers, insidePod, service, webPod, whoAmI } from './three-hosts/fixtures.ts';

const onHosts = needingHosts(test);
let started = null;

function hosts() {
  return (started ??= startHosts({ lans: [0], inMemory: true }).then(async (made) => {
    await makeBusybox(made.all[0].docker);
    return made;
  }));
}

test.after(async () => {
  await (await started?.catch(() => null))?.close();
});

async function withDev(place, command, body) {
  const dir = join(place.dir, 'dev'),
    logFile = join(place.dir, 'dev.log'),
    log = () => readFileSync(logFile, 'utf8');
  const child = place.spawn([...command, '--runtime', 'docker', '--dir', dir], logFile),
    exited = once(child, 'exit');
  const base = ['kubectl', '--kubeconfig', join(dir, 'kubeconfig'), '--cache-dir', join(place.dir, 'kubectl')];
  const create = (...items) =>
    place.ok(
      [...base, 'create', '--validate=false', '-f', '-'],
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    );
  try {
    await until('shoal dev', () => child.exitCode !== null || log().includes('Ctrl-C'), patienceMs);
    assert.is(child.exitCode, null, log());
    await body({ dir, log, create, base, kubectl: (...args) => place.ok([...base, ...args]) });
  } finally {
    child.kill('SIGINT');
    await exited;
  }
}

function podOnPeer(n, container) {
  const pod = webPod('web', n, container);
  return { ...pod, spec: { ...pod.spec, nodeName: `peer-${n}` } };
}

onHosts("peers on one host share a pod network, and pods reach a live peer's API", async () => {
  const [host] = (await hosts()).all;
  await host.ok(['iptables', '-P', 'FORWARD', 'DROP']);
  await withDev(host, [...shoalCommand, 'dev'], async (dev) => {
    await dev.create(
      podOnPeer(1),
      podOnPeer(2),
      service('web', 'web', { type: 'LoadBalancer', clusterIP: '10.96.0.20' }),
    );
    const peers = [1, 2].map((n) => ({ ...host, name: `peer-${n}` }));
    const pods = await Promise.all((await readyPods(dev, 'app=web', 2)).map((pod) => insidePod({ peers }, pod)));
    await expectAnswers(pods[0], `${pods[1].ip}:8080/cgi-bin/from`, [pods[0].ip]);
    for (const client of [host, ...pods]) await expectAnswers(client, '10.96.0.20', ['web-1', 'web-2'], 30);
    await expectAnswers(host, '127.0.0.3', ['web-1', 'web-2'], 4);

    process.kill(Number(readFileSync(join(dev.dir, 'peer-2', 'pid'), 'utf8')), 'SIGKILL');
    await expectAnswers(host, '10.96.0.20', ['web-1'], 30);
    const connect = 'for i in $(seq 30); do busybox nc 10.96.0.1 443 || exit 1; done';
    await eventually("only live peers behind the API's Service", () => pods[0].ok(['sh', '-c', connect]), '');
    assert.is(await whoAmI(dev, pods[0]), 'system:serviceaccount:default:default');
  });
  assert.not.match(await host.ok(['sh', '-c', 'ip -brief link; nft list tables; iptables -S']), 'shoal');
});

onHosts('without privileges or a route to the containers, ports and probes work through the relay', async () => {
  const {
    router,
    all: [host],
  } = await hosts();
  const unprivileged = ['setpriv', '--bounding-set=-net_admin', 'env', `DOCKER_HOST=unix://${host.dir}/docker.sock`];
  await withDev(router, [...unprivileged, ...shoalCommand, 'dev', '--hello', '--peers', '1'], async (dev) => {
    assert.match(dev.log(), /limited networking, because .*: TCP node ports and port-forward work/);
    assert.match(dev.log(), 'Hello from hello-');
    const ports = [
      { name: 'http', containerPort: 8080, hostPort: 8001 },
      { containerPort: 8080, hostPort: 8002 },
    ];
    const readinessProbe = { httpGet: { port: 'http' }, timeoutSeconds: 10 };
    await dev.create(
      podOnPeer(1, { ports, readinessProbe }),
      service('web', 'web', { type: 'NodePort' }, { nodePort: 30001 }),
    );
    await readyPods(dev, 'app=web', 1);
    const forward = router.spawn([...dev.base, 'port-forward', 'web-1', '9000:8080']);
    try {
      for (const address of ['127.0.0.1:30001', '127.0.0.1:9000', `${host.ip}:8001`, `${host.ip}:8002`]) {
        const size = () => router.ok(['sh', '-c', `busybox wget -qO- http://${address}/large | wc -c`]);
        await eventually(address, size, '1000000');
      }
    } finally {
      forward.kill();
    }
  });
});

test.run();
