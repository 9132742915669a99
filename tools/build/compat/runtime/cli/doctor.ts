// Names that have left this module.

export { examine } from '../../../../../runtime/admin/doctor/examine.ts';
