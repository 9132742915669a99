// Calls to the container runtime, each with its one completion or a time-out, and counted by what they ask.

import { limits } from '../../cluster/limits.ts';
import { newDistribution, observe } from '../../cluster/metrics.ts';
import type { Distribution, Family } from '../../cluster/metrics.ts';
import type { ContainersEvent, RuntimeCall } from '../../cluster/ports.ts';
import type { RuntimeResult } from '../core/services.ts';
import type { Core } from '../core/core.ts';

export interface RuntimeCalls {
  call(call: RuntimeCall, done: (result: RuntimeResult) => void): void;
  /** Takes the object that was passed to `call`. */
  cancel(call: RuntimeCall): void;
  /** Like `cancel`, but the call still completes, because the engine may already have begun it. */
  withdraw(call: RuntimeCall): void;
  completed(event: Extract<ContainersEvent, { type: 'runtime-done' | 'runtime-failed' }>): void;
  /** How many calls the engine has answered, in time or late. */
  answers(): number;
  families(): readonly Family[];
}

interface Counted { errors: number; readonly seconds: Distribution }

/** As the kubelet names its calls of the CRI. */
const operations: Readonly<Record<RuntimeCall['call'], string>> = {
  pull: 'pull_image', image: 'image_status', 'create-sandbox': 'run_podsandbox',
  'create-container': 'create_container', 'start-container': 'start_container',
  'stop-container': 'stop_container', 'remove-container': 'remove_container',
  'stop-sandbox': 'stop_podsandbox', 'remove-sandbox': 'remove_podsandbox',
  list: 'list_containers', usage: 'list_container_stats', 'update-container': 'update_container',
  'image-volumes': 'image_status', 'written-files': 'container_status',
  'list-images': 'list_images', 'remove-image': 'remove_image',
};

const buckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export function createRuntimeCalls(core: Core): RuntimeCalls {
  const open = new Map<string, (result: RuntimeResult) => void>();
  const counted = new Map<string, Counted>();
  const ops = new WeakMap<RuntimeCall, string>();
  let last = 0, answers = 0;
  function count(call: RuntimeCall, sinceMs: number, { ok }: RuntimeResult): void {
    const name = operations[call.call];
    const one = counted.get(name) ?? { errors: 0, seconds: newDistribution(buckets) };
    counted.set(name, one);
    observe(one.seconds, (core.now() - sinceMs) / 1000);
    if (!ok) one.errors += 1;
  }
  function samples<T>(value: (one: Counted) => T): { labels: { operation_type: string }; value: T }[] {
    return [...counted].map(([name, one]) => ({ labels: { operation_type: name }, value: value(one) }));
  }
  function finish(op: string, result: RuntimeResult): void {
    const done = open.get(op);
    if (done === undefined) return;
    open.delete(op);
    core.disarm(`runtime/${op}`);
    done(result);
  }
  return {
    call(call, done) {
      const op = `${core.incarnation}-${(last += 1)}`, sinceMs = core.now();
      open.set(op, (result) => {
        count(call, sinceMs, result);
        done(result);
      });
      ops.set(call, op);
      core.arm(`runtime/${op}`, timeoutMs(call), () => {
        core.ports.containers.cancel?.(op);
        const message = `the container runtime did not answer: ${call.call}`;
        finish(op, { ok: false, failure: { reason: 'RuntimeUnavailable', retry: true, message } });
      });
      core.ports.containers.call(op, call);
    },
    cancel(call) {
      const op = ops.get(call);
      if (op === undefined || !open.delete(op)) return;
      core.disarm(`runtime/${op}`);
      core.ports.containers.cancel?.(op);
    },
    withdraw(call) {
      const op = ops.get(call);
      if (op !== undefined && open.has(op)) core.ports.containers.cancel?.(op);
    },
    answers: () => answers,
    completed(event) {
      if (event.type === 'runtime-done' || event.failure.reason !== 'RuntimeUnavailable') answers += 1;
      if (event.type === 'runtime-failed') return finish(event.op, { ok: false, failure: event.failure });
      const { type: _type, op, ...result } = event;
      finish(op, { ok: true, ...result });
    },
    families: () => [
      { name: 'kubelet_runtime_operations_total', type: 'counter', help: 'Calls to the container runtime.',
        samples: samples(({ seconds }) => seconds.count) },
      { name: 'kubelet_runtime_operations_errors_total', type: 'counter', help: 'Failed container runtime calls.',
        samples: samples(({ errors }) => errors).filter(({ value }) => value > 0) },
      { name: 'kubelet_runtime_operations_duration_seconds', type: 'histogram',
        help: 'Duration of calls to the container runtime, in seconds.',
        samples: samples(({ seconds }) => seconds) },
    ],
  };
}

function timeoutMs(call: RuntimeCall): number {
  switch (call.call) {
    case 'pull': return limits.imagePullTimeoutMs;
    case 'stop-container': return limits.runtimeCallTimeoutMs + call.graceMs;
    default: return limits.runtimeCallTimeoutMs;
  }
}
