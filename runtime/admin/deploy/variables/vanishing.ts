// Finds the values that a deployment would drop only because the deployer lacks a variable.

import { textAt, textsAt } from '../../../../cluster/objects/fields.ts';
import { hasPassword } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { workloadsIn } from '../live/installed.ts';
import { objectName } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { hiddenPrefix } from '../../../../cluster/objects/records/projects/hidden-values.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';
import { containerNamed, environmentOf, inputsOf, secretNamed } from '../translate/inputs.ts';
import type { Inputs } from '../translate/inputs.ts';
import { interpolate, namesIn, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import type { ServiceUsage, Usage } from '../translate/usage.ts';
import { storedIn, storedSecretName } from './stored.ts';

export interface Vanishing {
  readonly variable: string;
  /** As the file spells it. */
  readonly service: string;
  /**
   * `blank`: Compose warns, and uses an empty string. `password`: the site would be open. `default`: the file's default
   * applies, or the container doesn't get the variable. `file`: it is missing from an `env_file`. `newBlank`: like
   * `blank`, but the service never had a value for it.
   */
  readonly effect: 'blank' | 'password' | 'default' | 'file' | 'newBlank';
}

export interface Comparison {
  readonly usage: Usage;
  readonly plan: Plan;
  readonly installed: readonly KubeObject[];
  /** Each service as it was last deployed. */
  readonly before: readonly Unit[];
}

/** One service before and after the deployment. */
interface Versions {
  readonly own: ServiceUsage;
  readonly inputs: Inputs | undefined;
  readonly oldContainer: unknown;
  readonly container: unknown;
  readonly oldEnvironment: Values;
  readonly environment: Values;
  readonly losesPassword: boolean;
}

export function vanishingValues(comparison: Comparison, services: readonly string[]): Vanishing[] {
  const { usage } = comparison;
  return services.flatMap((service) => {
    const versions = versionsOf(comparison, service);
    if (versions === undefined) return [];
    const { own, inputs, losesPassword } = versions;
    const unset = [...new Set(own.texts.flatMap(namesIn))].filter((name) => valueIn(usage.values, name) === undefined);
    const forPassword = losesPassword ? namesIn(own.password ?? '').filter((name) => unset.includes(name)) : [];
    const lost =
      inputs === undefined
        ? [...forPassword, ...guessLost(versions, unset, usage)]
        : lostSince(inputs, own.texts, unset, usage);
    function effectOf(variable: string): Vanishing['effect'] {
      if (forPassword.includes(variable)) return 'password';
      return usage.blank.includes(variable) ? 'blank' : 'default';
    }
    const removed = removedFromStore(comparison, service, inputs);
    return [
      ...[...new Set(lost)].map((variable) => ({ variable, service, effect: effectOf(variable) })),
      ...lostInFiles(versions, usage).map((each) => ({ ...each, service })),
    ].filter(({ variable }) => !removed.includes(variable));
  });
}

/**
 * The variables that `env rm` has removed since the service was deployed. A Secret that is missing or newer than that
 * deployment never had them, as in a restored copy.
 */
function removedFromStore({ installed, before }: Comparison, service: string, inputs: Inputs | undefined): string[] {
  const stored = storedIn(installed);
  const createdAt = (name = ''): string => textAt(secretNamed(installed, name), 'metadata.creationTimestamp');
  const record = before.map((unit) => valueIn(unit.inputs ?? {}, objectName(service))).find(Boolean);
  if (stored === null || createdAt(storedSecretName) > createdAt(record)) return [];
  return (inputs?.stored ?? []).filter((name) => valueIn(stored, name) === undefined);
}

/** The variables that this deployer lacks for the secret or config at `target`. `label` is the service's. */
export function missedInFile(
  { usage, installed, before }: Omit<Comparison, 'plan'>,
  label: string,
  target: string,
): string[] {
  const own = [...usage.services].find(([name]) => objectName(name) === label)?.[1];
  const template = valueIn(own?.files ?? {}, target) ?? '';
  const unset = namesIn(template).filter((name) => valueIn(usage.values, name) === undefined);
  const inputs = inputsOf(before, label, installed);
  return inputs === undefined
    ? unset.filter((name) => usage.blank.includes(name))
    : lostSince(inputs, [template], unset, usage);
}

function versionsOf({ usage, plan, installed, before }: Comparison, service: string): Versions | undefined {
  const label = objectName(service);
  const containerIn = (workloads: readonly unknown[]): unknown =>
    workloads.map((workload) => containerNamed(workload, label)).find(Boolean);
  const own = usage.services.get(service);
  const oldContainer = containerIn([...before.map(({ workload }) => workload), ...workloadsIn(installed)]);
  const container = containerIn(plan.units.map(({ workload }) => workload));
  const oldEnvironment = environmentOf(oldContainer, installed);
  const environment = environmentOf(
    container,
    plan.units.flatMap(({ secrets }) => secrets),
  );
  if (own === undefined || oldEnvironment === undefined || environment === undefined) return undefined;
  const asksForPassword = (objects: readonly (KubeObject | Manifest)[]): boolean =>
    objects.some((each) => each.kind === 'Ingress' && each.metadata.name === label && hasPassword(each));
  const losesPassword =
    asksForPassword([...installed, ...before.flatMap(({ network }) => network)]) &&
    !asksForPassword(plan.units.flatMap(({ network }) => network));
  const inputs = inputsOf(before, label, installed);
  return { own, inputs, oldContainer, container, oldEnvironment, environment, losesPassword };
}

/** A variable whose value was the file's default isn't missed. */
const lostSince = (inputs: Inputs, texts: readonly string[], unset: readonly string[], { values }: Usage): string[] =>
  unset.filter((name) => {
    const old = valueIn(inputs.values, name);
    if (!old) return false;
    return texts.some((text) => interpolate(text, { ...values, [name]: old }) !== interpolate(text, values));
  });

/** Without a record, a variable had a value if the service's old text is today's with something in its place. */
function guessLost(versions: Versions, unset: readonly string[], { values }: Usage): string[] {
  const { own, oldEnvironment, environment, oldContainer, container } = versions;
  const hole = '\0';
  const withHoles = { ...values, ...Object.fromEntries(unset.map((name) => [name, hole])) };
  function lostIn(template: string, old: string, next: string, clean = (text: string) => text): string[] {
    if (old === next) return [];
    const pieces = clean(interpolate(template, withHoles)).split(hole);
    return appearInOrder(pieces, clean(old)) ? namesIn(template).filter((name) => unset.includes(name)) : [];
  }
  const wordsOf = (each: unknown): string => [...textsAt(each, 'command'), ...textsAt(each, 'args')].join(' ');
  const withoutQuoting = (text: string): string => text.replaceAll(/["'\\\s$]/g, '');
  return [
    ...Object.entries(own.environment).flatMap(([name, template]) => {
      const old = valueIn(oldEnvironment, name);
      const next = valueIn(environment, name) ?? '';
      // An included file may have variables of its own, which Compose doesn't list.
      return old && next === interpolate(template, values) ? lostIn(template, old, next) : [];
    }),
    ...(wordsOf(container).length < wordsOf(oldContainer).length ? own.command : []).flatMap((template) =>
      lostIn(template, wordsOf(oldContainer), wordsOf(container), withoutQuoting),
    ),
  ];
}

function appearInOrder(pieces: readonly string[], text: string): boolean {
  let from = 0;
  for (const piece of pieces) {
    const index = text.indexOf(piece, from);
    if (index < 0) return false;
    from = index + piece.length;
  }
  return true;
}

/** An `env_file` may be missing, lack a line, or itself use a variable that is unset. */
function lostInFiles(versions: Versions, usage: Usage): Omit<Vanishing, 'service'>[] {
  const { own, inputs, oldEnvironment, environment } = versions;
  if (own.listed === undefined) return [];
  const blank = usage.blank.filter((name) => inputs?.blank?.includes(name) !== true);
  const names = (inputs?.fromFiles ?? Object.keys(oldEnvironment)).filter(
    (name) => !own.listed?.includes(name) && !name.startsWith(hiddenPrefix),
  );
  const inComposeFile = [...usage.services.values()].flatMap(({ texts }) => texts.flatMap(namesIn));
  return names.flatMap((name): Omit<Vanishing, 'service'>[] => {
    const old = valueIn(oldEnvironment, name);
    const next = valueIn(environment, name);
    if (!old) return [];
    if (next === undefined) return [{ variable: name, effect: 'file' }];
    if (!lacksOnePiece(next, old)) return [];
    const suspects = blank.includes(name) ? [name] : blank.filter((each) => !inComposeFile.includes(each));
    return suspects.map((variable) => ({ variable, effect: 'blank' }));
  });
}

function lacksOnePiece(short: string, long: string): boolean {
  let shared = 0;
  while (shared < short.length && short[shared] === long[shared]) shared += 1;
  return short.length < long.length && long.endsWith(short.slice(shared));
}
