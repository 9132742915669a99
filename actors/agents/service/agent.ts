// Runs the Service actor once the state is complete. Until then the kernel keeps the rules of the previous run.

import { changesSilence } from '../../../cluster/state/network/pod-addresses.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent, Reachability } from '../agent.ts';
import { fallbackServiceKeys } from './backends.ts';
import { createServiceActor } from './machine.ts';
import type { ServiceActor } from './machine.ts';
import { trackRulesInForce } from './rules-in-force.ts';
import type { RulesInForce } from './rules-in-force.ts';
import { trackViewpoint } from './viewpoint.ts';

export type ServiceAgent = Agent & Pick<RulesInForce, 'whenDropped'>;

export function createServiceAgent(services: PeerServices, paths?: Reachability): ServiceAgent {
  const rules = trackRulesInForce(services);
  const viewpoint = trackViewpoint(services, paths);
  let actor: ServiceActor | null = null;
  return {
    whenDropped: rules.whenDropped,
    start() {
      actor = createServiceActor(services, viewpoint, rules.drawn);
    },
    changes(concerns, changes) {
      if (concerns.nodes.has(services.self.name) && viewpoint.nodeChanged()) actor?.reset();
      else if (concerns.nodes.size > 0 && changesSilence(changes))
        actor?.changes({
          ...concerns,
          services: new Set([...concerns.services, ...fallbackServiceKeys(services.state())]),
        });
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
