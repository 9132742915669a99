// Names that have left this module.

import type { Core } from '../../../../actors/core/core.ts';
import type { ActorClock, PeerServices } from '../../../../actors/core/services.ts';
import { memberServices } from '../../../../actors/member/services.ts';
import type { MemberSources } from '../../../../actors/member/services.ts';
import { createPeerServices } from '../../../../actors/peer/services.ts';
import type { PeerSources } from '../../../../actors/peer/services.ts';

export interface ServiceSources extends MemberSources, Omit<PeerSources, 'link'> {}

export const createServices = (core: Core, clock: ActorClock, sources: ServiceSources): PeerServices =>
  createPeerServices(core, clock, { ...sources, link: memberServices(core, sources) });
