// What the leader has found by visiting a domain, and what users are told of it.

import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';
import { recordResource } from '../record-kinds.ts';

/** On an Ingress: a path that each check may GET from the application. It must answer with a status below 400. */
export const checkPathAnnotation = 'shoal.dev/check-path';

/** On an Ingress, "true" says that its hosts' AAAA records lead to a proxy or load balancer in front of the cluster. */
export const externalIpv6Annotation = shoalKey('external-ipv6');

/** In a request's path, Traefik refuses this with 400 if it has a route, and with 404 if not. No backend sees it. */
export const refusedCharacter = '%00';
export const refusalFlag = (entryPoint: string): string =>
  `--entrypoints.${entryPoint}.http.encodedcharacters.allowencodednullcharacter=false`;

/** No path of the API leads to these. */
export const domainRecords = recordResource('domains');

/** Named after its host, and written only when the result changes. */
export interface DomainRecord extends KubeObject {
  /** The version of the domain that was tried. */
  readonly version: number;
  /** Sorted by node. */
  readonly results: readonly NodeResult[];
  /** Its AAAA records in public DNS, unless Shoal keeps them. Sorted. */
  readonly aaaa?: readonly string[];
  /** The node to which all its A records lead, unless Shoal keeps them. Empty if there is no such node. */
  readonly soleNode?: string;
  /** Those of its A records that lead to the cluster, or once did. Any other may belong to a router or a proxy. */
  readonly own?: readonly string[];
  /** One of `own` that the cluster no longer had at the last lookup, or empty. */
  readonly dropped?: string;
  /** Set while the domain's page answers 5xx or redirects in a loop. `watch` is `Page.watch` when the error was seen. */
  readonly pageError?: { readonly watch: string; readonly status: number } | null;
}

export interface NodeResult {
  readonly node: string;
  /** Absent if the visit succeeded. `application` is an error from the check path. */
  readonly fault?: 'connection' | 'certificate' | 'route' | 'application';
  readonly detail?: string;
}

/** Followed by a namespace, for whoever may list its Ingresses. */
export const domainsPath = '/shoal/v1/domains';

export interface DomainStatus {
  readonly host: string;
  /** Those whose Ingresses serve it. */
  readonly namespaces: readonly string[];
  /** `Waiting` is for a certificate, and `Checking` for the first result since a change. */
  readonly state: 'Serving' | 'Checking' | 'Waiting' | 'Failing' | 'NotChecked';
  /** Set if it is `Failing` only by a page that is watched by default. That only reports, so chores go by this state. */
  readonly stateWithoutPage?: DomainStatus['state'];
  /** Whether it is meant to have a certificate. */
  readonly isSecure: boolean;
  /** It has no certificate, although its proxy and its backends are ready. */
  readonly lacksCertificate?: true;
  /** The nodes through which the last visit succeeded. */
  readonly nodes: readonly string[];
  /** The cause and the fix. A domain that is `Serving` has one only if IPv6 visitors miss it. */
  readonly message: string;
  /**
   * Whether the site is down. `partial` means that some paths or nodes fail, or that another service of the site's
   * project has no ready pod. Absent if the site works or was stopped on purpose.
   */
  readonly outage?: 'down' | 'partial';
}
