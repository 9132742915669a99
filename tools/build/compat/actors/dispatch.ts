// Names that have left this module.

import type { Core } from '../../../../actors/core/core.ts';
import { createMemberDispatcher } from '../../../../actors/member/dispatch.ts';
import type { MemberRecipients } from '../../../../actors/member/dispatch.ts';
import { createPeerDispatcher } from '../../../../actors/peer/dispatch.ts';
import type { PeerRecipients } from '../../../../actors/peer/dispatch.ts';
import type { PeerEvent } from '../../../../cluster/ports.ts';

export interface Recipients extends PeerRecipients, MemberRecipients {}

export const createDispatcher = (core: Core, recipients: Recipients): ((event: PeerEvent) => void) =>
  createPeerDispatcher(core, recipients, createMemberDispatcher(core, recipients));
