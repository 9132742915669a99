// A peer's nftables table, by the peer's id. The rules themselves are in the folder of the same name.

import { removeNetwork } from './podnetwork/cleanup.ts';
import { tableName } from './podnetwork/names.ts';

export { tableName };

/** Removes the table of a peer that is gone for good, along with its bridge, tunnel and routes. */
export function removeTable(owner: string): Promise<void> {
  return removeNetwork(tableName(owner));
}
