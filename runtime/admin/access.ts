// Colleagues' access, as ordinary objects: a ServiceAccount for each person, and bindings that carry that name as a
// label. Unlike a certificate, a token stops working as soon as its ServiceAccount is deleted.

import {
  confinedLabel,
  enforceLabel,
  grantAddressesAnnotation,
  grantExpiryAnnotation,
  grantKeyAnnotation,
  grantsNamespace as home,
  grantsPath,
  observerRoleName,
  otherAddress,
  isConfined,
  isUnconfinedGrant,
  personLabel,
  unconfinedAnnotation,
} from '../../cluster/objects/records/grants.ts';
import type { KubeObject, Node, Role, RoleBinding } from '../../cluster/objects/types.ts';
import type { Client, ObjectInput } from '../../sdk/client.ts';
import { allowGpus, confine } from './confine.ts';
import { textAt } from '../../cluster/objects/fields.ts';
import { internalAddress } from '../../cluster/objects/network/node-network.ts';
import { ApiError } from '../../sdk/client.ts';
import {
  defaultPreviewTerms,
  previewHolderLabel,
  previewTermsAnnotation,
  previewTermsOf,
  termsError,
} from '../../cluster/objects/records/previews.ts';
import type { PreviewTerms } from '../../cluster/objects/records/previews.ts';

export interface Grant {
  readonly name: string;
  readonly role: string;
  /** Null for the whole cluster. */
  readonly namespaces: readonly string[] | null;
}

/** What is left out stays as it is. */
export interface GrantRequest {
  readonly name: string;
  readonly role?: string | undefined;
  readonly namespaces?: Grant['namespaces'] | undefined;
  readonly confine?: boolean | undefined;
  /** Whether its namespaces, or its new previews, may use GPUs. */
  readonly gpus?: boolean | undefined;
  /** For a grant of previews, which has no role. */
  readonly previews?: Partial<PreviewTerms> | undefined;
  /** Those of the kubeconfig that is being made. */
  readonly servers?: readonly Server[];
}

export interface Server {
  readonly host: string;
  /** The last part of its context's name: a node's name, `virtual-ip`, or anything else. */
  readonly label: string;
}

export interface Person {
  readonly name: string;
  /** Such as `edit in default`. */
  readonly rights: readonly string[];
  /** Of the kubeconfig that lasts longest, in RFC 3339. */
  readonly expiresAt: string;
  /** Set if a restore or a rotation has made the kubeconfig invalid. */
  readonly hasEnded?: true;
}

const firstNamespaceAnnotation = 'shoal.dev/access-namespace',
  rbac = 'rbac.authorization.k8s.io';
const accounts = { apiVersion: 'v1', kind: 'ServiceAccount' },
  clusterRole = (name: string) => ({ apiVersion: `${rbac}/v1`, kind: 'ClusterRole', metadata: { name } }),
  namespaceNamed = (name: string) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }),
  accountOf = (name: string) => ({ ...accounts, metadata: { name, namespace: home, labels: { [personLabel]: name } } });

/** What `shoal status`, `shoal volume` and the dashboard need beyond a role in a namespace. The API shows no other project by it. */
const observer = {
  ...clusterRole(observerRoleName),
  rules: [
    { apiGroups: [''], resources: ['namespaces', 'nodes', 'persistentvolumes'] },
    { apiGroups: ['storage.k8s.io'], resources: ['storageclasses'] },
    { apiGroups: ['networking.k8s.io'], resources: ['ingressclasses'] },
    { apiGroups: ['metrics.k8s.io'], resources: ['nodes'] },
  ].map((rule) => ({ ...rule, verbs: ['get', 'list', 'watch'] })),
};

/** Earlier tokens stay valid, with the new rights. A request that changes no rights only issues a token. */
export async function grantAccess(
  client: Client,
  request: GrantRequest,
  ttlMs: number,
): Promise<Grant & { token: string; expiresAt: string; notes: readonly string[]; previews: PreviewTerms | null }> {
  const { name } = request,
    held = (await bindingsOf(client, name)).filter(({ roleRef }) => roleRef.name !== observer.metadata.name);
  const existing = await client.get(accountOf(name));
  const asksNothing = [request.role, request.namespaces, request.confine].every((each) => each === undefined);
  const previews = completedTerms(request, previewTermsOf(existing), held.length > 0 || !asksNothing);
  const grant = previews === null ? completed(request, existing, held) : { name, role: 'edit', namespaces: [] };
  const keepsRights = previews !== null || (asksNothing && held.length > 0);
  const notes = keepsRights ? [] : await setRights(client, grant, held, request);
  if (request.gpus !== undefined && previews === null)
    notes.push(await allowGpus(client, grant.namespaces, request.gpus));
  if (previews !== null) await allowPreviews(client, name);
  const hadEnded = (await endedGrants(client)).includes(name);
  await client.apply(namespaceNamed(home));
  const account = await client.apply(accountOf(name));

  const { status } = await client.request<{ status: { token: string; expirationTimestamp: string } }>(
    'POST',
    `/api/v1/namespaces/${home}/serviceaccounts/${name}/token`,
    { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: { expirationSeconds: ttlMs / 1000 } },
  );
  const expiresAt = status.expirationTimestamp;
  const annotations = {
    [firstNamespaceAnnotation]: grant.namespaces?.[0] ?? null,
    ...(previews !== null && { [previewTermsAnnotation]: JSON.stringify(previews) }),
    [grantKeyAnnotation]: signerOf(status.token),
    [grantAddressesAnnotation]: (await addressesOf(client, request.servers ?? [])).join(',') || otherAddress,
    ...((hadEnded || expiresAt > expiryOf(account)) && { [grantExpiryAnnotation]: expiresAt }),
  };
  await client.patch(account, { metadata: { annotations } });
  return { ...grant, token: status.token, expiresAt, notes, previews };
}

/** Null for a grant of a role. One kubeconfig never has both, because a branch's workflow must not reach production. */
function completedTerms(
  { name, previews, gpus }: GrantRequest,
  old: PreviewTerms | null,
  hasRole: boolean,
): PreviewTerms | null {
  if (previews === undefined && old === null) return null;
  if (hasRole)
    throw new Error(`a grant is either for previews or for a role, and ${name} would have both; use two names`);
  const terms = { pattern: '', ...defaultPreviewTerms, ...old, ...previews, ...(gpus !== undefined && { gpus }) };
  const error = terms.pattern === '' ? "name the previews, as in --previews 'shop-pr-*'" : termsError(terms);
  if (error !== null) throw new Error(error);
  return terms;
}

/** The terms on the account let its holder open previews. Deploying to one also needs a look at the cluster. */
async function allowPreviews(client: Client, name: string): Promise<void> {
  await client.apply(observer);
  await client.apply(bindingOf(name, observer.metadata.name));
}

const signerOf = (token: string): string =>
  textAt(JSON.parse(Buffer.from(token.slice(0, token.indexOf('.')), 'base64url').toString()), 'kid');

/** A node counts by its own address, whatever name or outer address leads to it. */
async function addressesOf(client: Client, servers: readonly Server[]): Promise<string[]> {
  const { items: nodes } = await client.list<Node>({ apiVersion: 'v1', kind: 'Node' });
  const addresses = [...Map.groupBy(servers, ({ host }) => host)].flatMap(([host, same]) => {
    const labels = same.map(({ label }) => label);
    if (labels.includes('virtual-ip')) return host;
    // One host may lead to several nodes by their ports, as in `shoal dev` or behind a NAT.
    const reached = nodes.filter((each) => internalAddress(each) === host || labels.includes(each.metadata.name));
    if (reached.length > 0) return reached.map((node) => internalAddress(node) ?? otherAddress);
    // Beside other servers, this is a member that has left.
    return same.length === servers.length ? otherAddress : host;
  });
  return [...new Set(addresses)];
}

/** Only administrators may ask. */
const endedGrants = (client: Client): Promise<readonly string[]> =>
  client.request<{ ended: string[] }>('GET', grantsPath).then(
    ({ ended }) => ended,
    (error: unknown) => {
      if (error instanceof ApiError && error.code === 403) return [];
      throw error;
    },
  );

function completed(request: GrantRequest, account: KubeObject | null, held: readonly RoleBinding[]): Grant {
  const { name } = request,
    before = held[0]?.roleRef.name,
    role = request.role ?? before ?? 'edit';
  if (request.namespaces !== undefined) return { name, role, namespaces: request.namespaces };
  if (request.role === 'cluster-admin' && before !== role) return { name, role, namespaces: null };
  if (account !== null && before === undefined)
    throw new Error(`${name} has no role left to renew; name one with --role and --namespace`);
  // The first is the kubeconfig's default.
  const first = account?.metadata.annotations?.[firstNamespaceAnnotation];
  const namespaces = held
    .flatMap(({ metadata }) => metadata.namespace ?? [])
    .sort((a, b) => Number(b === first) - Number(a === first));
  if (namespaces.length > 0) return { name, role, namespaces };
  // `edit` everywhere is as good as cluster-admin, so another role applies everywhere only when asked.
  return { name, role, namespaces: before === role ? null : ['default'] };
}

/** Without `confining`, only the namespaces in which the role is new are confined. Returns what to tell the user. */
async function setRights(
  client: Client,
  { name, role: roleName, namespaces }: Grant,
  held: readonly RoleBinding[],
  { confine: confining, gpus = false }: GrantRequest,
): Promise<string[]> {
  const role = await client.get<Role>(clusterRole(roleName));
  if (role === null)
    throw new Error(`there is no ClusterRole "${roleName}"; the usual ones are view, edit, admin and cluster-admin`);
  if (namespaces === null && confining === true)
    throw new Error("a grant for all namespaces can't be confined; name some with --namespace");
  const wanted = namespaces === null ? [bindingOf(name, roleName)] : [],
    toConfine: KubeObject[] = [],
    notes: string[] = [];
  for (const each of new Set(namespaces)) {
    const namespace = await client.get(namespaceNamed(each));
    if (namespace === null)
      throw new Error(`there is no namespace "${each}"; create it with \`kubectl create namespace ${each}\``);
    const old = held.find(({ metadata }) => metadata.namespace === each),
      isKept = confining === undefined && old?.roleRef.name === roleName;
    const isUnconfined = isKept ? isUnconfinedGrant(old) : confining === false;
    wanted.push(bindingOf(name, roleName, each, isUnconfined));
    if (!isKept && !isUnconfined) toConfine.push(namespace);
    if (confining !== false) continue;
    notes.push(
      isConfined(namespace)
        ? `${each} stays confined. To lift that for everyone, run \`kubectl label namespace ${each} ${confinedLabel}- ${enforceLabel}-\`.`
        : `${each} is not confined, so whoever runs pods there can take over the nodes.`,
    );
  }
  if (toConfine.length > 0) notes.push(...(await confine(client, role, toConfine, await listBindings(client), gpus)));

  await client.apply(observer);
  const keyOf = ({ metadata }: ObjectInput): string => `${metadata.namespace ?? ''}/${metadata.name}`;
  // The old role goes last, so that a refused write doesn't leave the person without any.
  for (const binding of [bindingOf(name, observer.metadata.name), ...wanted]) await client.apply(binding);
  for (const old of held) if (!wanted.some((binding) => keyOf(binding) === keyOf(old))) await client.delete(old);
  return notes;
}

/** Returns whether the person had any access. */
export async function revokeAccess(client: Client, name: string): Promise<boolean> {
  const account = await client.get(accountOf(name)),
    bindings = [...(await bindingsOf(client, name)), ...(await listBindings(client, `${previewHolderLabel}=${name}`))];
  const found = [...(account?.metadata.labels?.[personLabel] === name ? [accountOf(name)] : []), ...bindings];
  for (const object of found) await client.delete(object);
  return found.length > 0;
}

export async function listAccess(client: Client): Promise<Person[]> {
  const { items } = await client.list(accounts, { namespace: home, labelSelector: personLabel }),
    bindings = await bindingsOf(client),
    ended = await endedGrants(client);
  return items.map((account) => ({
    name: account.metadata.name,
    expiresAt: expiryOf(account),
    ...(ended.includes(account.metadata.name) && { hasEnded: true }),
    rights: [
      ...previewRightsOf(account),
      ...bindings
        .filter(
          ({ metadata, roleRef }) =>
            metadata.labels?.[personLabel] === account.metadata.name && roleRef.name !== observer.metadata.name,
        )
        .map((binding) => {
          const {
            metadata: { namespace },
            roleRef,
          } = binding;
          return `${roleRef.name} ${namespace ? `in ${namespace}` : 'everywhere'}${isUnconfinedGrant(binding) ? ' (unconfined)' : ''}`;
        }),
    ],
  }));
}

function previewRightsOf(account: KubeObject): string[] {
  const terms = previewTermsOf(account);
  return terms === null ? [] : [`${terms.previewsMax} previews as ${terms.pattern}`];
}

const expiryOf = ({ metadata }: KubeObject): string => metadata.annotations?.[grantExpiryAnnotation] ?? '';

/** A binding's role can't change, so it is part of the name. */
function bindingOf(
  name: string,
  role: string,
  namespace?: string,
  isUnconfined = false,
): ObjectInput & Readonly<Record<string, unknown>> {
  return {
    apiVersion: `${rbac}/v1`,
    kind: namespace === undefined ? 'ClusterRoleBinding' : 'RoleBinding',
    metadata: {
      name: `${home}:${name}:${role}`,
      labels: { [personLabel]: name },
      ...(namespace !== undefined && { namespace }),
      ...(isUnconfined && { annotations: { [unconfinedAnnotation]: 'true' } }),
    },
    roleRef: { apiGroup: rbac, kind: 'ClusterRole', name: role },
    subjects: [{ kind: accounts.kind, name, namespace: home }],
  };
}

/** Of one person, or of all. */
const bindingsOf = (client: Client, name?: string): Promise<RoleBinding[]> =>
  listBindings(client, name === undefined ? personLabel : `${personLabel}=${name}`);

async function listBindings(client: Client, labelSelector = ''): Promise<RoleBinding[]> {
  const lists = ['ClusterRoleBinding', 'RoleBinding'].map((kind) =>
    client.list<RoleBinding>({ apiVersion: `${rbac}/v1`, kind }, { labelSelector }),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items);
}
