// This peer's Node object.

import { objectKey } from '../../../../../cluster/ids.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../../cluster/objects/types.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { PeerServices } from '../../../../core/services.ts';

/** Null if there is none, and until the state has caught up after a restart. */
export const ownNode = (services: PeerServices): Node | null =>
  services.isStale?.() === true
    ? null
    : get<Node>(services.state(), objectKey(resources.nodes, '', services.self.name));
