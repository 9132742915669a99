// Names that have left this module.

export { removePeer } from '../../../../../runtime/admin/remove-peer.ts';
