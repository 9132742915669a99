// Decides whether an attachment journals its data.
//
// A database's first start keeps the journal. PostgreSQL's entrypoint appends to pg_hba.conf and doesn't sync it, so
// without the journal, a crash in its first second would leave a database that lets nobody in.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import type { Attachment, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeFacts } from './facts.ts';

interface JournalFields {
  readonly attachment: Pick<Attachment, 'skipsDataJournal' | 'isForDatabase' | 'dataJournalReason'>;
  readonly record?: Pick<VolumeRecord, 'firstDatabaseMountMs'>;
}

/** For a new attachment. */
export function journalFields(record: VolumeRecord, facts: VolumeFacts): JournalFields {
  const choice = facts.chooseJournal?.();
  if (choice === undefined) return { attachment: {} };
  const { skipsDataJournal, isForDatabase, reason: dataJournalReason } = choice;
  const withoutJournal = {
    attachment: { skipsDataJournal, ...(isForDatabase && { isForDatabase }), dataJournalReason },
  };
  // This includes the volume of a move, whose database has started before.
  if (skipsDataJournal && !isForDatabase) return withoutJournal;

  const isEmpty = record.formattedBytes === 0 && record.layout === undefined;
  const firstMs = isEmpty ? null : record.firstDatabaseMountMs;
  if (!isForDatabase)
    return { attachment: { dataJournalReason }, ...(isEmpty && { record: { firstDatabaseMountMs: null } }) };
  const firstDatabaseMountMs = firstMs ?? facts.wallMs;
  if (firstMs === undefined || facts.wallMs >= firstDatabaseMountMs + replicatedLimits.databaseSetUpMs)
    return withoutJournal;
  return {
    attachment: {
      dataJournalReason: 'a database needs it for its first start, and goes without it from the next mount on',
    },
    record: { firstDatabaseMountMs },
  };
}

/** Whether a new attachment would choose otherwise than the current one. */
export function changesJournal(record: VolumeRecord, facts: VolumeFacts): boolean {
  if (facts.chooseJournal === undefined) return false;
  const { skipsDataJournal = false } = journalFields(record, facts).attachment;
  return skipsDataJournal !== (record.attachment?.skipsDataJournal === true);
}
