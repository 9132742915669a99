// The page by which a deployed site is judged, and what the leader knows of it.

import type { DomainRecord } from '../objects/network/domain.ts';
import {
  checkOff,
  isCheckPath,
  pageHostsOf,
  siteCheckAnnotation,
  siteFailedAnnotation,
} from '../objects/network/site.ts';
import { composeServiceOf } from '../objects/records/project-runs.ts';
import { hashText } from '../random.ts';
import { backendOf, domainKey, hasReadyEndpoint } from './domains.ts';
import type { Domain } from './domains.ts';
import { get } from './query.ts';
import type { State } from './state.ts';
import type { KubeObject } from '../objects/types.ts';

export interface Page {
  readonly host: string;
  readonly path: string;
  readonly namespace: string;
  readonly service: string;
  readonly ingress: KubeObject;
  /** False if no request is to reach the application. */
  readonly isChecked: boolean;
  readonly hasBackend: boolean;
  /** A deployment has seen it fail. */
  readonly hasFailed: boolean;
  /** Null unless the leader is to keep checking it. It changes with whatever makes an earlier answer meaningless. */
  readonly watch: string | null;
}

/** Null unless `shoal deploy` has given the domain to a service. */
export function pageOf(state: State, { host, routes }: Domain): Page | null {
  const route = routes.find(({ ingress }) => composeServiceOf(ingress) !== undefined);
  if (route === undefined || !pageHostsOf(route.ingress).includes(host)) return null;
  const { namespace = '', annotations = {} } = route.ingress.metadata;
  const { [siteCheckAnnotation]: check = '', [siteFailedAnnotation]: failedAt = '' } = annotations;
  const path = isCheckPath(check) ? check : '/';
  const hasFailed = failedAt !== '' && check !== checkOff;
  const backend = backendOf(state, namespace, route);
  return {
    host,
    path,
    namespace,
    service: composeServiceOf(route.ingress) ?? '',
    hasBackend: typeof backend !== 'string' && hasReadyEndpoint(state, backend, route),
    ingress: route.ingress,
    isChecked: check !== checkOff,
    hasFailed,
    watch: hasFailed || isCheckPath(check) ? String(hashText(`${path} ${failedAt}`)) : null,
  };
}

/** The server error with which a watched page keeps answering, or null. */
export function pageErrorOf(state: State, { host, watch }: Page): number | null {
  const { pageError } = get<DomainRecord>(state, domainKey(host)) ?? {};
  return pageError?.watch === watch ? pageError.status : null;
}
