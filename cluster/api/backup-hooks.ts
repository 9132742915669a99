// Reads the commands that a pod's annotations ask for before and after the snapshot of one of its claims.

import { volumeTaskLimits } from '../limits/volume-tasks.ts';
import { listAt, textAt } from '../objects/fields.ts';
import { ephemeralClaimName } from '../objects/kinds/storage.ts';
import type { KubeObject, Pod } from '../objects/types.ts';
import type { BackupHook } from '../objects/records/backups/volume-task.ts';
import { parseDuration } from './cel/time.ts';
import { shoalKey } from '../objects/keys.ts';

/** On a pod or its namespace. Charts bring Velero's annotations along, and an upgrade must not start running them. */
export const veleroHooksAnnotation = 'shoal.dev/velero-hooks';

export interface PodHooks {
  readonly hooks: readonly BackupHook[];
  readonly warnings: readonly string[];
}

/** Returns a message if an annotation is invalid. */
export function backupHooksOf(
  pod: Pod,
  namespace: KubeObject | null,
  isReplicated: (claim: string) => boolean,
): PodHooks | string {
  const { annotations = {}, labels = {}, name } = pod.metadata;
  // A pod of `shoal compose run` has its service's annotations, but runs another program.
  if (shoalKey('one-off') in labels) return { hooks: [], warnings: [] };
  const setting = annotations[veleroHooksAnnotation] ?? namespace?.metadata.annotations?.[veleroHooksAnnotation];
  const hooks: BackupHook[] = [];
  const warnings: string[] = [];
  for (const when of ['pre', 'post'] as const) {
    const velero = [`${when}.hook.backup.velero.io`, ...(when === 'pre' ? ['hook.backup.velero.io'] : [])];
    const prefix = [`${when}.hook.backup.shoal.dev`, ...(setting === 'true' ? velero : [])].find(
      (each) => annotations[`${each}/command`] !== undefined,
    );
    if (prefix === undefined) continue;
    const hook = parseHook(pod, when, prefix);
    if (typeof hook === 'string') return `pod ${name} has an invalid annotation: ${prefix}/${hook}`;
    if (freezes(hook) && !namesOnlyReplicatedMounts(pod, hook, isReplicated)) {
      warnings.push(
        `the ${when} hook of pod ${name} was not run: it could freeze the node's own file system. ` +
          'Freeze only the mount path of a replicated claim, or remove the hook',
      );
    } else hooks.push(hook);
  }
  return { hooks, warnings };
}

function parseHook(pod: Pod, when: BackupHook['when'], prefix: string): BackupHook | string {
  const { annotations = {}, name, uid } = pod.metadata;
  const field = (key: string): string => annotations[`${prefix}/${key}`]?.trim() ?? '';
  const command = parseCommand(field('command'));
  if (command === null) return 'command must be a JSON array of strings, such as ["sh", "-c", "sync"]';
  const containers = containersOf(pod).map((each) => textAt(each, 'name'));
  const container = field('container') || (containers[0] ?? '');
  if (!containers.includes(container)) return `container must be one of ${containers.join(', ')}`;
  const { hookMsDefault, hookMsMax } = volumeTaskLimits;
  const timeoutMs = field('timeout') === '' ? hookMsDefault : Number(parseDuration(field('timeout'))?.nanos) / 1e6;
  if (!(timeoutMs >= 1 && timeoutMs <= hookMsMax))
    return `timeout must be a duration such as 90s, of at most ${hookMsMax / 60_000}m`;
  const onError = field('on-error').toLowerCase() || 'fail';
  if (onError !== 'fail' && onError !== 'continue') return 'on-error must be Fail or Continue';
  return {
    when,
    pod: { name, uid },
    container,
    command,
    timeoutMs: Math.round(timeoutMs),
    isOptional: onError === 'continue',
  };
}

/** As in Velero, text that is no array names a program without arguments. */
function parseCommand(text: string): string[] | null {
  if (!text.startsWith('[')) return text === '' ? null : [text];
  try {
    const words = JSON.parse(text) as unknown[];
    return words[0] && words.every((word) => typeof word === 'string') ? words : null;
  } catch {
    return null;
  }
}

const containersOf = ({ spec }: Pod): readonly unknown[] => [
  ...listAt(spec, 'containers'),
  ...listAt(spec, 'initContainers'),
];

export const freezes = ({ command }: BackupHook): boolean => /\b(fsfreeze|xfs_freeze)\b/.test(command.join(' '));

/** Any other path of a container may lie on the file system that also holds the peer's log. */
function namesOnlyReplicatedMounts(pod: Pod, hook: BackupHook, isReplicated: (claim: string) => boolean): boolean {
  const container = containersOf(pod).find((each) => textAt(each, 'name') === hook.container);
  const mounts = listAt(container, 'volumeMounts')
    .map((mount) => ({ volume: textAt(mount, 'name'), path: textAt(mount, 'mountPath').replace(/\/*$/, '/') }))
    .sort((a, b) => b.path.length - a.path.length);
  function isOnReplicatedClaim(path: string): boolean {
    const name = mounts.find((mount) => `${path}/`.startsWith(mount.path))?.volume ?? '';
    const volume = listAt(pod.spec, 'volumes').find((each) => textAt(each, 'name') === name);
    const claim = textAt(volume, 'persistentVolumeClaim.claimName') || ephemeralClaimName(pod, name);
    return volume !== undefined && !path.includes('..') && isReplicated(claim);
  }
  return [...hook.command.join(' ').matchAll(/\b(?:fsfreeze|xfs_freeze)\b([^;&|\n>]*)/g)].every(([, rest = '']) => {
    const paths = rest.split(/[\s"']+/).filter((word) => !/^(-.*|\d?)$/.test(word));
    return paths.length > 0 && paths.every(isOnReplicatedClaim);
  });
}
