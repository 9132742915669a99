// Judges that the rows which a restore has replaced can be brought back, within the documented limits.

import { pointLimits } from '../../cluster/limits/restore-points.ts';
import { deletesVolumes, says } from './told.ts';
import { demand } from './violation.ts';

export function createReplacedRows(application) {
  let lastData = {};
  /** For each of the latest restores, the last row of each volume that it replaced. */
  let replaced = [];
  /** Those that an automatic rollback has replaced, which must stay until the owner dismisses them. */
  let setAside = [];
  /** Only data that is set aside in a restore point holds up the next automatic rollback. */
  let isHeldUp = false;

  function look({ data }) {
    const switched = Object.entries(lastData).filter(
      ([name, { handle }]) => data[name] && data[name].handle !== handle,
    );
    const rows = switched.flatMap(
      ([, { handle }]) => application.rows().findLast((row) => row.handle === handle && row.isSynced) ?? [],
    );
    if (switched.length > 0) replaced = [...replaced, rows].slice(-pointLimits.keptRestoresMax);
    lastData = data;
  }

  function note(turn) {
    const { line, code, after, deployment } = turn;
    if (line.includes('--volumes') || deletesVolumes(line)) lastData = {};
    if (line.endsWith('dismiss')) {
      setAside = [];
      isHeldUp = false;
    }
    look(after);
    if (deployment === undefined || !line.includes('--data')) return;
    demand(!isHeldUp, 'data/unasked', 'the data went back while other data was set aside');
    if (code !== 0) return;
    const rows = replaced.at(-1) ?? [];
    setAside = [...setAside, ...rows];
    isHeldUp = rows.length > 0 && !says(turn, /set aside in the replaced volumes alone/);
  }

  function judge(now) {
    look(now);
    const copies = application.copies();
    const lost = [...replaced.flat(), ...setAside].find((row) => !copies.some((rows) => rows.includes(row)));
    demand(lost === undefined, 'data/lost', `a restore replaced row ${lost?.number}, and no volume or point has it`);
  }

  /** A chore may switch a volume too, and a lost machine takes its volumes along. */
  function forget() {
    lastData = {};
    replaced = [];
  }

  return { note, judge, forget };
}
