// The kinds that send requests to Services, and the fields in which they name them.

import type { ObjectInput } from '../../../../sdk/client.ts';

const backendFields: readonly (readonly [groupAndKind: RegExp, fields: readonly string[]])[] = [
  [/^networking\.k8s\.io Ingress$/, ['spec.defaultBackend.service', 'spec.rules[].http.paths[].backend.service']],
  [/^gateway\.networking\.k8s\.io \w+Route$/, ['spec.rules[].backendRefs[]']],
  [/^traefik\.(io|containo\.us) IngressRoute(TCP|UDP)?$/, ['spec.routes[].services[]']],
  [
    /^networking\.istio\.io VirtualService$/,
    ['http', 'tcp', 'tls'].map((each) => `spec.${each}[].route[].destination`),
  ],
  [/^route\.openshift\.io Route$/, ['spec.to', 'spec.alternateBackends[]']],
  [/^admissionregistration\.k8s\.io \w+WebhookConfiguration$/, ['webhooks[].clientConfig.service']],
  [/^apiregistration\.k8s\.io APIService$/, ['spec.service']],
];

/** The `eachAt` patterns for the fields in which this object names Services. Empty if its kind routes no requests. */
export function backendFieldsOf({ apiVersion, kind }: ObjectInput): readonly string[] {
  const name = `${apiVersion.split('/')[0]} ${kind}`;
  return backendFields.find(([pattern]) => pattern.test(name))?.[1] ?? [];
}
