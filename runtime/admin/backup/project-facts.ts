// What a restore in place leaves to a compose project: its stored variables, its protection, and the release
// numbers that it has used.

import { canonicalText } from '../../../cluster/canonical.ts';
import { at, fieldsOf, withAt } from '../../../cluster/objects/fields.ts';
import { choicesIn, choicesRecordName } from '../../../cluster/objects/records/projects/protection.ts';
import { releaseListIn, releasesRecordName } from '../../../cluster/objects/records/projects/releases.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { decodeReleases } from '../deploy/releases/release-store.ts';
import { deployedUnits, noReleases } from '../deploy/releases/releases.ts';
import { compare } from '../deploy/variables/differences.ts';
import { withStoredValues } from '../deploy/variables/rollback-values.ts';
import { isStoredRecord, storedIn } from '../deploy/variables/stored.ts';

const isRecord = ({ apiVersion, kind, metadata }: KubeObject, name: string): boolean =>
  apiVersion === 'v1' && kind === 'ConfigMap' && metadata.name === name;

/** The object of a backup, as it may replace the present one. */
export function withPresentFacts(saved: KubeObject, present: KubeObject): KubeObject {
  if (isStoredRecord(saved))
    return withAt(saved, 'data', { ...fieldsOf(at(saved, 'data')), ...fieldsOf(at(present, 'data')) });
  if (isRecord(saved, releasesRecordName)) return withUsedNumbers(saved, present);
  if (!isRecord(saved, choicesRecordName)) return saved;
  const old = fieldsOf(choicesIn(saved));
  const { isProtected = old['isProtected'] } = fieldsOf(choicesIn(present));
  return withAt(saved, 'data.choices', JSON.stringify({ ...old, isProtected }));
}

/** The timeline and the webhook have named the newer releases, so no other may get their numbers. */
function withUsedNumbers(saved: KubeObject, present: KubeObject): KubeObject {
  const list = releaseListIn(saved);
  const lastNumber = releaseListIn(present)?.lastNumber ?? 0;
  if (list === null || lastNumber <= list.lastNumber) return saved;
  return withAt(saved, 'data.releases', canonicalText({ ...list, lastNumber }));
}

/** Says how the backup's variables differ from those in `present`, the Secret that stores them now. */
export function variableLines(saved: readonly KubeObject[], present: KubeObject | null): string[] {
  const now = storedIn(present === null ? [] : [present]);
  if (now === null) return [];
  const { added, changed } = compare(now, storedIn(saved) ?? {});
  const releases = decodeReleases(saved.find((each) => isRecord(each, releasesRecordName)) ?? null) ?? noReleases;
  const { renewed, pinned } = withStoredValues(deployedUnits(releases), now, saved);
  const differing = [...new Set([...changed, ...renewed, ...pinned])].sort();
  const lines: string[] = [];
  if (added.length > 0) lines.push(`Stored again from the backup: ${added.sort().join(', ')}.`);
  if (differing.length > 0)
    lines.push(
      `The services start with the backup's values of ${differing.join(', ')}, which its data may need. ` +
        'The stored values differ and stay, so the next deployment uses those.',
    );
  return lines;
}
