// Records what the result of a runtime call says about a pod's sandboxes and containers.

import type { ContainerFact, ContainerSpec, RuntimeCall, RuntimeFailure } from '../../../cluster/ports.ts';
import type { RuntimeResult } from '../../core/services.ts';
import type { PodContext, Time } from './context.ts';
import { cannotRun, containerGone, containerStopped, recordContainer, recordSandbox, sandboxGone } from './facts.ts';

export function recordResult(facts: PodContext, call: RuntimeCall, result: RuntimeResult, time: Time): void {
  if (call.call === 'create-sandbox') facts.creatingSandbox = false;
  if (!result.ok) return recordFailure(facts, call, result.failure, time);
  if (result.sandbox !== undefined) recordSandbox(facts, result.sandbox, time);
  if (result.container !== undefined) recordContainer(facts, result.container, time);
  switch (call.call) {
    case 'create-container': {
      const { name, cpuRequestMilli, cpuLimitMilli, memoryLimitBytes } = call.container;
      facts.applied?.set(name, { id: result.value, resources: { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes } });
      return recordContainer(facts, createdFact(call.container, result.value), time);
    }
    case 'update-container': {
      const { name = '', resources = call.resources } = result.container ?? {};
      facts.applied?.set(name, { id: call.id, resources });
      return;
    }
    case 'stop-container':
      return containerStopped(facts, call.id);
    case 'remove-container':
      return containerGone(facts, call.id, time);
    case 'remove-sandbox': {
      for (const { fact } of facts.containers) if (fact.sandbox === call.id) containerGone(facts, fact.id, time);
      return sandboxGone(facts, call.id);
    }
    default:
      return;
  }
}

function recordFailure(facts: PodContext, call: RuntimeCall, { reason, message }: RuntimeFailure, time: Time): void {
  // An update that timed out may still take effect, so only the runtime's reports can be trusted now.
  if (call.call === 'update-container') facts.applied?.clear();
  if (call.call === 'stop-sandbox' && reason === 'NotFound') sandboxGone(facts, call.id);
  if (call.call !== 'start-container' || reason === 'RuntimeUnavailable') return;
  if (reason === 'NotFound') containerGone(facts, call.id, time);
  else cannotRun(facts, call.id, message, time);
}

function createdFact({ pod, sandbox, name, attempt, image }: ContainerSpec, id: string): ContainerFact {
  return {
    id,
    pod,
    sandbox,
    name,
    attempt,
    image,
    imageId: '',
    state: 'created',
    exitCode: 0,
    oomKilled: false,
    startedAtMs: 0,
    finishedAtMs: 0,
    message: '',
  };
}
