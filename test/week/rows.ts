// Stores the shop's numbered rows in simulated volumes. A replicated volume has only a few blocks, so a volume holds
// just the number of its last row, and each row points to the one before it.

import { localVolumeOf } from '../../cluster/objects/kinds/storage.ts';
import { recordOf } from '../../cluster/state/volumes/replicated-volumes.ts';
import { readLocal } from '../../sim/world/ports/volume-tasks.ts';

/** Lower values mean an empty block and a superblock. */
const firstValue = 2;

export function createRows(cluster) {
  /** By their numbers. A row `isSynced` once its writer has been told that it is stored. */
  const all = [];
  const lastIn = (blocks) => all[blocks?.[1] - firstValue];
  const nodeNamed = (name) => cluster.world.machines.find((each) => each.name === name);

  function rowsIn(blocks) {
    const rows = [];
    for (let row = lastIn(blocks); row !== undefined; row = row.previous) rows.push(row);
    return rows.reverse();
  }

  function primaryBlocks(handle) {
    const { primary, copies = [] } = recordOf(cluster.state(), handle) ?? {};
    const copy = copies.find(({ node }) => node === primary) ?? copies.find(({ inSync }) => inSync);
    return copy && nodeNamed(copy.node).engine.files.get(`${handle}/${copy.id}`)?.blocks;
  }

  /** The rows of a PersistentVolume. */
  function contentsOf(volume) {
    const local = localVolumeOf(volume);
    const handle = local?.handle ?? volume.spec.csi.volumeHandle;
    const blocks = local ? readLocal(nodeNamed(local.node).storage, handle) : primaryBlocks(handle);
    return { handle, node: local?.node, rows: rowsIn(blocks) };
  }

  /** Adds a row to the volume that `node` has mounted at `path`, and tells `done` whether that worked. */
  function append({ node, path }, fields, done) {
    const [mountPoint, handle] = /\/replicated\/([^/]+)\/[^/]+/.exec(path) ?? /\/volumes\/([^/]+)/.exec(path);
    function write(blocks, store) {
      if (blocks === null) return done(false);
      const row = { number: all.length, handle, previous: lastIn(blocks), atMs: cluster.loop.now(), ...fields };
      all.push(row);
      store(row.number + firstValue, (ok) => {
        Object.assign(row, { isSynced: ok, syncedAtMs: cluster.loop.now() });
        done(ok);
      });
    }
    const fileSystem = node.engine.mountedAt(mountPoint);
    const storeLocal = (value, end) => end(cluster.snapshots.writeLocal(node.storage, handle, [0, value]));
    const storeReplicated = (value, end) => fileSystem.commit(({ ok }) => end(ok), value);
    if (fileSystem === undefined) write(readLocal(node.storage, handle), storeLocal);
    else node.engine.read(handle, (blocks) => write(blocks, storeReplicated));
  }

  return { all, rowsIn, contentsOf, append };
}
