// The objects that run Traefik as the cluster's Ingress controller: a pod on every node, behind a LoadBalancer
// Service on ports 80 and 443.

import { handoverLimits } from '../../../cluster/limits/handover.ts';
import type { AcmeSettings } from '../../../cluster/objects/network/acme.ts';
import { refusalFlag } from '../../../cluster/objects/network/domain.ts';
import { ingressRevision, ingressRevisionAnnotation } from '../../../cluster/objects/network/ingress-revision.ts';
import {
  ingressNames,
  proxyCountersFlag,
  proxyCountersPort,
  proxyPorts as ports,
  unprivileged,
} from '../../../cluster/objects/network/ingress.ts';
import { keptTransport } from '../../../cluster/objects/network/kept-connections.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { gatewayArgs, gatewayRules } from './gateway-flags.ts';
import type { GatewayScope } from './gateway-flags.ts';
import { allowsKeptTransport, keptTransportFiles } from './kept-connections.ts';
import { hidesMiddleware, openRequestsArgs, openRequestsEnv, openRequestsFiles, spelledLike } from './open-requests.ts';

export { traefikImage } from './images.ts';
export const defaultClassAnnotation = 'ingressclass.kubernetes.io/is-default-class';
export const managedByLabel = 'app.kubernetes.io/managed-by';

export interface ManifestOptions {
  readonly image: string;
  /** False if another controller's IngressClass is the default. */
  readonly isDefault: boolean;
  readonly extraArgs: readonly string[];
  /** Without it, no certificates are ordered. */
  readonly acme?: AcmeSettings | null | undefined;
  /** The bound on each route's open requests on one node. Without it, the bound follows the node's memory. */
  readonly openRequests?: number | undefined;
  /** Without it, Traefik doesn't read the Gateway API. */
  readonly gatewayScope?: GatewayScope;
}

export type Manifest = ObjectInput & Readonly<Record<string, unknown>>;

const { namespace, proxy: name } = ingressNames,
  rbac = 'rbac.authorization.k8s.io';
const labels = { 'app.kubernetes.io/name': name, [managedByLabel]: 'shoal' };
const metadata = { name, namespace, labels };
const clusterWide = { name: namespace, labels };

export const ingressNamespace = { apiVersion: 'v1', kind: 'Namespace', metadata: clusterWide };
export const ingressClass = { apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass', metadata: { name, labels } };
export const ingressService = { apiVersion: 'v1', kind: 'Service', metadata };
export const ingressDaemonSet = { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata };
export const acmeConfigMap = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { ...metadata, name: ingressNames.settings },
};
export const routesConfigMap = { ...acmeConfigMap, metadata: { ...metadata, name: ingressNames.routes } };
const routesPath = '/etc/shoal-routes';
const role = { apiVersion: `${rbac}/v1`, kind: 'ClusterRole', metadata: clusterWide };
const binding = { ...role, kind: 'ClusterRoleBinding' };

/** Deleting these removes everything. */
export const clusterScoped: readonly ObjectInput[] = [ingressClass, ingressNamespace, binding, role];

export function ingressManifest(options: ManifestOptions): readonly Manifest[] {
  const read = ['get', 'list', 'watch'];
  return [
    ingressNamespace,
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      ...role,
      rules: [
        { apiGroups: [''], resources: ['nodes', 'secrets', 'services'], verbs: read },
        { apiGroups: ['discovery.k8s.io'], resources: ['endpointslices'], verbs: read },
        { apiGroups: ['networking.k8s.io'], resources: ['ingressclasses', 'ingresses'], verbs: read },
        { apiGroups: ['networking.k8s.io'], resources: ['ingresses/status'], verbs: ['update'] },
        ...((options.gatewayScope ?? 'none') === 'none' ? [] : gatewayRules),
      ],
    },
    {
      ...binding,
      roleRef: { apiGroup: rbac, kind: role.kind, name: role.metadata.name },
      subjects: [{ kind: 'ServiceAccount', name, namespace }],
    },
    {
      ...ingressClass,
      metadata: { name, labels, annotations: { [defaultClassAnnotation]: String(options.isDefault) } },
      spec: { controller: 'traefik.io/ingress-controller' },
    },
    {
      ...ingressService,
      spec: {
        type: 'LoadBalancer',
        // Keeps the client's address, and lists only the nodes whose proxy is ready.
        externalTrafficPolicy: 'Local',
        selector: labels,
        ports: [
          { name: 'web', port: 80, targetPort: 'web' },
          { name: 'websecure', port: 443, targetPort: 'websecure' },
        ],
      },
    },
    ...(options.acme ? [{ ...acmeConfigMap, data: options.acme }, routesConfigMap] : []),
    { ...acmeConfigMap, metadata: { ...metadata, name: ingressNames.limits }, data: openRequestsFiles },
    {
      ...acmeConfigMap,
      metadata: { ...metadata, name: keptTransport.name },
      data: keptTransportFiles(options.extraArgs),
    },
    {
      ...ingressDaemonSet,
      metadata: { ...metadata, annotations: { [ingressRevisionAnnotation]: String(ingressRevision) } },
      spec: {
        selector: { matchLabels: labels },
        updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } },
        template: {
          metadata: { labels },
          spec: {
            serviceAccountName: name,
            priorityClassName: 'system-cluster-critical',
            containers: [container(options)],
            volumes: [
              { name: keptTransport.volume, projected: { sources: routeSources(options) } },
              { name: 'buffers', emptyDir: {} },
            ],
          },
        },
      },
    },
  ];
}

const routeSources = ({ acme, extraArgs }: ManifestOptions): object[] => [
  { secret: { name: ingressNames.middlewares, optional: true } },
  ...(acme ? [{ configMap: { name: ingressNames.routes, optional: true } }] : []),
  { configMap: { name: ingressNames.limits } },
  ...(allowsKeptTransport(extraArgs) ? [{ configMap: { name: keptTransport.name } }] : []),
];

/** By default Go's client takes 45 s to notice that the member it watches has died, and misses changes meanwhile. */
export const quickPings = ['HTTP2_READ_IDLE_TIMEOUT_SECONDS', 'HTTP2_PING_TIMEOUT_SECONDS'].map((key) => ({
  name: key,
  value: '3',
}));

/** Such a release would refuse the flag for encoded characters, and not start. */
const isBefore364 = (image: string): boolean => /:v?3\.([0-5]|6\.[0-3])(?!\d)/.test(image);

const countersArgs = [
  `--entrypoints.shoalcounters.address=127.0.0.1:${proxyCountersPort}`,
  proxyCountersFlag,
  // Only a route's counter includes the visitors that Traefik turns away. Shoal reads no other counters or timings.
  '--metrics.prometheus.addrouterslabels=true',
  '--metrics.prometheus.addentrypointslabels=false',
  '--metrics.prometheus.buckets=1',
];

/** Flags that releases up to 0.6.0, and up to 0.11.0, set. */
export const earlierArgs = [
  '--serverstransport.forwardingtimeouts.dialtimeout=5s',
  '--providers.providersthrottleduration=500ms',
];

/**
 * The Traefik flags that Shoal sets. Together with `earlierArgs`, they include every flag that an earlier
 * release set, so any other flag was added by the user.
 */
export function ownArgs({ image, isDefault, acme }: Omit<ManifestOptions, 'extraArgs'>): readonly string[] {
  return [
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
    '--ping=true',
    ...Object.entries(ports).map(([entryPoint, port]) => `--entrypoints.${entryPoint}.address=:${port}`),
    '--entrypoints.websecure.http.tls=true',
    // The default ends every upload and stream after 60 s, whether or not it makes progress.
    ...['web', 'websecure'].map((each) => `--entrypoints.${each}.transport.respondingtimeouts.readtimeout=0`),
    // Lets the leader see that a route is there, without a request to its backend.
    ...(isBefore364(image) ? [] : ['web', 'websecure'].map(refusalFlag)),
    // The node's rules drop a dead pod within seconds. Traefik's watch may pause for a minute after errors.
    '--providers.kubernetesingress.nativelbbydefault=true',
    // By default a backend whose endpoints Traefik picks loses its route with its last pod, and answers 404.
    '--providers.kubernetesingress.allowemptyservices=true',
    // The default of 2 s would keep such a backend, or a kept connection, on its old pod until that has got its stop signal.
    '--providers.providersthrottleduration=100ms',
    // A kept connection would stay with a pod that is dead or not ready. Only `keptTransport` is renewed by the node.
    '--serverstransport.maxidleconnsperhost=-1',
    // The timeout must outlast the time for which a node delays new connections while a pod is being replaced. A dial
    // to a lost pod doesn't wait this long: once the node stops routing to that pod, it redirects or refuses the dial.
    `--serverstransport.forwardingtimeouts.dialtimeout=${handoverLimits.dialSeconds}s`,
    `--providers.kubernetesingress.ingressendpoint.publishedservice=${namespace}/${name}`,
    // Without this, Traefik also serves the Ingresses that have no class.
    ...(isDefault ? [] : [`--providers.kubernetesingress.ingressclass=${name}`]),
    `--providers.file.directory=${routesPath}`,
    ...openRequestsArgs,
    ...countersArgs,
    // Keep ACME challenges working even if Traefik is configured to redirect all plain HTTP requests.
    ...(acme ? ['--entrypoints.web.allowacmebypass=true'] : []),
  ];
}

function container(options: ManifestOptions): object {
  const { image, extraArgs } = options;
  const httpGet = { path: '/ping', port: 'traefik' };
  // Traefik has one such page, and the owner's Prometheus must keep it.
  const hasOwnMetrics = extraArgs.some((arg) => arg.toLowerCase().startsWith('--metrics.prometheus'));
  const leftOut = [...(hasOwnMetrics ? countersArgs : []), ...(hidesMiddleware(extraArgs) ? openRequestsArgs : [])];
  const own = ownArgs(options).filter((arg) => !leftOut.includes(arg));
  return {
    name,
    image,
    args: [
      ...own.map((arg) => spelledLike(extraArgs, arg)),
      ...gatewayArgs(options.gatewayScope ?? 'none', extraArgs),
      ...extraArgs,
    ],
    volumeMounts: [
      { name: keptTransport.volume, mountPath: routesPath, readOnly: true },
      // A site with a limit on size has its large requests and responses buffered in files.
      { name: 'buffers', mountPath: '/tmp' },
    ],
    ports: Object.entries(ports).map(([entryPoint, containerPort]) => ({ name: entryPoint, containerPort })),
    env: [...quickPings, ...openRequestsEnv(options.openRequests)],
    // Traefik answers the ping before it has read the Ingresses, and has no page that tells when it has.
    // A flood of one site's visitors slows the ping too, and failing it would turn every other site's away.
    readinessProbe: { httpGet, initialDelaySeconds: 6, periodSeconds: 2, timeoutSeconds: 10 },
    livenessProbe: { httpGet, initialDelaySeconds: 30, timeoutSeconds: 10, failureThreshold: 6 },
    // Keeps serving until the node's rules no longer lead to this pod.
    lifecycle: { preStop: { sleep: { seconds: 3 } } },
    resources: { requests: { cpu: '50m', memory: '64Mi' } },
    securityContext: unprivileged,
  };
}
