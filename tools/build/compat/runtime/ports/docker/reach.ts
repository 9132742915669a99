// Names that have left this module.

export type { EngineReach } from '../../../../../../runtime/network/engine-reach.ts';
