// The objects that run external-dns. Its only source is the DNSEndpoint that the leader writes.

import { dnsProviders } from '../../../cluster/objects/network/dns-providers.ts';
import { ingressNames, unprivileged } from '../../../cluster/objects/network/ingress.ts';
import {
  credentialVersionAnnotation,
  dnsEndpoint,
  dnsEndpointGroup,
  dnsWriterLabel,
  ownershipFlags,
  zoneNames,
} from '../../../cluster/objects/network/zone.ts';
import type { ZoneSettings } from '../../../cluster/objects/network/zone.ts';
import { managedByLabel, quickPings } from './manifest.ts';
import type { Manifest } from './manifest.ts';

const { namespace } = ingressNames;
const { program: name } = zoneNames;
const rbac = 'rbac.authorization.k8s.io';
const labels = { 'app.kubernetes.io/name': name, [managedByLabel]: 'shoal' };
const writerLabels = { ...labels, [dnsWriterLabel]: name };
const metadata = { namespace, name, labels };

export const dnsConfigMap = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { ...metadata, name: zoneNames.settings },
};
export const dnsSecret = { ...dnsConfigMap, kind: 'Secret' };
export const dnsDeployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { ...metadata, labels: writerLabels },
};

const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };

export const dnsDefinition: Manifest = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `dnsendpoints.${dnsEndpointGroup}`, labels },
  spec: {
    group: dnsEndpointGroup,
    scope: 'Namespaced',
    names: { kind: dnsEndpoint.kind, plural: 'dnsendpoints' },
    versions: [{ name: 'v1', served: true, storage: true, schema, subresources: { status: {} } }],
  },
};

export const dnsAccess: readonly Manifest[] = [
  { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
  {
    apiVersion: `${rbac}/v1`,
    kind: 'Role',
    metadata,
    rules: [
      { apiGroups: [dnsEndpointGroup], resources: ['dnsendpoints'], verbs: ['list', 'watch'] },
      { apiGroups: [dnsEndpointGroup], resources: ['dnsendpoints/status'], verbs: ['update'] },
    ],
  },
  {
    apiVersion: `${rbac}/v1`,
    kind: 'RoleBinding',
    metadata,
    roleRef: { apiGroup: rbac, kind: 'Role', name },
    subjects: [{ kind: 'ServiceAccount', name, namespace }],
  },
];

/** A new `credentialVersion` replaces the pod. */
export function dnsProgram(settings: ZoneSettings, image: string, credentialVersion: string): Manifest {
  const { variables, flags, webhookImage, pollSeconds = 15 } = dnsProviders[settings.provider];
  const credential = Object.entries(variables).flatMap(([key, variable]) =>
    variable === null ? [] : { name: variable, valueFrom: { secretKeyRef: { name: zoneNames.settings, key } } },
  );
  const container = {
    name,
    image,
    args: [
      // This source lists its objects before each write, which fails without a quorum. Others read a cache.
      '--source=crd',
      `--crd-source-apiversion=${dnsEndpoint.apiVersion}`,
      `--namespace=${namespace}`,
      `--domain-filter=${settings.zone}`,
      '--policy=sync',
      `--txt-owner-id=${settings.owner}`,
      ...ownershipFlags,
      '--events',
      // Its watch may pause for a minute after a member's loss.
      `--interval=${pollSeconds}s`,
      ...flags(settings),
    ],
    env: [...(webhookImage ? [] : credential), ...quickPings],
    readinessProbe: { httpGet: { path: '/healthz', port: 7979 }, initialDelaySeconds: 5, timeoutSeconds: 5 },
    resources: { requests: { cpu: '10m', memory: '64Mi' } },
    terminationMessagePolicy: 'FallbackToLogsOnError',
    securityContext: unprivileged,
  };
  const { resources, terminationMessagePolicy, securityContext } = container;
  // A sidecar, so that it starts before external-dns. It listens on the pod's loopback address.
  const webhook = webhookImage && {
    name: 'webhook',
    image: webhookImage,
    restartPolicy: 'Always',
    env: credential,
    resources,
    terminationMessagePolicy,
    securityContext,
  };
  const template = {
    metadata: { labels: writerLabels, annotations: { [credentialVersionAnnotation]: credentialVersion } },
    spec: {
      serviceAccountName: name,
      priorityClassName: 'system-cluster-critical',
      dnsPolicy: 'Default',
      ...(webhook && { initContainers: [webhook] }),
      containers: [container],
    },
  };
  return { ...dnsDeployment, spec: { replicas: 1, selector: { matchLabels: labels }, template } };
}
