// The phases of a peer's life.
//
//   recovering   its new incarnation is not on disk yet, so it sends nothing
//   joining      it is not a member yet
//   following    it is a member, but its state may be out of date
//   running      it has caught up with a leader

import { setup } from 'xstate';

type PhaseEvent = { readonly type: 'durable' | 'member' | 'caught-up' | 'stop' };

export const phases = setup({ types: { events: {} as PhaseEvent } }).createMachine({
  id: 'peer',
  initial: 'recovering',
  states: {
    recovering: { on: { durable: 'joining', stop: 'stopped' } },
    joining: { on: { member: 'following', stop: 'stopped' } },
    following: { on: { 'caught-up': 'running', stop: 'stopped' } },
    running: { on: { stop: 'stopped' } },
    stopped: { type: 'final' },
  },
});
