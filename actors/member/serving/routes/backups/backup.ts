// `GET /shoal/v1/backup`: streams the state at one revision, which includes every write acknowledged before.
// States are immutable, so writes go on while the client reads.

import { authorityKey } from '../../../../../cluster/api/access/authority.ts';
import { tokenKeysKey } from '../../../../../cluster/api/access/keys.ts';
import { trustSecretKey } from '../../../../../cluster/api/aggregation/trust.ts';
import { backupRecordKey } from '../../../../../cluster/objects/records/backups/backup-record.ts';
import type { ApiResponse } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { encodeChunks } from '../../../../../cluster/state/snapshot.ts';
import { contentsOf } from '../../../../../cluster/state/state.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { savedSchedule } from '../../../../../cluster/backup/saved-schedule.ts';

/** No client ever sees these, and a restored cluster makes its own. */
const privateKeys = [authorityKey, tokenKeysKey, trustSecretKey, backupRecordKey(null)];

export function backupResponse(state: State, isFresh: boolean): ApiResponse {
  if (!isFresh) {
    return failure(
      503,
      'ServiceUnavailable',
      'this peer has no quorum, so a backup could miss writes; see `shoal status`',
    );
  }
  const shared = privateKeys.reduce((left, key) => (left.get(key) ? left.with(key, null) : left), state.objects);
  const schedule = savedSchedule(state);
  const objects = schedule === null ? shared : shared.with(backupRecordKey(null), schedule);
  const rest = encodeChunks({ ...contentsOf(state), objects });
  return { status: 200, headers: { 'content-type': 'application/x-ndjson' }, body: '', rest };
}
