// Runs the Service actor once the state is complete. Until then the kernel keeps the rules of the previous run.

import { changesSilence } from '../../../cluster/state/network/pod-addresses.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent, Reachability } from '../agent.ts';
import { createServiceActor } from './machine.ts';
import type { ServiceActor } from './machine.ts';
import { trackViewpoint } from './viewpoint.ts';

export function createServiceAgent(services: PeerServices, paths?: Reachability): Agent {
  const viewpoint = trackViewpoint(services, paths);
  let actor: ServiceActor | null = null;
  return {
    start() {
      actor = createServiceActor(services, viewpoint);
    },
    changes(concerns, changes) {
      if (concerns.nodes.has(services.self.name) && viewpoint.nodeChanged()) actor?.reset();
      else if (concerns.nodes.size > 0 && changesSilence(changes)) actor?.reset();
      else actor?.changes(concerns);
    },
    liveness(peer) {
      if (viewpoint.updateLiveness(peer)) actor?.reset();
    },
    reachability: () => actor?.reset(),
    reset: () => actor?.reset(),
    stop: () => actor?.stop(),
  };
}
