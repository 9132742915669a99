// Gives a claim whose data is lost an empty directory, at the operator's request. A node never does so by itself.

export { createDurably as createEmptyVolume } from '../../storage/volumes/local.ts';
