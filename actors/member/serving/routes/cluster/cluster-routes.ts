// The routes about the cluster as a whole: its status, its upgrades and its notifications.

import { notifyTestPath } from '../../../../../cluster/objects/records/notifications.ts';
import { levelPath } from '../../../../../cluster/release.ts';
import { levelOf } from '../../../../../cluster/state/level.ts';
import { uuid } from '../../../../core/core.ts';
import { serveTestCall } from '../../../notifier/test-call.ts';
import { abridged } from '../../../status/abridged.ts';
import { administrators, whoMayList } from '../callers.ts';
import { json } from '../decisions.ts';
import { statusFor } from './observers.ts';
import { noSuchRoute } from '../route.ts';
import type { Route } from '../route.ts';
import { setUpgradeMode } from './upgrade.ts';

export const clusterRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: '/shoal/v1/status',
    callers: whoMayList('nodes', 'pods'),
    summary:
      'Returns what `shoal status -o json` prints, without the projects whose pods the caller may not list. With `?problems=all`, no list of problems is shortened.',
    readsStatus: true,
    handle: ({ core, hooks, request, respond }) => {
      const status = statusFor(core.state, request.user, hooks.status());
      const wantsAll = new URLSearchParams(request.query).get('problems') === 'all';
      respond(json(wantsAll ? status : abridged(status)));
    },
  },
  {
    method: 'GET',
    path: levelPath,
    callers: { description: 'Anyone with credentials, including workers', refusalOf: () => null },
    summary: "Returns the cluster's feature level, as far as this member knows. It needs no quorum.",
    handle: ({ core, respond }) => respond(json({ level: levelOf(core.state) })),
  },
  {
    method: 'GET',
    path: '/shoal/v1/loop',
    callers: administrators,
    summary: "Returns the delays of this peer's event loop.",
    handle: ({ core: { config }, request, respond }) =>
      respond(config.loop === undefined ? noSuchRoute(request) : json(config.loop())),
  },
  {
    method: 'POST',
    path: '/shoal/v1/upgrade',
    callers: administrators,
    summary: 'Sets when the next feature level turns on: `mode` is `auto`, `hold` or `now`.',
    handle: ({ core, hooks, body, respond }) => setUpgradeMode(core, hooks, body?.['mode'], respond),
  },
  {
    method: 'POST',
    path: notifyTestPath,
    callers: administrators,
    summary: 'Calls a notification URL from this member, and returns the failure, if any.',
    handle: ({ core, hooks, body, respond }) =>
      serveTestCall({ callouts: hooks.callouts, newUid: () => uuid(core.random) }, body, respond),
  },
];
