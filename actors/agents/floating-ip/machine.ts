// The phases of the floating-address agent. A cluster without such addresses stays `unused`, and runs no timer.

import { setup } from 'xstate';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';

type AgentEvent = { readonly type: 'start' | 'configured' | 'unconfigured' | 'hand-over' | 'no-successor' };

export const floatingIpMachine = setup({
  types: { events: {} as AgentEvent },
  actions: { inspect: () => undefined, review: () => undefined, finishHandOver: () => undefined },
}).createMachine({
  id: 'floating-ips',
  initial: 'waiting',
  states: {
    waiting: { on: { start: 'unused' } },
    unused: { on: { configured: 'running' } },
    running: {
      entry: 'inspect',
      after: { [floatingIpLimits.inspectMs]: { target: 'running', reenter: true, actions: 'review' } },
      on: { unconfigured: 'unused', 'hand-over': 'handingOver' },
    },
    // It goes on answering until its successors have heard that it is stopping.
    handingOver: {
      after: { [floatingIpLimits.handOverMs]: { target: 'handedOver', actions: 'finishHandOver' } },
      on: { 'no-successor': 'handedOver' },
    },
    handedOver: {},
  },
});
