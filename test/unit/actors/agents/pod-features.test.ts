// Pod-level resources, user namespaces and recursive read-only mounts: what they ask of a node and of its engine.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { resourcesInPod } from '../../../../actors/agents/pod/resize.ts';
import { sandboxSpec } from '../../../../actors/agents/pod/sandbox-spec.ts';
import { createDaemonSetController } from '../../../../actors/leader/controllers/daemonset/controller.ts';
import { nodeRuntimeFilter } from '../../../../actors/leader/scheduler/node-runtime.ts';
import { defaultPodOnly } from '../../../../cluster/api/resources/pod/podspec.ts';
import { qosClass } from '../../../../cluster/objects/kinds/qos.ts';
import { Objects } from '../../../../cluster/state/objects.ts';
import { featureList } from '../../../../runtime/engines/shared/engine-features.ts';
import { createPodCgroup } from '../../../../runtime/engines/shared/pod-cgroup.ts';

const container = (name, more = {}) => ({ name, image: 'app:1', ...more });
const podWith = (spec) => ({
  metadata: { name: 'web', uid: 'u' },
  spec: { containers: [container('a'), container('b')], ...spec },
});
const limited = { resources: { limits: { cpu: '1', memory: '64Mi' } } };
const recursive = (recursiveReadOnly) => ({ containers: [container('a', { volumeMounts: [{ recursiveReadOnly }] })] });

test('DaemonSets look at a node again when its engine, its features or its readiness change', () => {
  const needs = { plain: {}, sized: limited, host: { containers: [{ name: 'a', image: 'shoal.dev/host' }] } };
  const objects = Object.entries(needs).reduce(
    (all, [name, spec]) =>
      all.with(`apps/daemonsets/default/${name}`, {
        metadata: { namespace: 'default', name },
        spec: { template: podWith(spec) },
      }),
    Objects.none,
  );
  const state = { objects };
  const node = ({ features = '', engine = 'docker://20', ready = 'True' }) => ({
    metadata: { name: 'a', annotations: { 'shoal.dev/runtime-features': features } },
    spec: {},
    status: { nodeInfo: { containerRuntimeVersion: engine }, conditions: [{ type: 'Ready', status: ready }] },
  });
  const woken = (now) =>
    createDaemonSetController().keysOf(state, {
      type: 'MODIFIED',
      key: 'core/nodes//a',
      object: node(now),
      previous: node({}),
    });
  assert.equal(woken({ engine: 'docker://28' }), []);
  const names = (now) => woken(now).map((key) => key.split('/').at(-1));
  assert.equal(names({ features: 'PodLevelResources' }), ['sized']);
  assert.equal(names({ engine: 'process://24' }), ['host', 'plain']);
  assert.equal(names({ ready: 'Unknown' }), ['host', 'plain', 'sized']);
});

test('the scheduler avoids a node that lacks a feature, and says why', () => {
  const reasons = (spec, features) =>
    nodeRuntimeFilter
      .prepare(
        { pod: podWith(spec) },
        { namespaces: new Map() },
      )({
        node: {
          metadata: { annotations: { 'shoal.dev/runtime-features': features } },
          status: { nodeInfo: { containerRuntimeVersion: 'docker://20' } },
        },
      })
      .join();
  assert.match(
    reasons({ hostUsers: false }, 'PodLevelResources'),
    "node(s) use the docker runtime, which can't give a pod a user namespace",
  );
  assert.match(reasons(recursive('Enabled'), ''), 'recursively read-only');
  assert.match(reasons(limited, ''), "can't limit a pod's containers together");
  for (const spec of [
    recursive('IfPossible'),
    { ...limited, containers: [container('a')] },
    { resources: { requests: { cpu: '1' } } },
  ]) {
    assert.is(reasons(spec, ''), '');
  }
  assert.is(reasons({ hostUsers: false, ...limited }, 'PodLevelResources,UserNamespaces'), '');
  assert.equal(featureList({ UserNamespaces: true, RecursiveReadOnlyMounts: true, CDI: false }, '6.1.0-13-amd64'), [
    'RecursiveReadOnlyMounts',
  ]);
});

test("the ingress proxy reuses its ports at once, unless it says otherwise or has the host's network", () => {
  const metadata = { name: 'traefik-a', namespace: 'shoal-ingress', labels: { 'app.kubernetes.io/name': 'traefik' } };
  const sysctlsOf = (pod) => sandboxSpec({ pod, sandboxAttempts: 0 }).sysctls;
  const proxy = (spec) => ({ ...podWith({ containers: [container('a')], ...spec }), metadata });
  const name = 'net.ipv4.tcp_tw_reuse';
  assert.equal(sysctlsOf(proxy({})), { [name]: '1' });
  assert.equal(sysctlsOf(proxy({ securityContext: { sysctls: [{ name, value: '0' }] } })), { [name]: '0' });
  assert.is(sysctlsOf(proxy({ hostNetwork: true })), undefined);
  assert.is(sysctlsOf(podWith({ containers: [container('a')] })), undefined);
});

test("a pod's limits decide its requests, its class, its cgroup and its containers' limits", () => {
  assert.is(qosClass(defaultPodOnly(podWith(limited).spec)), 'Guaranteed');
  const small = container('a', { resources: { limits: { memory: '16Mi' } } });
  const pod = podWith(defaultPodOnly({ ...limited, containers: [small, container('b')] }));
  assert.equal([pod.spec.resources.requests, qosClass(pod.spec)], [{ cpu: '1', memory: '16Mi' }, 'Burstable']);
  const cgroup = (features) => sandboxSpec({ pod, sandboxAttempts: 0 }, undefined, { features }).resources;
  assert.equal(
    [cgroup([]), cgroup(['PodLevelResources'])],
    [undefined, { cpuRequestMilli: 1000, cpuLimitMilli: 1000, memoryLimitBytes: 64 * 2 ** 20 }],
  );
  assert.equal(
    pod.spec.containers.map((each) => Object.values(resourcesInPod(each, pod))),
    [
      [500, 1000, 16 * 2 ** 20],
      [500, 1000, 64 * 2 ** 20],
    ],
  );
});

test("on a mock cgroup v2 tree, a pod's cgroup has its limits and its parent delegates the controllers", async () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'shoal-cgroup-'));
  try {
    fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpu memory pids');
    await createPodCgroup('/shoal/podu', { cpuRequestMilli: 1000, cpuLimitMilli: 500, memoryLimitBytes: 0 }, root);
    assert.equal(
      ['podu/cpu.weight', 'podu/cpu.max', 'podu/memory.max', 'cgroup.subtree_control'].map((file) =>
        fs.readFileSync(join(root, 'shoal', file), 'utf8'),
      ),
      ['39', '50000 100000', 'max', '+cpu +memory'],
    );
  } finally {
    fs.rmSync(root, { recursive: true });
  }
});

test.run();
