// Who may run `shoal status` and `shoal volume` without being an administrator: whoever may list, in the whole cluster,
// the objects that they describe.

import { authorize } from '../../../cluster/api/access/authorize.ts';
import { workerOf } from '../../../cluster/api/access/workers.ts';
import { domainsPath } from '../../../cluster/objects/network/domain.ts';
import type { DomainStatus } from '../../../cluster/objects/network/domain.ts';
import { memoryRouteOf } from '../../../cluster/protocol/memory.ts';
import type { ApiRequest, UserInfo } from '../../../cluster/protocol/request.ts';
import { deployFactsNamespace } from '../../../cluster/state/deploy-facts.ts';
import type { State } from '../../../cluster/state/state.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { PeerStatus, Problem } from '../../peer/status.ts';
import { pageNamedBy } from './page-requests.ts';
import type { Survival, ZoneSurvival } from '../../../cluster/protocol/dependencies.ts';

/** Any one of a path's resources is enough. */
const described: ReadonlyMap<string, readonly string[]> = new Map([
  ['/shoal/v1/status', ['nodes', 'pods']],
  [volumesPath, ['persistentvolumes', 'persistentvolumeclaims']],
]);

export function mayObserve(state: State, { method, path, user }: ApiRequest): boolean {
  // A worker is to know only what its pods need.
  if (method !== 'GET' || workerOf(user) !== null) return false;
  const namespace = pageNamedBy(path)?.namespace ?? domainsNamespace(path);
  if (namespace !== null) return mayList(state, user, 'ingresses', namespace);
  const memory = memoryRouteOf(path);
  if (memory !== null) return mayList(state, user, 'pods', memory.namespace);
  const deployedTo = deployFactsNamespace(path);
  if (deployedTo !== null) return mayList(state, user, 'services', deployedTo);
  return described.get(path)?.some((resource) => mayList(state, user, resource)) === true;
}

/** Empty for all namespaces, and null for another path. */
export function domainsNamespace(path: string): string | null {
  return `${path}/`.startsWith(`${domainsPath}/`) ? path.slice(domainsPath.length + 1) : null;
}

export function domainsAt(path: string, { domains = [] }: PeerStatus): readonly DomainStatus[] {
  const namespace = domainsNamespace(path) ?? '';
  return domains.filter(({ namespaces }) => namespace === '' || namespaces.includes(namespace));
}

/** Without the problems of applications whose pods the user may not list, and the domains of hidden Ingresses. */
export function statusFor(state: State, user: UserInfo, status: PeerStatus): PeerStatus {
  const isVisible = ({ namespace }: Pick<Problem, 'namespace'>): boolean =>
    namespace === undefined || mayList(state, user, 'pods', namespace);
  const domains = status.domains?.filter(({ namespaces }) =>
    namespaces.some((namespace) => mayList(state, user, 'ingresses', namespace)),
  );
  function visiblePart<T extends Survival | ZoneSurvival>(all: T): T {
    const exceptions = all.exceptions.filter(isVisible);
    return { ...all, exceptions, omitted: all.omitted + all.exceptions.length - exceptions.length };
  }
  const zones = status.survival?.zones && visiblePart(status.survival.zones);
  const survival = status.survival && { ...visiblePart(status.survival), ...(zones && { zones }) };
  return {
    ...status,
    problems: status.problems.filter(isVisible),
    ...(domains && { domains }),
    ...(survival && { survival }),
    ...(status.repairs && { repairs: status.repairs.filter(isVisible) }),
  };
}

function mayList(state: State, user: UserInfo, resource: string, namespace = ''): boolean {
  const group = resource === 'ingresses' ? 'networking.k8s.io' : '';
  const attributes = { verb: 'list', group, version: 'v1', resource, subresource: '', namespace, name: '' };
  return authorize(attributes, user, state).allowed;
}
