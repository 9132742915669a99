// Names that have left this module.

export { provisionedByAnnotation } from '../../../../../../../cluster/objects/local-data.ts';
