// A user of the rarer options of pods: each type of probe and hook, deadlines, gates, debug containers, pull secrets,
// security settings and storage limits. Some of its pods can never start.

import type { Random } from '../../../cluster/random.ts';
import type { Call, UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, inProject, maybe, patch, post, remove } from './project.ts';

const gate = 'example.com/registered';

export function startTinkerer(client: UserClient, nodes: readonly string[], options: UserOptions): void {
  const { random } = client,
    name = (): string => `odd-${random.below(6)}`;
  inProject(client, options, 'odd', 'scratch', ({ attempt, path, repeat }) => {
    const auths = { 'registry.example.com': { username: 'me', password: 'simulated' } };
    const creations = [
      post(path('secrets'), {
        metadata: { name: 'login' },
        type: 'kubernetes.io/dockerconfigjson',
        data: { '.dockerconfigjson': btoa(JSON.stringify({ auths })) },
      }),
      post(path('secrets'), {
        metadata: { name: 'old-login' },
        type: 'kubernetes.io/dockercfg',
        data: { '.dockercfg': btoa(JSON.stringify(auths)) },
      }),
      ...['runc', 'absent'].map((handler) =>
        post('/apis/node.k8s.io/v1/runtimeclasses', {
          metadata: { name: handler },
          handler,
          overhead: { podFixed: { memory: '8Mi' } },
        }),
      ),
    ];
    for (const creation of creations) attempt(creation, () => {});
    const strategic = (subresource: string, body: object): Call => ({
      ...patch(path(`pods/${name()}${subresource}`), body),
      patch: 'strategic',
    });
    repeat(500, 5_000, () =>
      post(path('pods'), { metadata: { name: name() }, spec: podSpec(random, pick(random, nodes)) }),
    );
    repeat(1_000, 5_000, () =>
      pick(random, [
        remove(path(`pods/${name()}`)),
        remove(path(`pods/${name()}`)),
        strategic('/status', {
          status: { conditions: [{ type: gate, status: pick(random, ['True', 'True', 'False']) }] },
        }),
        strategic('/ephemeralcontainers', {
          spec: { ephemeralContainers: [{ name: 'debug', image: 'shoal/debug:1', targetContainerName: 'main' }] },
        }),
        strategic('', { spec: { containers: [{ name: 'main', image: 'shoal/odd:2' }] } }),
      ]),
    );
  });
}

function probes(random: Random): object {
  // Each handler has a port or a command of its own, by which the audits tell them apart.
  const probe = (port: number): object => ({
    ...pick(random, [
      { httpGet: { port } },
      { httpGet: { port: `port-${port}`, scheme: 'HTTPS' } },
      { grpc: { port } },
      { exec: { command: ['check', String(port)] } },
    ]),
    periodSeconds: random.between(2, 5),
    failureThreshold: random.between(1, 4),
    ...maybe(random, { initialDelaySeconds: random.between(1, 8) }),
  });
  const hook = (port: number): object => pick(random, [{ sleep: { seconds: 1 } }, { httpGet: { port } }]);
  return {
    ports: [1, 2, 3].map((port) => ({ name: `port-${port}`, containerPort: port })),
    readinessProbe: { ...probe(1), successThreshold: random.between(1, 3) },
    ...maybe(random, { livenessProbe: probe(2) }),
    ...maybe(random, { startupProbe: probe(3) }),
    lifecycle: { ...maybe(random, { postStart: hook(4) }, 4), ...maybe(random, { preStop: hook(5) }) },
  };
}

function podSpec(random: Random, node: string): object {
  const behaviour = pick(random, [
    {},
    { SIM_SERVES_AFTER_MS: random.below(5_000) },
    { SIM_HANGS_AFTER_MS: random.between(5_000, 20_000) },
    { SIM_HANGS_AFTER_MS: random.between(5_000, 20_000), SIM_HANGS_FOR_MS: random.between(2_000, 12_000) },
    { SIM_EXIT_AFTER_MS: random.between(100, 5_000), SIM_EXIT_CODE: random.below(2) },
    { SIM_DISK_MIB: 20 },
    { SIM_MEMORY_MIB: random.between(20, 200) },
  ]);
  const downward = [
    ...[
      'metadata.uid',
      'metadata.namespace',
      'spec.nodeName',
      'spec.serviceAccountName',
      'status.hostIP',
      'status.podIP',
    ].map((fieldPath) => ({ name: fieldPath.toUpperCase().replace('.', '_'), valueFrom: { fieldRef: { fieldPath } } })),
    { name: 'MEMORY', valueFrom: { resourceFieldRef: { resource: 'limits.memory', divisor: '1Mi' } } },
  ];
  const resources = pick(random, [
    {},
    { limits: { cpu: '10m', memory: '256Mi' } },
    { requests: { memory: '32Mi' }, limits: { 'ephemeral-storage': '10Mi' } },
  ]);
  const securityContext = {
    runAsUser: 1_000,
    readOnlyRootFilesystem: true,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['NET_RAW'] },
  };
  const oddity = pick(random, [
    { image: 'shoal/missing:1' },
    { image: 'shoal/never:1', imagePullPolicy: 'Never' },
    { image: 'registry.example.com/odd' },
    { env: environment({ SIM_START_ERROR: 'no such file' }) },
    { envFrom: [{ configMapRef: { name: 'absent' } }] },
    { env: [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'login', key: 'absent' } } }] },
  ]);
  const container = {
    name: 'main',
    image: 'shoal/odd:1',
    resources,
    env: [...environment(behaviour), ...downward],
    ...maybe(random, probes(random)),
    ...maybe(random, { securityContext }, 3),
    ...maybe(random, oddity, 4),
  };
  return {
    containers: [container],
    restartPolicy: pick(random, ['Always', 'Always', 'OnFailure', 'Never']),
    terminationGracePeriodSeconds: random.between(3, 6),
    imagePullSecrets: [{ name: pick(random, ['login', 'old-login', 'absent']) }],
    ...maybe(random, { readinessGates: [{ conditionType: gate }] }, 3),
    ...maybe(random, { activeDeadlineSeconds: random.between(5, 40) }, 4),
    ...maybe(
      random,
      { securityContext: { runAsUser: 2_000, supplementalGroups: [3_000] }, shareProcessNamespace: true },
      4,
    ),
    ...maybe(
      random,
      pick(random, [
        { runtimeClassName: 'runc' },
        { runtimeClassName: 'absent' },
        { priorityClassName: 'system-node-critical' },
        // The node rejects these.
        { nodeName: node, nodeSelector: { absent: 'label' } },
        { securityContext: { sysctls: [{ name: 'vm.swappiness', value: '1' }] } },
        { securityContext: { appArmorProfile: { type: 'Localhost', localhostProfile: 'web' } } },
      ]),
      3,
    ),
  };
}
