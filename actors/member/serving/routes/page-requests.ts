// Requests a site's page on behalf of `shoal deploy`, which may run on a computer that can't reach the nodes' port 443.
// The caller can only name a domain of its own namespace, and gets only the response's status.

import { domainLimits } from '../../../../cluster/limits/domains.ts';
import type { DomainRecord } from '../../../../cluster/objects/network/domain.ts';
import type { PageAnswer } from '../../../../cluster/objects/network/site.ts';
import type { ApiResponse } from '../../../../cluster/protocol/request.ts';
import { failure } from '../../../../cluster/protocol/status.ts';
import { domainKey, domainAt, versionOf } from '../../../../cluster/state/ingress/domains.ts';
import { pageOf } from '../../../../cluster/state/ingress/pages.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { visitGuards } from '../../../core/guard-visit.ts';
import { visitPage } from '../../../core/page-visit.ts';
import type { PageVisitor } from '../../../core/page-visit.ts';

export type PageRequests = (
  state: State,
  namespace: string,
  host: string,
  respond: (response: ApiResponse) => void,
) => void;

export function createPageRequests(visitor: PageVisitor): PageRequests {
  let inFlight = 0;
  let turn = 0;
  return (state, namespace, host, respond) => {
    const domain = domainAt(state, host);
    const page = domain && pageOf(state, domain);
    if (domain === undefined || page?.namespace !== namespace)
      return respond(failure(404, 'NotFound', `Shoal's ingress serves no deployed site ${host} in ${namespace}`));
    if (inFlight >= domainLimits.pagesInFlightMax)
      return respond(failure(429, 'TooManyRequests', 'too many pages are being checked; try again'));
    const isRouted = get<DomainRecord>(state, domainKey(host))?.version === versionOf(state, domain);
    const ownTurn = turn++;
    const hasStarted = visitPage(visitor, state, page, ownTurn, (result) => {
      const { status = null, error, asksForPassword, redirectedTo, isLoop } = result;
      const answer: PageAnswer = {
        path: page.path,
        ...(redirectedTo && { redirectedTo }),
        ...(isLoop && { isLoop }),
        status,
        ...(error && { error }),
        asksForPassword,
        isRouted,
        hasBackend: page.hasBackend,
      };
      visitGuards(visitor, state, { domain, page, turn: ownTurn }, (found) => {
        inFlight -= 1;
        const body = `${JSON.stringify({ ...answer, ...found })}\n`;
        respond({ status: 200, headers: { 'content-type': 'application/json' }, body });
      });
    });
    if (hasStarted) inFlight += 1;
    else respond(failure(404, 'NotFound', 'no node has a ready Traefik'));
  };
}
