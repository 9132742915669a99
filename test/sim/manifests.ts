// Small manifests for the tests of scenarios and rehearsals.

export function workload(name, replicas, podSpec = {}, { kind = 'Deployment', container = {}, ...spec } = {}) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name, image: name, ...container }], ...podSpec } };
  return {
    apiVersion: 'apps/v1',
    kind,
    metadata: { name },
    spec: { replicas, selector: { matchLabels: labels }, template, ...spec },
  };
}

export const budget = (name, spec) => ({
  apiVersion: 'policy/v1',
  kind: 'PodDisruptionBudget',
  metadata: { name },
  spec: { selector: { matchLabels: { app: name } }, ...spec },
});

export const on = (node) => ({ nodeSelector: { 'kubernetes.io/hostname': node } });
