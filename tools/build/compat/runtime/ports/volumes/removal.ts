// Names that have left this module.

export { deleteLocalVolume } from '../../../../../../runtime/storage/volumes/local.ts';
