// A user of an autoscaler, with a metrics adapter whose values it sets in a ConfigMap. It tries every type of metric
// and behaviour. After the faults it leaves one metric, from which the right number of replicas follows.

import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { ConfigMap } from '../../../cluster/objects/types.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { loadMapName } from '../../world/check/audits/autoscalers.ts';
import type { SimServer } from '../../world/ports/outbound.ts';
import type { World } from '../../world/world.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, inProject, insist, patch, post, vary } from './project.ts';

const namespace = 'scaled',
  labels = { app: 'scaled' };
const adapter = { ip: '192.0.2.80', port: 443 };
const queueMetric = {
  type: 'External',
  external: { metric: { name: 'queue' }, target: { type: 'AverageValue', averageValue: '10' } },
};

export function startScaler(client: UserClient, world: World, options: UserOptions): void {
  const { random } = client;
  world.servers.set(`${adapter.ip}:${adapter.port}`, { serve: adapterOf(world), caBundle: '', serverName: '' });

  const load = (): object => ({
    data: { queue: String(random.between(0, 70)), perPod: String(random.between(2, 25)) },
  });
  const rules = (windowSecondsMax: number): object => ({
    stabilizationWindowSeconds: pick(random, [0, windowSecondsMax]),
    selectPolicy: pick(random, ['Max', 'Max', 'Min', 'Min', 'Disabled']),
    policies: [
      { type: 'Pods', value: random.between(1, 2), periodSeconds: pick(random, [15, 40]) },
      { type: 'Percent', value: 50, periodSeconds: 15 },
    ],
  });
  function scaling(): object {
    const selector = { matchLabels: labels };
    const others = [
      {
        type: 'Resource',
        resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: pick(random, [50, 100, 300]) } },
      },
      {
        type: 'ContainerResource',
        containerResource: {
          name: 'memory',
          container: 'main',
          target: { type: 'AverageValue', averageValue: '16Mi' },
        },
      },
      {
        type: 'Pods',
        pods: { metric: { name: 'perPod', selector }, target: { type: 'AverageValue', averageValue: '10' } },
      },
      {
        type: 'Object',
        object: {
          describedObject: { kind: 'Service', name: 'adapter' },
          metric: { name: 'queue' },
          target: { type: 'Value', value: '30' },
        },
      },
      { type: 'External', external: { metric: { name: 'unknown' }, target: { type: 'Value', value: '1' } } },
    ];
    return {
      minReplicas: random.between(1, 2),
      maxReplicas: random.between(3, 6),
      metrics: [...(random.chance(2, 3) ? [queueMetric] : []), ...others.filter(() => random.chance(1, 3))],
      ...(random.chance(4, 5) && { behavior: { scaleUp: rules(20), scaleDown: rules(40) } }),
    };
  }

  inProject(client, options, namespace, 'kept', ({ attempt, path, repeat }) => {
    const deployments = path('deployments', 'apps/v1'),
      autoscalers = path('horizontalpodautoscalers', 'autoscaling/v2');
    const container = {
      name: 'main',
      image: 'shoal/scaled:1',
      env: environment({ SIM_CPU_MILLI: 10 }),
      resources: { requests: { cpu: '10m' } },
    };
    const template = { metadata: { labels }, spec: { containers: [container] } };
    const service = { namespace, name: 'adapter' };
    const creations = [
      post(path('configmaps'), { metadata: { name: loadMapName }, ...load() }),
      post(path('services'), { metadata: service, spec: { ports: [{ port: adapter.port }] } }),
      post(path('endpoints'), {
        metadata: service,
        subsets: [{ addresses: [{ ip: adapter.ip }], ports: [{ port: adapter.port }] }],
      }),
      ...['external', 'custom'].map((kind) =>
        post('/apis/apiregistration.k8s.io/v1/apiservices', {
          metadata: { name: `v1beta1.${kind}.metrics.k8s.io` },
          spec: {
            group: `${kind}.metrics.k8s.io`,
            version: 'v1beta1',
            service,
            insecureSkipTLSVerify: true,
            groupPriorityMinimum: 100,
            versionPriority: 100,
          },
        }),
      ),
      post(deployments, {
        metadata: { name: 'scaled' },
        spec: { replicas: 2, selector: { matchLabels: labels }, template },
      }),
    ];
    for (const creation of creations) insist(client, creation);
    const spec = { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'scaled' }, ...scaling() };
    attempt(post(autoscalers, { metadata: { name: 'scaled' }, spec }), () => {});
    repeat(5_000, 25_000, () => patch(path(`configmaps/${loadMapName}`), load()));

    // Some runs leave the autoscaler alone, so that its windows and periods run their course.
    const meddles = random.chance(1, 2),
      scale = `${deployments}/scaled/scale`;
    if (meddles) repeat(30_000, 90_000, () => patch(scale, { spec: { replicas: random.between(0, 7) } }));
    const policies = [{ type: 'Pods', value: 8, periodSeconds: 1 }];
    const quick = { stabilizationWindowSeconds: 0, selectPolicy: 'Max', policies };
    vary(client, options, {
      path: `${autoscalers}/scaled`,
      next: () => (meddles ? { spec: scaling() } : {}),
      final: { spec: { metrics: [queueMetric], behavior: { scaleUp: quick, scaleDown: quick } } },
    });
  });
}

function adapterOf({
  checker: {
    history: { state },
  },
}: World): SimServer {
  return ({ path }) => {
    const metric = /\/(\w+)\?/.exec(path)?.[1];
    if (metric === undefined) return { status: 200, body: '{"kind": "APIResourceList", "resources": []}' };
    const value = get<ConfigMap>(state, objectKey(resources.configMaps, namespace, loadMapName))?.data?.[metric];
    const names = path.includes('/pods/')
      ? list(state, resources.pods, namespace).map(({ metadata }) => metadata.name)
      : ['all'];
    const items = names.map((name) => ({ describedObject: { name }, value }));
    return { status: value === undefined ? 404 : 200, body: JSON.stringify({ items }) };
  };
}
