// Names that have left this module.

import { createLoadBalancerController } from '../../../../../../../actors/leader/controllers/network/load-balancer.ts';

export const loadBalancerController = createLoadBalancerController();
