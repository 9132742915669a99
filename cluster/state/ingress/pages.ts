// Finds the page that is requested to check a deployed site's health, and the leader's last result for it.

import type { DomainRecord } from '../../objects/network/domain.ts';
import {
  checkOff,
  isCheckPath,
  pageHostsOf,
  siteCheckAnnotation,
  siteFailedAnnotation,
} from '../../objects/network/site.ts';
import { composeServiceOf } from '../../objects/records/projects/project-runs.ts';
import { hashText } from '../../random.ts';
import { backendOf, domainKey, hasReadyEndpoint } from './domains.ts';
import type { Domain } from './domains.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';
import type { KubeObject } from '../../objects/types.ts';
import { resources } from '../../objects/objects.ts';
import { releaseListIn, releasesRecordName } from '../../objects/records/projects/releases.ts';
import { objectKey } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { listAt } from '../../objects/fields.ts';
import { releaseEventsOf } from '../projects/release-events.ts';

export interface Page {
  readonly host: string;
  readonly path: string;
  readonly namespace: string;
  readonly service: string;
  readonly ingress: KubeObject;
  /** False if the site check is off, so that no check request may reach the application. */
  readonly isChecked: boolean;
  readonly hasBackend: boolean;
  /** The page failed its check during a deployment. */
  readonly hasFailed: boolean;
  /**
   * A key for the leader's periodic check, which changes whenever earlier results become stale. Null if the page needs
   * no such check.
   */
  readonly watch: string | null;
  /** It is watched only because it worked at its deployment. Nobody asked for that, so nothing may act on the result. */
  readonly isWatchedByDefault: boolean;
}

/** The page to check for a domain. Null unless `shoal deploy` has assigned the domain to a service. */
export function pageOf(state: State, { host, routes }: Domain): Page | null {
  const route = frontRouteOf(routes);
  if (route === undefined || !pageHostsOf(route.ingress).includes(host)) return null;
  const { namespace = '', annotations = {} } = route.ingress.metadata;
  const { [siteCheckAnnotation]: check = '', [siteFailedAnnotation]: failedAt = '' } = annotations;
  const path = isCheckPath(check) ? check : route.path;
  const hasFailed = failedAt !== '' && check !== checkOff;
  const hosts = hostsOf(state, namespace);
  const isOnTrial = check !== checkOff && hosts.onTrial.includes(host);
  const isAskedFor = hasFailed || isOnTrial || isCheckPath(check);
  const isWatchedByDefault = !isAskedFor && check !== checkOff && hosts.watched.includes(host);
  // A result from before the last deployment or rollback says nothing about the page.
  const version = isAskedFor ? failedAt : `${releaseEventsOf(state, namespace).at(-1)?.at}`;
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
    watch: isAskedFor || isWatchedByDefault ? String(hashText(`${path} ${version}`)) : null,
    isWatchedByDefault,
  };
}

/** Labels may give a domain several routes, and none for `/`. */
function frontRouteOf(routes: Domain['routes']): Domain['routes'][number] | undefined {
  const deployed = routes.filter(({ ingress }) => composeServiceOf(ingress) !== undefined);
  return deployed.find(({ path }) => path === '/') ?? deployed[0];
}

interface Hosts {
  /** Those that worked before a deployment or rollback that hasn't finished. Its command may be gone. */
  readonly onTrial: readonly string[];
  readonly watched: readonly unknown[];
}

function hostsOf(state: State, namespace: string): Hosts {
  const record = get(state, objectKey(resources.configMaps, namespace, releasesRecordName));
  return record === null ? { onTrial: [], watched: [] } : hostsIn(record);
}

const hostsIn = memoize((record: KubeObject): Hosts => {
  const all = releaseListIn(record);
  return { onTrial: all?.operation?.workingHosts ?? [], watched: listAt(all, 'watchedHosts') };
});

/** The status of the error or the loop that the leader's periodic checks keep getting from the page, or null. */
export function pageErrorOf(state: State, { host, watch }: Page): number | null {
  const { pageError } = get<DomainRecord>(state, domainKey(host)) ?? {};
  return pageError?.watch === watch ? pageError.status : null;
}
