// Resize, log paths, devices, pod limits, runtime handlers, profiles, the PID limit and the kubelet's pages, on the peers of pod-lifecycle.test.ts.

import { existsSync, lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { isReady } from '../../cluster/objects/conditions.ts';
import { devicePlugin, registration } from '../../runtime/engines/devices/messages.ts';
import { connectGrpc } from '../../runtime/host/grpc/client.ts';
import { serve, serveGrpc } from '../../runtime/host/grpc/server.ts';
import { freePort } from '../ports.ts';
import { until } from './cluster.ts';

export const nodeFlags = async (runtime) => [
  '--kubelet-port',
  String(await freePort()),
  ...(runtime === 'docker' ? ['--container-max-pids', '200'] : []),
];

const idle = ['sh', '-c', 'trap exit TERM; sleep 600 & wait'];
const size = (cpu, memory) => ({ requests: { cpu, memory }, limits: { cpu, memory } });

/** Prints the first number of a file of the caller's cgroup, in version 1 or 2, with or without a view of its own. */
const cgroupValue = (controller, v1, v2) => `
  own=$(busybox grep -m1 -E '[:,]${controller}[:,]|^0::' /proc/self/cgroup | busybox cut -d: -f3); cd /sys/fs/cgroup
  set -- $(cat ${controller}$own/${v1} || cat ${controller}/${v1} || cat .$own/${v2}); echo $1`;

export function nodeFeatureTests(on, { runtime, image, create, waitFor }) {
  const run = (peer, pod, script) => peer.kubectlOk('exec', pod, '--', 'sh', '-c', script);

  on('a resize changes the cgroup of a running container', async (cluster) => {
    const peer = cluster.peer(1);
    await create(peer, 'sized', {
      containers: [{ name: 'main', image, command: idle, resources: size('300m', '64Mi') }],
    });
    await waitFor(peer, 'sized', 'ready', isReady);
    for (const [cpu, mebibytes] of [
      [500, 128],
      [400, 32],
    ]) {
      const resources = size(`${cpu}m`, `${mebibytes}Mi`),
        patch = { spec: { containers: [{ name: 'main', resources }] } };
      await peer.api.json('PATCH', '/api/v1/namespaces/default/pods/sized/resize', patch);
      const { status } = await waitFor(
        peer,
        'sized',
        'resized',
        (pod) => pod.status.containerStatuses[0].resources.limits.cpu === `${cpu}m`,
      );
      assert.is(status.containerStatuses[0].restartCount, 0);
      // Without root, the process runtime has no cgroups.
      if (runtime === 'process' && process.getuid() !== 0) continue;
      const script =
        cgroupValue('cpu', 'cpu.cfs_quota_us', 'cpu.max') +
        cgroupValue('memory', 'memory.limit_in_bytes', 'memory.max');
      assert.is(await run(peer, 'sized', script), `${cpu * 100}\n${mebibytes * 2 ** 20}\n`);
    }
  });

  on("a collector finds a container's log, which goes away with the pod", async (cluster) => {
    const peer = cluster.peer(1),
      command = ['sh', '-c', `echo for the collector; ${idle[2]}`];
    await create(peer, 'talker', { containers: [{ name: 'main', image, command }] });
    const { metadata, status } = await waitFor(peer, 'talker', 'ready', isReady);
    const folder = join(peer.dir, 'kubelet/logs/pods', `default_talker_${metadata.uid}`);
    const link = join(
      peer.dir,
      'kubelet/logs/containers',
      `talker_default_main-${status.containerStatuses[0].containerID.split('://')[1]}.log`,
    );
    // Only root may read Docker's files.
    for (const path of runtime === 'docker' && process.getuid() !== 0 ? [] : [join(folder, 'main/0.log'), link]) {
      await until(
        `${path} has the line`,
        () => existsSync(path) && readFileSync(path, 'utf8').includes('for the collector'),
        60_000,
      );
    }
    await peer.kubectlOk('delete', 'pod', 'talker');
    await until(
      'the log and its link are gone',
      () => !existsSync(folder) && !lstatSync(link, { throwIfNoEntry: false }),
      5_000,
    );
  });

  on("a plugin's only device goes to one pod, and to the next once that one is gone", async (cluster) => {
    const peer = cluster.peer(1),
      dir = join(peer.dir, 'kubelet/device-plugins'),
      resource = 'example.com/zero';
    const target = runtime === 'docker' ? '/dev/lent' : '/dev/zero';
    const stop = await serveGrpc(join(dir, 'zero.sock'), [
      serve(devicePlugin, {
        GetDevicePluginOptions: () => ({}),
        ListAndWatch: (_, send) =>
          send({
            devices: [
              { id: 'good', health: 'Healthy' },
              { id: 'bad', health: 'Unhealthy' },
            ],
          }),
        Allocate: ({ containers: [{ ids }] }) => ({
          containers: [{ env: { LENT: ids.join() }, devices: [{ source: '/dev/zero', target }] }],
        }),
      }),
    ]);
    const kubelet = connectGrpc(join(dir, 'kubelet.sock'));
    try {
      await kubelet.call(registration, 'Register', { version: 'v1beta1', endpoint: 'zero.sock', resource }, 60_000);
      const spec = { containers: [{ name: 'main', image, command: idle, resources: { limits: { [resource]: '1' } } }] };
      await create(peer, 'holder', spec);
      await waitFor(peer, 'holder', 'ready', isReady);
      await create(peer, 'next', spec);
      await waitFor(peer, 'next', 'unschedulable', ({ status }) =>
        status.conditions?.[0].message?.includes(`Insufficient ${resource}`),
      );
      const { status } = await peer.api.json('GET', `/api/v1/nodes/${peer.name}`);
      assert.equal([status.capacity[resource], status.allocatable[resource]], ['2', '1']);
      await peer.kubectlOk('delete', 'pod', 'holder');
      await waitFor(peer, 'next', 'ready', isReady);
      assert.is(await run(peer, 'next', `[ -c ${target} ] && echo $LENT`), 'good\n');
    } finally {
      kubelet.close();
      stop();
    }
  });

  if (runtime !== 'docker') return;

  on("a pod's containers share its memory limit", async (cluster) => {
    const peer = cluster.peer(1),
      command = ['busybox', 'dd', 'if=/dev/zero', 'of=/dev/null', 'bs=40M'];
    const containers = ['a', 'b'].map((name) => ({ name, image, command }));
    await create(peer, 'shared', {
      restartPolicy: 'Never',
      resources: { limits: { cpu: '100m', memory: '64Mi' } },
      containers,
    });
    await waitFor(peer, 'shared', 'limited', ({ status }) =>
      process.getuid() === 0
        ? status.containerStatuses?.some(({ state }) => state.terminated?.exitCode === 137)
        : status.conditions?.[0].message?.includes("can't limit a pod's containers together"),
    );
    await peer.kubectlOk('delete', 'pod', 'shared', '--grace-period=1');
  });

  on('the kubelet port serves metrics to those who may get nodes/metrics', async (cluster) => {
    const peer = cluster.peer(1),
      node = `/api/v1/nodes/${peer.name}`;
    const { Port } = (await peer.api.json('GET', node)).status.daemonEndpoints.kubeletEndpoint;
    const scrape = async (path) => {
      const { stdout, stderr } = await peer.kubectl(
        '-s',
        `https://${peer.hostIP}:${Port}`,
        '--as=scraper',
        'get',
        '--raw',
        path,
      );
      return stdout + stderr;
    };
    assert.match(await scrape('/metrics'), 'cannot get resource "nodes/metrics"');
    await peer.kubectlOk('create', 'clusterrole', 'scraper', '--verb=get', '--resource=nodes/metrics');
    await peer.kubectlOk('create', 'clusterrolebinding', 'scraper', '--clusterrole=scraper', '--user=scraper');
    assert.match(await scrape('/metrics'), /^kubelet_pod_start_duration_seconds_count [1-9]/m);
    const cadvisor = await scrape('/metrics/cadvisor');
    assert.match(cadvisor, /^container_spec_cpu_quota\{.*pod="sized"\} 40000$/m);
    assert.match(cadvisor, /^container_memory_usage_bytes\{.*pod="sized"\} [1-9]/m);
    assert.match(cadvisor, /^container_network_receive_bytes_total\{.*"eth0".*pod="web"\} [1-9]/m);
    assert.match(await scrape('/metrics/resource'), /^pod_memory_working_set_bytes\{.*"sized"\} [1-9]\d+ \d{13}$/m);
    assert.match(await scrape('/metrics/probes'), /^prober_probe_total\{.*"Liveness".*"failed"\} [1-9]/m);
    assert.match(await scrape('/stats/summary'), 'cannot get resource "nodes/stats"');
    assert.match(await scrape('/version'), 'NotFound');
    const { pods } = await peer.api.json('GET', `${node}/proxy/stats/summary`);
    const { memory } = pods.find(({ podRef }) => podRef.name === 'sized').containers[0];
    assert.is(memory.availableBytes + memory.workingSetBytes, 32 * 2 ** 20);
  });

  on('a container gets its runtime handler, its seccomp profile and the PID limit', async (cluster) => {
    const peer = cluster.peer(1);
    const securityContext = { seccompProfile: { type: 'Localhost', localhostProfile: 'no-mkdir.json' } };
    for (const handler of ['runc', 'absent']) {
      await peer.api.json('POST', '/apis/node.k8s.io/v1/runtimeclasses', { metadata: { name: handler }, handler });
      await create(peer, handler, {
        runtimeClassName: handler,
        securityContext,
        containers: [{ name: 'main', image, command: idle }],
      });
    }
    const waitsWith =
      (text) =>
      ({ status }) =>
        status.containerStatuses?.[0].state.waiting?.message?.includes(text);
    await waitFor(peer, 'absent', 'waiting', waitsWith('no runtime for "absent" is configured'));
    await waitFor(peer, 'runc', 'waiting', waitsWith('cannot load seccomp profile'));
    const profile = {
      defaultAction: 'SCMP_ACT_ALLOW',
      syscalls: [{ names: ['mkdir', 'mkdirat'], action: 'SCMP_ACT_ERRNO' }],
    };
    mkdirSync(join(peer.dir, 'seccomp'));
    writeFileSync(join(peer.dir, 'seccomp', 'no-mkdir.json'), JSON.stringify(profile));
    await waitFor(peer, 'runc', 'ready', isReady);
    const script = `busybox mkdir /tmp/a 2>&1 ${cgroupValue('pids', 'pids.max', 'pids.max')}`;
    assert.match(await run(peer, 'runc', script), /Operation not permitted\n200\n$/);
  });
}
