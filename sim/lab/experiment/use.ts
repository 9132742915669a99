// Attaches the CPU and memory usage from a workload's traces to its pod templates, matched by name.

import type { WorkloadSpec } from '../model/schema.ts';
import type { Template } from '../model/types.ts';
import { absolute, requested } from '../model/use.ts';
import { readUse } from '../traces/plain/use.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';

export type WithUse = (template: Template, name: string | undefined) => Template;

/**
 * Reads the usage traces, and returns a function that adds them to a pod template. `names` lists the workload's
 * services and tasks.
 */
export function loadUse(
  { use: sources = [], history = 0 }: WorkloadSpec,
  names: ReadonlySet<string>,
  section: Section,
): WithUse {
  if (sources.length === 0) return (template) => template;
  const samples = sources.flatMap((source) => readUse(source, section)).sort((a, b) => a.atMs - b.atMs);
  const byName = Map.groupBy(samples, ({ name }) => name);
  const unknown = [...byName.keys()].filter((name) => !names.has(name));
  if (unknown.length === byName.size)
    throw mistake(section, ['use'], `no service or task is named ${firstFew(unknown)}`);
  if (unknown.length > 0) section.note(`The traces of use name no service or task with ${firstFew(unknown)}.`);
  const untraced = [...names].filter((name) => !byName.has(name));
  if (untraced.length > 0) section.note(`The traces of use have no samples for ${firstFew(untraced)}.`);
  const lastMs = samples.at(-1)?.atMs ?? 0;
  const stepMs = lastMs - (samples.findLast(({ atMs }) => atMs < lastMs)?.atMs ?? 0);
  if (lastMs + stepMs < history + section.durationMs)
    section.note('The traces of use end before the run, so their last values hold.');

  function withUse(template: Template, name: string): Template {
    const use = { ...template.use };
    for (const [resource, own] of Map.groupBy(byName.get(name) ?? [], (sample) => sample.resource)) {
      const twice = own.find(({ atMs }, i) => own[i - 1]?.atMs === atMs);
      if (twice !== undefined)
        throw mistake(section, ['use'], `${name} has two samples of ${resource} at ${twice.atMs / 1000}s; remove one`);
      const request = requested(template.spec, resource);
      if (request === 0 && own.some(({ amount }) => amount.isShare))
        throw mistake(section, ['use'], shareOfNothing(name, resource));
      use[resource] = {
        timesMs: own.map(({ atMs }) => atMs - history),
        values: own.map(({ amount }) => absolute(amount, request)),
      };
    }
    return { ...template, use };
  }

  // Cache the templates with usage attached, so that replicas with the same template and name still share one object.
  const made = new Map<Template, Map<string, Template>>();
  return (template, name) => {
    if (name === undefined || !byName.has(name)) return template;
    const variants = made.get(template) ?? new Map<string, Template>();
    const variant = variants.get(name) ?? withUse(template, name);
    made.set(template, variants.set(name, variant));
    return variant;
  };
}

export const shareOfNothing = (name: string, resource: string): string =>
  `${name} requests no ${resource}, so its use can't be a share; give a quantity`;

const firstFew = (names: readonly string[]): string =>
  names.slice(0, 3).join(', ') + (names.length > 3 ? ` and ${names.length - 3} more` : '');
