// The routes that open, list and close previews. RBAC can't give a right to names that fit a pattern, so these do.

import { deletion } from '../../../../../cluster/api/verbs/deletion.ts';
import { objectKey } from '../../../../../cluster/ids.ts';
import { isDeleting } from '../../../../../cluster/objects/finalizers.ts';
import { createOp, newborn, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { grantsNamespace, userNameOf } from '../../../../../cluster/objects/records/grants.ts';
import {
  matchesPattern,
  previewOf,
  previewsPath,
  previewTermsOf,
} from '../../../../../cluster/objects/records/previews.ts';
import type { PreviewSummary, PreviewTerms } from '../../../../../cluster/objects/records/previews.ts';
import { isDisposablePreview } from '../../../../../cluster/objects/records/projects/protection.ts';
import type { KubeObject, Node } from '../../../../../cluster/objects/types.ts';
import type { UserInfo } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { namespaceNamed, previewNamespaces } from '../../../../../cluster/state/projects/previews.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { isAdministrator, usersWho } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { holderBindingOf, previewObjectName, previewObjects } from './preview-objects.ts';
import { deciding, reading } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';
import { cannotIsolate } from '../../../../../cluster/state/network/isolation.ts';

interface Holder {
  readonly name: string;
  readonly account: KubeObject;
  readonly terms: PreviewTerms;
}

const callers = usersWho(
  'Whoever has a grant for previews',
  ({ state, request }) => holderOf(state, request.user) !== null,
);

export const previewRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: previewsPath,
    callers,
    summary: "Lists the caller's previews, or all for an administrator.",
    handle: reading(({ core: { state }, request }) =>
      json({
        items: previewNamespaces(state)
          .filter((each) => mayManage(state, request.user, each))
          .flatMap(summaryOf),
      }),
    ),
  },
  {
    method: 'PUT',
    path: `${previewsPath}/{name}`,
    callers,
    summary: "Creates a preview under the caller's grant. One that exists stays as it is.",
    handle: deciding(open),
  },
  {
    method: 'DELETE',
    path: `${previewsPath}/{name}`,
    callers,
    summary: "Deletes a preview's namespace, unless an administrator keeps it.",
    handle: deciding(close),
  },
];

function holderOf(state: State, user: UserInfo): Holder | null {
  const prefix = userNameOf('');
  const name = user.name.slice(prefix.length);
  if (!user.name.startsWith(prefix) || name === '') return null;
  const account = get(state, objectKey(resources.serviceAccounts, grantsNamespace, name));
  const terms = previewTermsOf(account);
  return account === null || terms === null ? null : { name, account, terms };
}

function mayManage(state: State, user: UserInfo, namespace: KubeObject): boolean {
  const preview = previewOf(namespace);
  return preview !== null && (isAdministrator(user) || preview.holder === holderOf(state, user)?.name);
}

function summaryOf(namespace: KubeObject): PreviewSummary[] {
  const preview = previewOf(namespace);
  if (preview === null) return [];
  const { name, holder, domains, lifetimeMs, ageMs } = preview;
  const lasting = isDisposablePreview(namespace) ? 'open' : 'protected';
  return [{ name, holder, domains, state: isDeleting(namespace) ? 'closing' : lasting, leftMs: lifetimeMs - ageMs }];
}

const forbidden = (message: string): Decision => ({ response: failure(403, 'Forbidden', message) });
const conflict = (message: string): Decision => ({ response: failure(409, 'Conflict', message) });

function open(state: State, { request, params: { name }, birth }: RouteCall): Decision {
  const holder = holderOf(state, request.user);
  if (holder === null)
    return forbidden('a preview is opened with the kubeconfig of `shoal access grant NAME --previews PATTERN`');
  const { terms, account } = holder;
  if (!matchesPattern(terms, name))
    return forbidden(`your grant covers only ${terms.pattern}, in up to 48 lowercase letters, digits and dashes`);
  const existing = namespaceNamed(state, name);
  if (existing !== null) return reopen(state, existing, holder, birth);
  const obstacle = obstacleIn(state);
  if (obstacle !== null) return conflict(obstacle);
  // One that is closing still has its volumes.
  const own = previewNamespaces(state).filter((each) => previewOf(each)?.holder === holder.name);
  if (own.length >= terms.previewsMax)
    return forbidden(
      `your grant allows ${terms.previewsMax} at a time; close one of ${own.map(({ metadata }) => metadata.name).join(', ')}`,
    );
  const objects = previewObjects(state, name, holder.name, terms).map(([resource, draft]) => ({
    resource,
    object: newborn(draft, birth()),
  }));
  // This write makes two requests conflict that both want the last place.
  const metadata = { ...account.metadata, generation: (account.metadata.generation ?? 0) + 1 };
  return {
    ops: [
      updateOp(resources.serviceAccounts, account, { ...account, metadata }),
      ...objects.map(({ resource, object }) => createOp(resource, object)),
    ],
    response: json(objects.flatMap(({ object }) => summaryOf(object))[0], 201),
  };
}

/** It gets no new lifetime. Its binding is missing if the grant was revoked and given again. */
function reopen(state: State, namespace: KubeObject, holder: Holder, birth: RouteCall['birth']): Decision {
  const { name } = namespace.metadata;
  if (previewOf(namespace)?.holder !== holder.name)
    return forbidden(`the namespace ${name} exists, and was not created under your grant; choose another name`);
  if (isDeleting(namespace)) return conflict(`the preview ${name} is being closed; try again later`);
  const isBound = get(state, objectKey(resources.roleBindings, name, previewObjectName)) !== null;
  const ops = isBound ? [] : [createOp(resources.roleBindings, newborn(holderBindingOf(name, holder.name), birth()))];
  return { ops, response: json(summaryOf(namespace)[0]) };
}

function obstacleIn(state: State): string | null {
  const open = list<Node>(state, resources.nodes).find(cannotIsolate);
  return open === undefined
    ? null
    : `node ${open.metadata.name} has no pod network, so it couldn't keep a preview from other projects; see \`shoal doctor\` there`;
}

function close(state: State, { request, params: { name }, birth }: RouteCall): Decision {
  const namespace = namespaceNamed(state, name);
  if (namespace === null) return { response: json({ isGone: true }) };
  if (!mayManage(state, request.user, namespace)) return forbidden(`the namespace ${name} is not one of your previews`);
  if (!isDisposablePreview(namespace) && !isDeleting(namespace))
    return forbidden(`an administrator keeps ${name}, and can end that with \`shoal preview keep ${name} --off\``);
  const op = deletion(resources.namespaces, namespace, birth());
  return { ops: op === null ? [] : [op], response: json({ isGone: false }) };
}
