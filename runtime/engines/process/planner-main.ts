// The helper process of planner.ts. It exits when its peer hangs up.

import { flushCompileCache } from 'node:module';
import { planBinds } from './mount-plan.ts';
import type { PlanReply, PlanRequest } from './planner.ts';
import { messageOf } from '../../../cluster/error-message.ts';

const send = (reply: PlanReply): void => void process.send?.(reply);

process.on('message', ({ mounts, scratch }: PlanRequest) => {
  try {
    send({ value: planBinds(mounts, scratch) });
  } catch (error) {
    send({ error: messageOf(error) });
  }
});
flushCompileCache();
send('ready');
