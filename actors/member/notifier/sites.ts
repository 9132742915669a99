// Tracks the sites that notifications have reported as down, so that their recovery is reported too. A site often
// recovers before the underlying problem is resolved, as when it moves off a node that stays down.
//
// A notification that names a site as down therefore also opens a `SiteDown` problem, which is resolved like any other.
// Opening that problem sends no extra notification, because the outage's cause is already reported.

import type { Notice, OpenProblem } from '../../../cluster/objects/records/notifications.ts';
import { downSites, sitesNamedMax } from '../../../cluster/protocol/sites.ts';
import type { SiteState } from '../../../cluster/protocol/sites.ts';
import { idOf } from './changes.ts';
import type { Finding } from './changes.ts';

const reason = 'SiteDown';

const findingsOf = (sites: readonly SiteState[]): Finding[] =>
  downSites(sites).map((host) => ({ reason, subject: `domain/${host}`, message: `${host} is down.` }));

/** The sites that were reported as down, and still are. */
export function stillDown(sites: readonly SiteState[], open: readonly OpenProblem[]): Finding[] {
  const known = new Set(open.map(idOf));
  return findingsOf(sites).filter((finding) => known.has(idOf(finding)));
}

/** Firing `SiteDown` notices for the sites that the next message reports as down for the first time. */
export function newlyDown(sites: readonly SiteState[], open: readonly OpenProblem[], since: string): Notice[] {
  const known = new Set(open.map(idOf));
  return findingsOf(sites)
    .slice(0, sitesNamedMax)
    .filter((finding) => !known.has(idOf(finding)))
    .map((finding) => ({ ...finding, state: 'firing', since }));
}
