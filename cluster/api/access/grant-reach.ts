// Whether a role in one namespace leads out of it. `shoal access grant` and the status both ask.

import { grantsNamespace } from '../../objects/records/grants.ts';
import { ingressNames } from '../../objects/network/ingress.ts';
import type { Role, RoleBinding, Subject } from '../../objects/types.ts';
import { ruleAllows } from './rules.ts';

const systemNamespaces = ['kube-system', 'kube-node-lease', grantsNamespace, ingressNames.namespace];
const writes = ['create', 'update', 'patch'];

function allowsAny({ rules = [] }: Role, verbs: readonly string[], paths: readonly string[]): boolean {
  return paths.some((path) => {
    const [group = '', resource = '', subresource = ''] = path.split('/');
    const target = { group, version: '', resource, subresource, namespace: '' };
    return rules.some((rule) =>
      verbs.some((verb) => ruleAllows(rule, { ...target, verb, name: rule.resourceNames?.[0] ?? '' })),
    );
  });
}

/** `edit` and `admin` count by name, because a new cluster has not gathered their rules yet. */
export const runsPods = (role: Role): boolean =>
  ['edit', 'admin'].includes(role.metadata.name) ||
  allowsAny(role, writes, [
    '/pods',
    '/pods/exec',
    '/pods/ephemeralcontainers',
    '/replicationcontrollers',
    ...['deployments', 'replicasets', 'statefulsets', 'daemonsets'].map((each) => `apps/${each}`),
    'batch/jobs',
    'batch/cronjobs',
  ]);

/** The ways out that confining the namespace's pods doesn't close. `bindings` are all of the cluster's, of both kinds. */
export function waysOut(role: Role, namespace: string, bindings: readonly RoleBinding[]): string[] {
  if (allowsAny(role, ['update', 'patch'], ['/namespaces']))
    return [`the role ${role.metadata.name} can change the namespace's own labels`];
  const getsCredentials =
    runsPods(role) ||
    allowsAny(role, ['get', 'list', 'watch', 'create'], ['/secrets', '/serviceaccounts/token']) ||
    allowsAny(role, ['impersonate'], ['/serviceaccounts']);
  if (!getsCredentials) return [];
  if (systemNamespaces.includes(namespace)) return [`${namespace} is part of the cluster itself`];
  const isLocal = ({ kind, name, namespace: home }: Subject): boolean =>
    kind === 'ServiceAccount'
      ? home === namespace
      : name === `system:serviceaccounts:${namespace}` || name.startsWith(`system:serviceaccount:${namespace}:`);
  return bindings.flatMap(({ metadata, subjects, roleRef }) => {
    const subject = metadata.namespace === namespace ? undefined : subjects?.find(isLocal);
    const where = metadata.namespace === undefined ? 'everywhere' : `in ${metadata.namespace}`;
    return subject === undefined ? [] : `its ${subject.kind} ${subject.name} has the role ${roleRef.name} ${where}`;
  });
}
