// Names that have left this module.

export { provisionedByAnnotation } from '../../../../../../../cluster/objects/kinds/local-data.ts';
