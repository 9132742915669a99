// Judges that a project's deleted volumes are kept, and that the owner can bring them back.

import { get } from '../../cluster/state/query.ts';
import { project } from './shop.ts';
import { deletesVolumes, saying } from './told.ts';
import { demand } from './violation.ts';

export const takeDown = `compose down -v --confirm ${project} --yes`;

export function createKeptVolumes(cluster) {
  /** Oldest first. */
  let owed = [];
  /** A volume that no pod has had holds nothing to keep. */
  const used = new Set();
  let lastVolume;
  let isGoing = false;

  const volumeNow = () => get(cluster.state(), `core/persistentvolumeclaims/${project}/data`)?.spec.volumeName;

  function judgeMoment() {
    const volume = volumeNow();
    // The claim of an interrupted command may go after that has ended.
    if (isGoing && volume === undefined && lastVolume !== undefined) owed = [...new Set([...owed, lastVolume])];
    lastVolume = volume ?? lastVolume;
    owed = owed.filter((name) => name !== volume);
    const hasData = (name) =>
      cluster.world.machines.some(
        ({ storage, engine }) =>
          storage.files.has(`/volumes/${name}`) || [...engine.files.keys()].some((path) => path.startsWith(`${name}/`)),
      );
    if (volume !== undefined && hasData(volume)) used.add(volume);
    owed = owed.filter((name) => used.has(name));
    for (const name of owed) demand(hasData(name), 'team/kept-volume', `the deleted volume ${name} was not kept`);
  }

  function judgeTurn({ line }) {
    isGoing = deletesVolumes(line);
    judgeMoment();
  }

  /** Asks for the oldest deleted volume, and follows the advice. `type` runs a command. */
  async function undelete(type) {
    const [wanted] = owed;
    let record = await type({ line: 'compose data undelete' });
    const [at] = saying(record, /--at \d/).map(({ text }) => /--at [\dTZ:-]+/.exec(text)[0]);
    if (record.code !== 0 && at !== undefined) {
      if (volumeNow() !== undefined) await type({ line: takeDown });
      record = await type({ line: `compose data undelete ${at}` });
    }
    const isBarred = saying(record, /the rollback to release \d+ (is unfinished|has failed)/).length > 0;
    if (wanted === undefined || record.isDisturbed || isBarred) return;
    demand(volumeNow() === wanted, 'team/undelete', `the deleted volume ${wanted} has not come back`);
  }

  return { judgeMoment, judgeTurn, undelete };
}
