// The claims that were mounted for a database alone, without the data journal, and that have another writer by now.

import { dataJournalAnnotation, skipsDataJournal } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import { volumeRecords } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { writersOf } from '../../../../cluster/state/volumes/data-journal.ts';
import type { Problem } from '../../../peer/status.ts';

export function journalProblems(state: State): Problem[] {
  return list<VolumeRecord>(state, volumeRecords).flatMap(({ metadata, attachment }): Problem[] => {
    if (attachment?.isForDatabase !== true || attachment.pods.length === 0) return [];
    const { namespace, name = '' } = get<PersistentVolume>(state, volumeKey(metadata.name))?.spec.claimRef ?? {};
    const claim = get(state, claimKey(namespace, name));
    if (claim === null || skipsDataJournal(claim)) return [];
    const writer = writersOf(state, claim).find(({ database, isLasting }) => database === null && isLasting);
    if (writer === undefined) return [];
    const message =
      `The claim ${namespace}/${name} was mounted without its data journal, for a database alone, but ${writer.subject} ` +
      'writes to it, and is not a recognised database at its data directory. ' +
      "A crash could leave zeros at the end of files that it hasn't synced. " +
      'To turn the journal on, stop all pods of the claim, and start them again. ' +
      `To do without it, run \`kubectl annotate -n ${namespace} pvc ${name} ${dataJournalAnnotation}=false\`.`;
    return [{ reason: 'VolumeLacksJournal', subject: `claim/${namespace}/${name}`, message }];
  });
}
