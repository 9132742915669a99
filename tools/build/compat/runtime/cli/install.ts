// Names that have left this module.

export { refuseForeignFiles } from '../../../../../runtime/host/ownership.ts';
