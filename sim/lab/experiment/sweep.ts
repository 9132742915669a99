// Varies one setting of an experiment: a timing of every policy, or any field named by its path.

import { BadInput } from '../../world/artefact.ts';
import { check } from '../../scenario/file/read.ts';
import type { Locate } from '../../scenario/file/read.ts';
import { duration, timings } from '../../scenario/file/values.ts';
import { experimentSchema } from '../model/schema.ts';
import type { ExperimentSpec } from '../model/schema.ts';

const timingNames = ['toleration', 'nodeGrace', 'evictionInterval'] as const;
const axes = ['clusters', 'workloads', 'failures', 'policies'] as const;
const sweepable: readonly string[] = [...axes, 'startup', 'detection', 'images', 'concurrency', 'briefOutage'];

/** `raw` is the file's content and `spec` its checked form. Throws `BadInput`. */
export function sweptSpec(
  raw: unknown,
  spec: ExperimentSpec,
  setting: string,
  value: unknown,
  locate: Locate,
): ExperimentSpec {
  const timing = timingNames.find((name) => name === setting);
  if (timing !== undefined) {
    const key = `${timing}Seconds` as const,
      seconds = check({ [timing]: value }, timings, () => timing)[key];
    const policies = Object.entries(spec.policies).map(([name, policy]) => [
      name,
      { ...policy, timings: { ...policy.timings, [key]: seconds } },
    ]);
    return { ...spec, policies: Object.fromEntries(policies) };
  }
  const path = dotted(setting);
  if (!sweepable.includes(path.split('.')[0] ?? '')) {
    throw new BadInput(`cannot sweep ${setting}; name ${timingNames.join(', ')}, or a path in ${sweepable.join(', ')}`);
  }
  const swept = check(withValue(raw, path, value), experimentSchema, locate);
  const axis = axes.find((each) => Object.keys(swept[each]).join() !== Object.keys(spec[each]).join());
  if (axis !== undefined)
    throw new BadInput(`${setting} names none of the ${axis}: ${Object.keys(spec[axis]).join(', ')}`);
  return swept;
}

/** A policy may take a parameter that the study leaves out, so an unknown name is only suspicious. */
export function sweepNotes({ policies }: ExperimentSpec, setting: string): string[] {
  const [, policy = '', name = ''] = /^policies\.(.+)\.scheduler\.parameters\.([^.]+)$/.exec(setting) ?? [];
  const scheduler = policies[policy]?.scheduler;
  const known = typeof scheduler === 'object' ? Object.keys(scheduler.parameters ?? {}) : [];
  if (known.length === 0 || known.includes(name)) return [];
  return [`the sweep sets the parameter ${name}, but ${policy} lists only ${known.join(', ')}; check the spelling`];
}

export const dotted = (setting: string): string => setting.replaceAll(/\[(\d+|\*)\]/g, '.$1');

/** Copies instead of changing, because YAML anchors share objects. Keys may contain dots. */
export function withValue(parent: unknown, path: string, value: unknown): unknown {
  if (path === '') return value;
  if (typeof parent !== 'object' || parent === null) {
    throw new BadInput(`cannot set ${path} in ${JSON.stringify(parent)}; write that value as a mapping`);
  }
  const keys = Object.keys(parent),
    fields = parent as Record<string, unknown>;
  const step =
    keys
      .filter((key) => `${path}.`.startsWith(`${key}.`))
      .sort()
      .at(-1) ??
    path.split('.')[0] ??
    '';
  const targets = step === '*' ? keys : [step];
  if (targets.length === 0 || (Array.isArray(parent) && !keys.includes(targets[0] ?? ''))) {
    throw new BadInput(`there is no item ${step} among ${keys.length}`);
  }
  const rest = path.slice(step.length + 1);
  const missing = /^\d+(\.|$)/.test(rest) ? [] : {};
  const changed = targets.map((key) => [key, withValue(fields[key] ?? missing, rest, value)]);
  return Object.assign(Array.isArray(parent) ? [...parent] : { ...parent }, Object.fromEntries(changed));
}

/** A number, a percentage, or a duration in seconds. Null for any other value. */
export function numberOf(value: unknown): number | null {
  if (typeof value === 'number') return value;
  if (typeof value === 'string' && /^\d+(\.\d+)?%/.test(value)) return Number.parseFloat(value);
  const ms = duration.safeParse(value).data;
  return ms === undefined ? null : ms / 1000;
}
