// Keeps the values of variables out of a service's command and health check, which the role `view` can read. They go
// into the Secret with its environment instead, and the words refer to them there.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { liveWorkloadOf } from './context.ts';
import type { ServiceContext } from './context.ts';
import { containerIn } from './deployed.ts';
import { interpolate, namesIn, valueIn } from './interpolation.ts';
import type { Values } from './interpolation.ts';

export const hiddenPrefix = 'SHOAL_VAR_';
const checkVariable = 'SHOAL_HEALTHCHECK';

/** Kubernetes would expand `$(NAME)` and `$$`. */
export const literal = (word: string): string => word.replaceAll(/\$(?=[$(])/g, '$$$$');

export interface HiddenValues {
  /** To add to the container's variables. */
  readonly variables: Values;
  /** What these are made of, where a rollback may fill that in again. */
  readonly templates: Values;
  /** A word of the entrypoint or command, as the container's spec has it. */
  word(text: string): string;
  /** Replaces the script of the health check. */
  readonly check: string | undefined;
}

export function hiddenValuesOf(context: ServiceContext): HiddenValues {
  const inCommand = hiddenInCommand(context);
  const inCheck = hiddenInCheck(context);
  return {
    word: inCommand.word,
    check: inCheck && `eval "$${checkVariable}"`,
    variables: { ...inCommand.variables, ...(inCheck && { [checkVariable]: inCheck.script }) },
    templates: { ...inCommand.templates, ...(inCheck && { [checkVariable]: inCheck.template }) },
  };
}

function hiddenInCommand(context: ServiceContext): Omit<HiddenValues, 'check'> {
  const { service, surroundings, name } = context;
  const words = [...(service.entrypoint ?? []), ...(service.command ?? [])];
  const templates = surroundings.usage?.services.get(name)?.command ?? [];
  const used = valuesIn(context, templates).filter(([, value]) => words.some((word) => word.includes(value)));
  const running = ['command', 'args'].flatMap((key) => at(liveContainerOf(context), key) ?? []);
  if (used.length === 0 || staysOpen(context, 'command', used, sameContent(running, words.map(literal))))
    return { word: literal, variables: {}, templates: {} };

  const longestFirst = used.map(([, value]) => value).sort((a, b) => b.length - a.length);
  const pattern = new RegExp(`(${longestFirst.map((value) => value.replaceAll(/[^\w]/g, '\\$&')).join('|')})`);
  const nameOf = (value: string): string => `${hiddenPrefix}${used.find((each) => each[1] === value)?.[0]}`;
  const matches = words.flatMap((word) => word.split(pattern).filter((_, index) => index % 2 === 1));
  // A value that also occurs by chance must not change everywhere in a rollback.
  const isExact = ([variable, value]: readonly [string, string]): boolean =>
    matches.filter((each) => each === value).length ===
    templates.flatMap(namesIn).filter((each) => each === variable).length;
  return {
    word: (text) =>
      text
        .split(pattern)
        .map((piece, index) => (index % 2 === 1 ? `$(${nameOf(piece)})` : piece.replaceAll('$', '$$$$')))
        .join(''),
    variables: Object.fromEntries(matches.map((value) => [nameOf(value), value])),
    templates: Object.fromEntries(used.filter(isExact).map(([variable, value]) => [nameOf(value), `\${${variable}}`])),
  };
}

/** Kubernetes doesn't expand a Secret's values in a probe, so this takes a shell. */
function hiddenInCheck(context: ServiceContext): { script: string; template: string } | undefined {
  const { service, surroundings, name } = context;
  const templates = surroundings.usage?.services.get(name)?.healthcheck ?? [];
  const used = valuesIn(context, templates);
  const [form, ...words] = service.healthcheck?.disable === true ? [] : (service.healthcheck?.test ?? []);
  if (used.length === 0 || form === undefined) return undefined;
  if (form !== 'CMD-SHELL') {
    warnOfOpen(context, 'healthcheck', used, 'write the test as CMD-SHELL to hide it');
    return undefined;
  }
  const script = words.join(' ');
  const running = at(liveContainerOf(context), 'readinessProbe.exec.command');
  if (staysOpen(context, 'healthcheck', used, sameContent(running, ['/bin/sh', '-c', literal(script)])))
    return undefined;
  const template = templates.find((each) => interpolate(each, surroundings.usage?.values ?? {}) === script);
  return { script, template: template ?? script.replaceAll('$', '$$$$') };
}

/** Ports, counts and switches are no secrets, and commands are easier to read with them. */
function valuesIn({ surroundings }: ServiceContext, templates: readonly string[]): [name: string, value: string][] {
  return [...new Set(templates.flatMap(namesIn))].flatMap((name): [string, string][] => {
    const value = valueIn(surroundings.usage?.values ?? {}, name) ?? '';
    return /^(.{0,3}|\d{4,5}|true|false)$/.test(value) ? [] : [[name, value]];
  });
}

const liveContainerOf = ({ surroundings, name }: ServiceContext): unknown =>
  containerIn(liveWorkloadOf(surroundings, name));

/** Release 0.9.0 hid nothing, and a service doesn't restart just because Shoal was upgraded. */
function staysOpen(
  context: ServiceContext,
  key: string,
  used: readonly (readonly string[])[],
  runsOpen: boolean,
): boolean {
  if (!runsOpen || context.surroundings.renews === true) return false;
  warnOfOpen(context, key, used, '--force-recreate hides it');
  return true;
}

/** For texts whose values can't be hidden. */
export const warnOfOpenTexts = (
  context: ServiceContext,
  key: string,
  templates: readonly string[],
  remedy: string,
): void => warnOfOpen(context, key, valuesIn(context, templates), remedy);

function warnOfOpen(context: ServiceContext, key: string, used: readonly (readonly string[])[], remedy: string): void {
  for (const [name = ''] of used)
    if (/PASS|SECRET|TOKEN|KEY|AUTH/i.test(name))
      context.warn(key, `the role view can read the value of ${name} here; ${remedy}`);
}
