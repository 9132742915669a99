// Colleagues' access, as ordinary objects: a ServiceAccount for each person, and bindings that carry that name as a
// label. Unlike a certificate, a token stops working as soon as its ServiceAccount is deleted.

import type { KubeObject, RoleBinding } from '../../cluster/objects/types.ts';
import type { Client, ObjectInput } from '../../sdk/client.ts';

export interface Grant {
  readonly name: string;
  readonly role: string;
  /** Null for the whole cluster. */
  readonly namespaces: readonly string[] | null;
}

export interface Person {
  readonly name: string;
  /** Such as `edit in default`. */
  readonly rights: readonly string[];
  /** Of the kubeconfig that lasts longest, in RFC 3339. */
  readonly expiresAt: string;
}

const home = 'shoal-access',
  personLabel = 'shoal.dev/access',
  expiryAnnotation = 'shoal.dev/access-expires-at',
  rbac = 'rbac.authorization.k8s.io';
const accounts = { apiVersion: 'v1', kind: 'ServiceAccount' },
  clusterRole = (name: string) => ({ apiVersion: `${rbac}/v1`, kind: 'ClusterRole', metadata: { name } }),
  namespaceNamed = (name: string) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }),
  accountOf = (name: string) => ({ ...accounts, metadata: { name, namespace: home, labels: { [personLabel]: name } } });

/** What `shoal status`, `shoal volume` and the dashboard need beyond a role in a namespace. */
const observer = {
  ...clusterRole('shoal:observer'),
  rules: [
    { apiGroups: [''], resources: ['namespaces', 'nodes', 'persistentvolumes'] },
    { apiGroups: ['storage.k8s.io'], resources: ['storageclasses'] },
    { apiGroups: ['networking.k8s.io'], resources: ['ingressclasses'] },
    { apiGroups: ['metrics.k8s.io'], resources: ['nodes'] },
  ].map((rule) => ({ ...rule, verbs: ['get', 'list', 'watch'] })),
};

export const userNameOf = (name: string): string => `system:serviceaccount:${home}:${name}`;

/** Replaces the person's earlier rights. Earlier tokens stay valid, with the new rights. */
export async function grantAccess(
  client: Client,
  grant: Grant,
  ttlMs: number,
): Promise<{ token: string; expiresAt: string }> {
  const { name, role, namespaces } = grant;
  if ((await client.get(clusterRole(role))) === null)
    throw new Error(`there is no ClusterRole "${role}"; the usual ones are view, edit, admin and cluster-admin`);
  for (const namespace of namespaces ?? []) {
    if ((await client.get(namespaceNamed(namespace))) === null)
      throw new Error(`there is no namespace "${namespace}"; create it with \`kubectl create namespace ${namespace}\``);
  }
  await client.apply(namespaceNamed(home));
  await client.apply(observer);
  const account = await client.apply(accountOf(name));

  const wanted = [
    bindingOf(name, observer.metadata.name),
    ...(namespaces ?? [undefined]).map((each) => bindingOf(name, role, each)),
  ];
  const keyOf = ({ metadata }: ObjectInput): string => `${metadata.namespace ?? ''}/${metadata.name}`;
  for (const old of await bindingsOf(client, name))
    if (!wanted.some((binding) => keyOf(binding) === keyOf(old))) await client.delete(old);
  for (const binding of wanted) await client.apply(binding);

  const { status } = await client.request<{ status: { token: string; expirationTimestamp: string } }>(
    'POST',
    `/api/v1/namespaces/${home}/serviceaccounts/${name}/token`,
    { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: { expirationSeconds: ttlMs / 1000 } },
  );
  if (status.expirationTimestamp > expiryOf(account))
    await client.patch(account, { metadata: { annotations: { [expiryAnnotation]: status.expirationTimestamp } } });
  return { token: status.token, expiresAt: status.expirationTimestamp };
}

/** Returns whether the person had any access. */
export async function revokeAccess(client: Client, name: string): Promise<boolean> {
  const account = await client.get(accountOf(name)),
    bindings = await bindingsOf(client, name);
  const found = [...(account?.metadata.labels?.[personLabel] === name ? [accountOf(name)] : []), ...bindings];
  for (const object of found) await client.delete(object);
  return found.length > 0;
}

export async function listAccess(client: Client): Promise<Person[]> {
  const { items } = await client.list(accounts, { namespace: home, labelSelector: personLabel }),
    bindings = await bindingsOf(client);
  return items.map((account) => ({
    name: account.metadata.name,
    expiresAt: expiryOf(account),
    rights: bindings
      .filter(
        ({ metadata, roleRef }) =>
          metadata.labels?.[personLabel] === account.metadata.name && roleRef.name !== observer.metadata.name,
      )
      .map(
        ({ metadata, roleRef }) => `${roleRef.name} ${metadata.namespace ? `in ${metadata.namespace}` : 'everywhere'}`,
      ),
  }));
}

const expiryOf = ({ metadata }: KubeObject): string => metadata.annotations?.[expiryAnnotation] ?? '';

/** A binding's role can't change, so it is part of the name. */
function bindingOf(name: string, role: string, namespace?: string): ObjectInput & Readonly<Record<string, unknown>> {
  return {
    apiVersion: `${rbac}/v1`,
    kind: namespace === undefined ? 'ClusterRoleBinding' : 'RoleBinding',
    metadata: {
      name: `${home}:${name}:${role}`,
      labels: { [personLabel]: name },
      ...(namespace !== undefined && { namespace }),
    },
    roleRef: { apiGroup: rbac, kind: 'ClusterRole', name: role },
    subjects: [{ kind: accounts.kind, name, namespace: home }],
  };
}

/** Of one person, or of all. */
async function bindingsOf(client: Client, name?: string): Promise<RoleBinding[]> {
  const labelSelector = name === undefined ? personLabel : `${personLabel}=${name}`;
  const lists = ['ClusterRoleBinding', 'RoleBinding'].map((kind) =>
    client.list<RoleBinding>({ apiVersion: `${rbac}/v1`, kind }, { labelSelector }),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items);
}
