// Pods that between them have most structures of a pod's spec, so that a field can be set among valid neighbours.

export const labels = { app: 'web' };
export const selector = { matchLabels: labels };
const requirement = { key: 'app', operator: 'In', values: ['web'] };
export const expressions = { matchExpressions: [requirement] };
export const object = (apiVersion, kind, name, fields = {}) => ({
  apiVersion,
  kind,
  ...fields,
  metadata: { name, ...fields.metadata },
});
export const env = (values) => Object.entries(values).map(([name, value]) => ({ name, value }));
export const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

export function podSpec(container = {}, spec = {}) {
  const containers = [{ name: 'main', image: 'shoal/app:1', ...container }];
  return { containers, automountServiceAccountToken: false, enableServiceLinks: false, ...spec };
}

export const pod = (container, spec) =>
  object('v1', 'Pod', 'subject', { metadata: { labels }, spec: podSpec(container, spec) });
export const mounting = (source, spec) =>
  podSpec(
    { volumeMounts: [{ name: 'files', mountPath: '/files' }] },
    { volumes: [{ name: 'files', ...source }], ...spec },
  );
export const withVolume = (source) => ({ ...pod(), spec: mounting(source) });
export const claimUser = withVolume({ persistentVolumeClaim: { claimName: 'data-claim' } });

export const configMap = object('v1', 'ConfigMap', 'source', { data: { entry: 'text' }, binaryData: { blob: 'AAAA' } });
export const secret = object('v1', 'Secret', 'source', { data: { entry: btoa('text') } });
const items = [{ key: 'entry', path: 'file' }];
const fieldRef = { fieldPath: 'metadata.name' };
const resourceFieldRef = { containerName: 'main', resource: 'limits.memory' };
const downward = {
  items: [
    { path: 'field', fieldRef },
    { path: 'resource', resourceFieldRef },
  ],
};

export const readers = [
  pod({
    envFrom: [{ configMapRef: { name: 'source' } }, { secretRef: { name: 'source' } }],
    env: [
      { name: 'LITERAL', value: 'text' },
      { name: 'A', valueFrom: { configMapKeyRef: { name: 'source', key: 'entry' } } },
      { name: 'B', valueFrom: { secretKeyRef: { name: 'source', key: 'entry' } } },
      { name: 'C', valueFrom: { fieldRef } },
      { name: 'D', valueFrom: { resourceFieldRef } },
      { name: 'E', valueFrom: { fieldRef: { fieldPath: "metadata.labels['constructor']" } } },
    ],
    command: ['run'],
    args: ['$(LITERAL) $(constructor)'],
  }),
  withVolume({ configMap: { name: 'source', items } }),
  withVolume({ secret: { secretName: 'source', items } }),
  withVolume({
    projected: {
      sources: [
        { configMap: { name: 'source', items } },
        { secret: { name: 'source', items: [{ key: 'entry', path: 'hidden' }] } },
        { downwardAPI: downward },
        { serviceAccountToken: { path: 'token' } },
      ],
    },
  }),
];

const amounts = { cpu: '100m', memory: '64Mi', 'ephemeral-storage': '1Gi', 'example.com/device': '1' };
const ports = [{ name: 'http', containerPort: 80 }];
const listens = env({ SIM_LISTEN: '80' });
const httpGet = { port: 80, httpHeaders: [{ name: 'Accept', value: 'text' }] };
const handlers = [{ exec: { command: ['true'] } }, { httpGet }, { tcpSocket: { port: 80 } }];
const nodeTerm = { matchExpressions: [{ key: 'example.com/number', operator: 'Gt', values: ['0'] }] };
const nodeField = { matchFields: [{ key: 'metadata.name', operator: 'NotIn', values: ['other'] }] };
const podTerm = { topologyKey: 'kubernetes.io/hostname', labelSelector: selector, namespaceSelector: expressions };
const podTerms = (required) => ({
  requiredDuringSchedulingIgnoredDuringExecution: [{ ...podTerm, namespaceSelector: undefined, ...required }],
  preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, podAffinityTerm: podTerm }],
});
const profile = { type: 'Localhost', localhostProfile: 'profile' };
const failing = env({ SIM_EXIT_AFTER_MS: '1000', SIM_EXIT_CODE: '1' });
const toleration = {
  key: 'node.kubernetes.io/unreachable',
  operator: 'Exists',
  effect: 'NoExecute',
  tolerationSeconds: 1,
};

const ended = { terminated: { exitCode: 1 } };
const restarted = { name: 'main', containerID: 'sim://lost', restartCount: 1, state: ended, lastState: ended };

export const podVariants = [
  [pod({ env: env({ SIM_IGNORE_TERM: '1' }) })],
  ...readers.map((reader) => [reader, configMap, secret]),
  ...[
    pod({ resources: { limits: amounts } }),
    pod({
      resources: { requests: { cpu: '100m', memory: '64Mi', 'ephemeral-storage': '1Gi' } },
      resizePolicy: [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }],
    }),
    pod({}, { resources: { limits: { cpu: '2', memory: '1Gi' }, requests: { cpu: '1', memory: '64Mi' } } }),
    ...[...handlers, { grpc: { port: 80 } }].flatMap((handler) => {
      const probe = { ...handler, periodSeconds: 2, failureThreshold: 1 };
      const hanging = [...listens, ...env({ SIM_HANGS_AFTER_MS: '4000' })];
      return ['livenessProbe', 'readinessProbe', 'startupProbe'].map((kind) =>
        pod({ ports, env: hanging, [kind]: probe }),
      );
    }),
    ...[...handlers, { sleep: { seconds: 1 } }].map((hook) =>
      pod(
        { ports, env: listens, lifecycle: { postStart: hook, preStop: hook } },
        { terminationGracePeriodSeconds: Number.MAX_SAFE_INTEGER },
      ),
    ),
    pod({
      env: failing,
      restartPolicy: 'Never',
      restartPolicyRules: [{ action: 'Restart', exitCodes: { operator: 'In', values: [1] } }],
    }),
    pod(
      {},
      {
        initContainers: [
          { name: 'sidecar', image: 'shoal/app:1', restartPolicy: 'Always', resources: { limits: amounts } },
        ],
      },
    ),
    pod({
      securityContext: { seccompProfile: profile, appArmorProfile: profile, capabilities: { add: ['NET_ADMIN'] } },
    }),
    pod(
      {},
      {
        securityContext: {
          seccompProfile: profile,
          appArmorProfile: profile,
          sysctls: [{ name: 'kernel.shm_rmid_forced', value: '1' }],
        },
      },
    ),
    pod(
      {},
      {
        dnsConfig: { nameservers: ['192.0.2.1'], searches: ['example.com'], options: [{ name: 'ndots', value: '2' }] },
        hostAliases: [{ ip: '192.0.2.2', hostnames: ['alias'] }],
      },
    ),
    pod({}, { nodeSelector: { 'example.com/number': '2' }, tolerations: [toleration] }),
    pod(
      {},
      {
        affinity: {
          nodeAffinity: {
            requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [nodeTerm, nodeField] },
            preferredDuringSchedulingIgnoredDuringExecution: [nodeTerm, nodeField].map((preference) => ({
              weight: 1,
              preference,
            })),
          },
        },
      },
    ),
    pod({}, { affinity: { podAffinity: podTerms({}), podAntiAffinity: podTerms({ labelSelector: expressions }) } }),
    pod(
      {},
      {
        topologySpreadConstraints: [
          {
            maxSkew: 1,
            topologyKey: 'kubernetes.io/hostname',
            whenUnsatisfiable: 'DoNotSchedule',
            labelSelector: expressions,
          },
        ],
      },
    ),
    withVolume({ emptyDir: {} }),
    withVolume({ hostPath: { path: '/host' } }),
    withVolume({ downwardAPI: downward }),
    withVolume({ nfs: { server: 'nas', path: '/export' } }),
    withVolume({ image: { reference: 'shoal/files:1' } }),
    withVolume({ csi: { driver: 'csi.example.com' } }),
    withVolume({ ephemeral: { volumeClaimTemplate: { spec: claimSpec } } }),
  ].map((one) => [one]),
  [{ ...pod({ env: failing }), status: { containerStatuses: [restarted] } }],
  [claimUser, object('v1', 'PersistentVolumeClaim', 'data-claim', { spec: claimSpec })],
];
