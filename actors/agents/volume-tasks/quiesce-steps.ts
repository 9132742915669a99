// The calls of a quiesce task. Each reports what went wrong; quiesce-machine.ts decides what follows.

import { objectKey } from '../../../cluster/ids.ts';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { goDuration } from '../../../cluster/objects/values/time.ts';
import type { BackupHook, QuiesceTask } from '../../../cluster/objects/records/backups/volume-task.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { withHiddenValues, withoutHiddenValues } from '../../../cluster/objects/records/projects/hidden-values.ts';
import type { HiddenVariables } from '../../../cluster/objects/records/projects/hidden-values.ts';
import type { Pod, Secret } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { PeerServices } from '../../core/services.ts';
import { hiddenVariablesOf } from '../pod/hidden-variables.ts';

export interface Outcome {
  readonly failures: readonly string[];
  /** The failures of optional hooks. */
  readonly warnings: readonly string[];
}

type Done = (outcome: Outcome) => void;

const fine: Outcome = { failures: [], warnings: [] };

/** One at a time. A failure ends the pre hooks, but every post hook runs. */
export function runHooks(services: PeerServices, task: QuiesceTask, when: BackupHook['when'], done: Done): void {
  function next([hook, ...rest]: readonly BackupHook[], { failures, warnings }: Outcome): void {
    if (hook === undefined || (when === 'pre' && failures.length > 0)) return done({ failures, warnings });
    runHook(services, hook, (why) => {
      const detail = why?.trim().slice(-volumeTaskLimits.messageCharsMax).replace(/\s+/g, ' ').toWellFormed();
      const found = why === null ? [] : [`the ${when} hook of pod ${hook.pod.name} failed${detail && `: ${detail}`}`];
      if (hook.isOptional) next(rest, { failures, warnings: [...warnings, ...found] });
      else next(rest, { failures: [...failures, ...found], warnings });
    });
  }
  next(
    task.hooks.filter((hook) => hook.when === when),
    fine,
  );
}

function runHook(services: PeerServices, hook: BackupHook, done: (failure: string | null) => void): void {
  const { host } = services;
  const { timeoutMs } = hook;
  services.runtime({ call: 'list' }, (result) => {
    if (!result.ok) return done(result.failure.message);
    const container = result.list?.containers.find(
      ({ pod, name, state }) => pod.uid === hook.pod.uid && name === hook.container && state === 'running',
    );
    if (container === undefined) return done(`its container ${hook.container} is not running`);
    if (host?.ports.probes === undefined) return done("this node can't run commands in containers");
    const hidden = hiddenVariablesIn(services.state(), container.pod, hook.container);
    const command = withHiddenValues(hook.command, hidden);
    const op = host.expect('probes', timeoutMs + probeLimits.replySlackMs, (reply) =>
      done(
        reply?.outcome === 'success'
          ? null
          : withoutHiddenValues(reply?.message ?? 'the container runtime did not answer', hidden),
      ),
    );
    const { id, sandbox } = container;
    host.ports.probes.run(op, { container: id, sandbox, podIP: '', action: { type: 'exec', command }, timeoutMs });
  });
}

function hiddenVariablesIn(
  state: State,
  pod: { readonly namespace: string; readonly name: string },
  container: string,
): HiddenVariables {
  const containers = get<Pod>(state, objectKey(resources.pods, pod.namespace, pod.name))?.spec.containers;
  return hiddenVariablesOf(
    containers?.find(({ name }) => name === container),
    (name) => get<Secret>(state, objectKey(resources.secrets, pod.namespace, name)),
  );
}

export function syncVolume({ host }: PeerServices, volume: string | null, done: Done): void {
  if (volume === null || host?.ports.replicatedStorage === undefined) return done(fine);
  const { syncMsMax } = volumeTaskLimits;
  const op = host.expect('replicatedStorage', syncMsMax, (reply) => {
    if (reply !== null && 'ok' in reply && reply.ok) return done(fine);
    const why = reply !== null && 'message' in reply ? reply.message : `it took more than ${goDuration(syncMsMax)}`;
    done({ ...fine, failures: [`its file system could not be synced, so recent writes may be missing: ${why}`] });
  });
  host.ports.replicatedStorage.call(op, { call: 'sync', volume });
}
