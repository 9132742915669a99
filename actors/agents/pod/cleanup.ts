// Removes the sandboxes and containers that a pod no longer needs.

import type { RuntimeCall } from '../../../cluster/ports.ts';
import { retryDelayMs } from './backoff.ts';
import { currentSandbox, newest } from './context.ts';
import type { PodContext } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { graceMs } from './facts.ts';

type CleanupCall = Extract<RuntimeCall, { readonly id: string }>;

export interface Cleaner {
  /** Makes the calls that are neither in flight nor backing off. Call it again whenever the facts change. */
  run(calls: readonly CleanupCall[]): void;
  /** Ends the back-off, because the runtime is up again. */
  resume(): void;
}

export function createCleaner(deps: PodDependencies): Cleaner {
  const inFlight = new Set<string>();
  let failures = 0,
    backOff: unknown = null;

  function resume(): void {
    if (backOff !== null) deps.clock.clearTimeout(backOff);
    backOff = null;
  }

  function make(call: CleanupCall): void {
    const key = `${call.call}/${call.id}`;
    if (backOff !== null || inFlight.has(key)) return;
    inFlight.add(key);
    deps.call(call, ({ ok }) => {
      inFlight.delete(key);
      failures = ok ? 0 : failures + 1;
      if (!ok) backOff ??= deps.clock.setTimeout(resume, retryDelayMs(failures));
    });
  }

  return { run: (calls) => calls.forEach(make), resume };
}

/** While the pod runs: old sandboxes, and all runs of a container but the two that `kubectl logs` can show. */
export function garbage(facts: PodContext): CleanupCall[] {
  const oldSandboxes = facts.sandboxes.filter((sandbox) => sandbox !== currentSandbox(facts));
  const oldRuns = facts.containers.filter(
    ({ fact, gone }) =>
      !gone && fact.state !== 'running' && fact.attempt < (newest(facts, fact.name)?.fact.attempt ?? 0) - 1,
  );
  return [...callsFor('remove-sandbox', oldSandboxes), ...callsFor('remove-container', oldRuns), ...strays(facts)];
}

/** Containers that were created and not started. A start call from before a peer restart may be pending. */
export function unstarted(facts: PodContext): CleanupCall[] {
  return callsFor(
    'remove-container',
    facts.containers.filter(({ fact, gone }) => !gone && fact.state === 'created'),
  );
}

/** A completed pod gives back its address and ports. Its containers stay for their logs. */
export function liveSandboxes(facts: PodContext): CleanupCall[] {
  return callsFor(
    'stop-sandbox',
    facts.sandboxes.filter(({ fact }) => fact.running),
  );
}

/** Removing a sandbox removes its containers too. */
export function everything(facts: PodContext): CleanupCall[] {
  return [...callsFor('remove-sandbox', facts.sandboxes), ...strays(facts)];
}

/** Containers whose sandbox is gone. */
function strays({ pod, sandboxes, containers }: PodContext): CleanupCall[] {
  return containers
    .filter(({ fact, gone }) => !gone && !sandboxes.some((sandbox) => sandbox.fact.id === fact.sandbox))
    .map(({ fact: { id, state }, stopped }) =>
      state === 'running' && !stopped
        ? { call: 'stop-container', id, graceMs: graceMs(pod) }
        : { call: 'remove-container', id },
    );
}

function callsFor(
  call: 'remove-sandbox' | 'remove-container' | 'stop-sandbox',
  targets: readonly { readonly fact: { readonly id: string } }[],
): CleanupCall[] {
  return targets.map(({ fact }) => ({ call, id: fact.id }));
}
