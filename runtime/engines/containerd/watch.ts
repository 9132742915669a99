// Reports exits as they happen, and whether containerd answers.
//
// It follows containerd's own events. CRI's are missing in 1.6, and in 1.7 each reaches only one subscriber.
// An event only prompts a look at CRI's status, and what is missed shows in the kubelet's next list.

import { setTimeout as sleep } from 'node:timers/promises';
import { containerdLimits } from '../../../cluster/limits/containerd.ts';
import type { ContainersEvent } from '../../../cluster/ports.ts';
import { whyUnreachable } from './check.ts';
import { settles } from './client.ts';
import type { CriClient, TaskEvent } from './client.ts';
import type { Containers } from './containers.ts';
import type { ExecProcesses } from './exec-processes.ts';
import type { LogFiles } from './log-files.ts';
import { containerState, sandboxReady } from './messages.ts';
import type { Sandboxes } from './sandboxes.ts';

export interface Watched {
  readonly cri: CriClient;
  readonly sandboxes: Sandboxes;
  readonly containers: Containers;
  readonly logs: LogFiles;
  readonly execs: ExecProcesses;
}

/** Runs until the signal aborts and the client is closed. */
export async function watchContainerd(
  { cri, sandboxes, containers, logs, execs }: Watched,
  deliver: (event: ContainersEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  /** False while CRI doesn't know of the exit yet. Rejects if the container is gone or another peer's. */
  async function reportExit(id: string): Promise<boolean> {
    const [sandbox] = await sandboxes.list(id);
    if (sandbox !== undefined) {
      if (sandbox.state === sandboxReady) return false;
      deliver({ type: 'sandbox-changed', sandbox: sandboxes.factOf(sandbox) });
      return true;
    }
    const container = await containers.get(id);
    if (container.state !== containerState.exited) return false;
    deliver({ type: 'container-changed', container: await containers.factOf(container) });
    return true;
  }

  /** The kernel's notice of an out-of-memory kill can come after the exit. */
  async function reportOomKill(id: string): Promise<boolean> {
    if ((await containers.get(id)).reason !== 'OOMKilled') return false;
    await reportExit(id);
    return true;
  }

  const poll = (report: () => Promise<boolean>): void => void settles(report).catch(() => undefined);
  const handlers: Record<string, (event: TaskEvent) => void> = {
    '/tasks/exit'({ container, process, exitCode }) {
      if (process === container) poll(() => reportExit(container));
      else execs.announceExit(process, exitCode);
    },
    '/tasks/oom': ({ container }) => poll(() => reportOomKill(container)),
    '/tasks/exec-started': (event) => execs.announceStart(event),
    '/containers/delete': ({ container }) => logs.end(container),
  };

  let reported: string | undefined;
  function reportHealth(problem: string): void {
    if (problem !== reported) deliver({ type: 'runtime-health', up: problem === '', message: problem });
    reported = problem;
  }

  while (!signal.aborted) {
    try {
      await cri.call('Version', {}, containerdLimits.versionTimeoutMs);
      const broken = cri.subscribe(Object.keys(handlers), (event) => handlers[event.topic]?.(event));
      reportHealth('');
      reportHealth(whyUnreachable(cri, await broken));
    } catch (error) {
      reportHealth(whyUnreachable(cri, error));
    }
    await sleep(containerdLimits.reconnectMs, undefined, { signal }).catch(() => undefined);
  }
}
