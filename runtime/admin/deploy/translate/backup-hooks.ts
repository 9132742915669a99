// `x-shoal.backup`: commands that run in a service's container around the snapshot of each of its volumes.

import { parseDuration } from '../../../../cluster/api/cel/time.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import type { Findings, ServiceContext } from './context.ts';
import { hiddenValuesOf } from './hidden-values.ts';
import { extensionOf } from './keys.ts';

/** The pod's annotations. What would fail every backup is refused now. */
export function backupHooksOf(context: ServiceContext): object {
  const findings: Findings = {
    warn: context.warn,
    refuse: (key, text) => context.refuse(key.replace('x-shoal', 'x-shoal.backup'), text),
  };
  const given = at(context.service['x-shoal'], 'backup');
  const { timeout, ...commands } = extensionOf(given, ['before', 'after', 'timeout'], findings);
  const timeoutMs = Number(parseDuration(String(timeout))?.nanos) / 1e6,
    { hookMsMax } = volumeTaskLimits;
  if (timeout !== undefined && !(timeoutMs >= 1 && timeoutMs <= hookMsMax))
    findings.refuse('x-shoal.timeout', `expected a duration such as 90s, of at most ${hookMsMax / 60_000}m`);
  const entries = Object.entries({ before: 'pre', after: 'post' }).flatMap(([key, phase]) => {
    const command = commands[key];
    if (command === undefined) return [];
    const words = typeof command === 'string' ? ['/bin/sh', '-c', command] : [command].flat();
    if (!(typeof command === 'string' || Array.isArray(command)) || !words[0] || words.some(isNested))
      findings.refuse(`x-shoal.${key}`, 'expected a command, as text or as a list of words');
    return [
      [
        `${phase}.hook.backup.shoal.dev/command`,
        JSON.stringify(words.map(String).map(hiddenValuesOf(context).words.hooks)),
      ],
      [`${phase}.hook.backup.shoal.dev/timeout`, timeout],
    ];
  });
  return Object.fromEntries(entries);
}

const isNested = (word: unknown): boolean => typeof word === 'object';
