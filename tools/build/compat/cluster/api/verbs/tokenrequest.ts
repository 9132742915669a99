// Names that have left this module.

export { signPodToken } from '../../../../../../cluster/api/access/token-claims.ts';
