// The users that a run may have, by name. What always holds: `workload.ts` starts these and no others.

/** Those of release 0.2.0. Its plans, which have no setup, mean these when they name no users. */
export const earlierUserNames: readonly string[] = [
  'deployer-1', 'deployer-2', 'deployer-3', 'jobber-1', 'jobber-2', 'batcher', 'registrar-1', 'registrar-2',
  'registrar-3', 'tenant-1', 'reader-1', 'crowd', 'blunderer', 'notable', 'family', 'evictor', 'rival',
  'balancer', 'lodger', 'operator', 'releaser', 'bookkeeper', 'guest', 'hasty', 'historian', 'replacer',
  'ticker', 'importer', 'prober', 'watcher-1', 'watcher-2', 'watcher-3', 'watcher-4',
  'resolver', 'placer', 'database', 'daemon', 'explorer',
];

export const userNames: readonly string[] = [
  ...earlierUserNames,
  'singleton', 'scaler', 'dispatcher', 'mounter', 'claimant', 'networker', 'resizer', 'planner', 'tinkerer',
  'monitor', 'extender', 'signer', 'tuner', 'elector', 'announcer', 'keeper', 'publisher', 'subscriber',
  'attacher', 'gadgeteer', 'pusher', 'archivist', 'hoarder', 'loner',
];

/** Those that may meet in any run. Most of them expect room for their objects, so the hoarder has seeds of its own. */
export const mixingUserNames: readonly string[] = userNames.filter((name) => name !== 'hoarder');
