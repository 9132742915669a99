// Somebody with rights in one namespace, and the one who gives them to him and takes them back: he asks for
// all kinds of things everywhere. It brings out who is served that should not be, and who is refused what he
// was given. What always holds: only what both know for certain is judged; nothing that he asks for changes
// anything.

import type { Report } from '../../world/check/oracle.ts';
import { attempting, isAnswered } from './client.ts';
import type { Call, UserClient, UserOptions } from './client.ts';

export interface GuestOptions extends UserOptions { readonly report: Report }

const home = 'guesthouse', neighbour = 'guesthouse-2', role = 'visitor';
const apiGroup = 'rbac.authorization.k8s.io';
const namespaces = '/api/v1/namespaces', rbac = `/apis/${apiGroup}/v1/namespaces`;
const thinkMsMin = 100, thinkMsMax = 2_500;
const stayMsMin = 10_000, stayMsMax = 60_000;
/** Everywhere but at home he is nobody. */
const places = [home, home, home, neighbour, 'default', 'kube-system', ''] as const;
/** The first one is what he may read at home, by his own role as by the one that every cluster has. */
const kinds = ['configmaps', 'configmaps', 'secrets'] as const;

export function startGuest(client: UserClient, { report, untilMs, nowMs }: GuestOptions): void {
  const { random } = client, attempt = attempting(client, { untilMs, nowMs });
  /** Whether he may read at home; null: that is being changed, or was, and nobody knows. */
  let isIn: boolean | null = false;

  /** Both namespaces have the role, and one has a binding. */
  function build(left: readonly string[]): void {
    const [name] = left;
    if (name === undefined) return client.later(random.between(0, stayMsMin), choose);
    attempt({ method: 'POST', path: namespaces, body: { metadata: { name } } }, () => {
      const rules = [{ apiGroups: [''], resources: ['configmaps'], verbs: ['get', 'list', 'watch'] }];
      const body = { metadata: { name: role }, rules };
      attempt({ method: 'POST', path: `${rbac}/${name}/roles`, body }, () => build(left.slice(1)));
    });
  }

  /** What a young cluster has is still to be gathered. */
  function choose(): void {
    attempt({ method: 'GET', path: `/apis/${apiGroup}/v1/clusterroles/view` }, ({ object }) => {
      const { rules = [] } = object as { readonly rules?: readonly unknown[] };
      letIn(rules.length > 0 && random.chance(1, 2) ? { apiGroup, kind: 'ClusterRole', name: 'view' }
        : { apiGroup, kind: 'Role', name: role });
    });
  }

  function letIn(roleRef: object): void {
    const body = { metadata: { name: role }, roleRef, subjects: [{ apiGroup, kind: 'User', name: 'guest' }] };
    isIn = null;
    attempt({ method: 'POST', path: `${rbac}/${home}/rolebindings`, body }, ({ status }, tries) => {
      if (status !== 201 && status !== 409) return;
      isIn = true;
      client.later(random.between(stayMsMin, stayMsMax), () => showOut(tries === 1));
    });
  }

  /** `isSure`: no binding may come late that was asked for before. */
  function showOut(isSure: boolean): void {
    isIn = null;
    attempt({ method: 'DELETE', path: `${rbac}/${home}/rolebindings/${role}` }, ({ status }) => {
      if (isSure && (status === 200 || status === 404)) isIn = false;
    });
  }

  function next(): void { client.later(random.between(thinkMsMin, thinkMsMax), ask); }

  function ask(): void {
    if (nowMs() >= untilMs) return;
    const place = places[random.below(places.length)] ?? '', kind = kinds[random.below(kinds.length)] ?? '';
    const all = place === '' ? `/api/v1/${kind}` : `${namespaces}/${place}/${kind}`;
    const what = place === '' ? 0 : random.below(4), one = `${all}/kube-root-ca.crt`;
    const call: Call = what < 2 ? { method: 'GET', path: what === 0 ? all : one }
      : what === 2 ? { method: 'DELETE', path: one, query: 'dryRun=All' }
        : { method: 'POST', path: all, query: 'dryRun=All', body: { metadata: { name: 'mine' } } };
    const before = isIn, isHis = place === home && kind === 'configmaps' && what < 2;
    client.call({ ...call, as: 'guest' }, (result) => {
      // What changed while he waited is nobody's mistake, and a peer without a quorum may not have heard.
      const may = !isHis ? false : before === isIn && result?.warning === null ? isIn : null;
      const isRefused = result?.status === 403;
      if (isAnswered(result) && may === isRefused) {
        report('rights-have-walls', `${result.peer} answered a guest's ${call.method} ${call.path} with `
          + `${result.status}, although its roles ${may ? 'allow' : 'forbid'} that`);
      }
      next();
    });
  }

  client.later(random.between(thinkMsMin, thinkMsMax), () => build([home, neighbour]));
  next();
}
