// The checks of the dense test, the exceptions to them, and how often runs have met each.

export const checks = {
  'synced-writes-survive': 'the pod and its snapshots read no older data than was synced or read, and no zeros instead',
  'last-version-survives': 'Shoal never silently destroys the last good version of a block',
  'good-copies-win': 'rot overwrites no good copy while a good one takes writes',
  'entries-guard-cold-blocks': 'rot in a block that has been cold since its entry never silently replaces a good copy',
  'losses-are-announced':
    'the last good version of a block that had an entry is destroyed only with the problem or the warning',
  'doubts-are-saved': 'before a doubtful block is overwritten or deleted, its own node saves it, if it has room',
  'no-doubt-without-cause': 'without damage, the problem never appears',
  'warnings-follow-crashes':
    "the warning stands in for the problem only if a restart or a resync has hidden the source's writes",
  'catch-ups-are-quiet': 'an ordinary catch-up raises no alarm',
  'copies-are-equal': 'an epoch opens on copies that differ only by damage',
  'writes-resume': 'writes resume while enough good disks are left',
  'copies-heal': 'after the faults, every copy is in sync, has the requested size, and can read all of its blocks',
  'losses-are-quiet': 'a block that no copy can give causes no epochs while the owner decides',
  'salvage-has-data': 'a copy without a file system is not salvaged beside a good one',
} as const;

/** Those marked with * are for blocks that had no valid entry on two or more copies, and on all current ones. */
export const exceptions = {
  'rot-was-read': 'reads are not checked, so the pod or a snapshot read a rotten block',
  'rot-copied-unchecked': '* a resync took rot from a primary that had no second copy to be compared with',
  'rot-copied-despite-comparison': '* rot reached a copy after the comparison, or after one that had no majority',
  'rot-among-recent-writes': "the primary's recent writes win unchecked",
  'rot-won-vote': '* copies that had taken rot from each other outvoted a good one',
  'saved-by-vote': '* the good block lost a tie after an unclean stop, and was saved',
  'saved-by-resync': "a resync couldn't tell rot from a write, so the good block was saved, and the owner told",
  'no-room-to-save': 'the same on a full disk, so the owner was only told',
  'rot-spread-after-notice': 'rot reached a further copy after one of those three',
  'lost-with-problem': 'blocks whose last good version was overwritten or deleted, with the problem VolumeDataInDoubt',
  'lost-with-warning': 'the same with the warning VolumeBlocksUnverified, because the rot looked like a last write',
  'lost-unnoticed': '* the same with neither, because nothing could have noticed the rot',
  'warning-without-damage': 'runs without damage that ended with that warning',
  'rot-stays-disputed': '* the copies differ without a majority, and say so',
  'good-copy-deleted':
    'a stale copy was deleted while every current one held rot; with an entry, only if the owner was told',
  'loss-accepted': 'the owner gave up a block that no disk held any more',
  'loss-accepted-despite-stale-copy': '* the owner gave up a block that a stale copy held, which Shoal could not prove',
  'unsynced-write-undone': 'a bad sector was rewritten with the last synced write, after a later one had been read',
  'rolled-back-copy-alone': 'an epoch opened on rolled-back disks while the others were away',
  'salvaged-stale-copy': 'after a recovery, the owner had only a stale copy to start from',
  'waited-for-checkpoint':
    'seconds, up to 20 a run, that writes waited beside a lasting fault because a checkpoint had failed',
  'last-current-copy-away': 'the only current copy was on the node whose fault never ends',
} as const;

export type Check = keyof typeof checks;
export type Exception = keyof typeof exceptions;

export interface Tally {
  /** How often each check has had something to judge. */
  readonly judged: Partial<Record<Check, number>>;
  readonly excepted: Partial<Record<Exception, number>>;
  /** Epochs, votes and the like. */
  readonly work: Record<string, number>;
}

export const newTally = (): Tally => ({ judged: {}, excepted: {}, work: {} });

export function count<Name extends string>(counts: Partial<Record<Name, number>>, name: Name): void {
  counts[name] = (counts[name] ?? 0) + 1;
}

export const idleChecks = ({ judged }: Tally): string[] => Object.keys(checks).filter((check) => !(check in judged));
