// Decides which scheduled backups to remove.

/** The ids of a backup's snapshots. */
export interface BackupParts {
  /** Null if the backup broke off before it saved the state. */
  readonly state: string | null;
  readonly volumes: ReadonlyMap<string, string>;
  readonly parts: readonly string[];
  readonly isComplete: boolean;
}

/**
 * Only complete backups count towards `keep`, so failures never push them out. An incomplete one is kept while it is
 * among the newest `keep` of all, since it may have the best copy of the other claims.
 */
export function expired<T extends { readonly isComplete: boolean }>(newestFirst: readonly T[], keep: number): T[] {
  const kept = new Set([
    ...newestFirst.slice(0, keep),
    ...newestFirst.filter((each) => each.isComplete).slice(0, keep),
  ]);
  return newestFirst.filter((backup) => !kept.has(backup));
}

/**
 * The ids of the snapshots to forget among one schedule's backups. Each volume keeps its newest snapshot, also after
 * its claim was deleted or its name went to another volume, and with it the state that describes it.
 * `inUse` are being restored, and may be abbreviated.
 */
export function expiredSnapshots(
  newestFirst: readonly BackupParts[],
  keep: number,
  inUse: readonly string[],
): string[] {
  const restorable = newestFirst.filter(({ state }) => state !== null);
  const old = new Set(expired(restorable, keep));
  const kept = new Set(restorable.filter((backup) => !old.has(backup)).flatMap(({ parts }) => parts));
  for (const backups of [newestFirst, restorable]) {
    const seen = new Set<string>();
    for (const { volumes, state } of backups) {
      for (const [volume, id] of volumes) {
        if (seen.has(volume)) continue;
        seen.add(volume);
        kept.add(id).add(state ?? id);
      }
    }
  }
  return newestFirst
    .flatMap(({ parts }) => parts)
    .filter((id) => !kept.has(id) && !inUse.some((used) => id.startsWith(used)));
}
