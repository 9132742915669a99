// Keeps the values of variables out of a service's commands, which the role `view` can read: its own, its health check,
// its hooks and its schedules. They go into the Secret with its environment instead, and the words refer to them there.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import { hiddenPrefix } from '../../../../cluster/objects/records/projects/hidden-values.ts';
import { lackOf, liveWorkloadOf, mayUse } from './context.ts';
import type { ServiceContext } from './context.ts';
import { containerIn } from './deployed.ts';
import { interpolate, namesIn, valueIn } from './interpolation.ts';
import type { Values } from './interpolation.ts';

const checkVariable = 'SHOAL_HEALTHCHECK';

/** Kubernetes would expand `$(NAME)` and `$$`. */
export const literal = (word: string): string => word.replaceAll(/\$(?=[$(])/g, '$$$$');

type Place = 'command' | 'healthcheck' | 'hooks' | 'scheduled';

export interface HiddenValues {
  /** To add to the container's variables. */
  readonly variables: Values;
  /** What these are made of, where a rollback may fill that in again. */
  readonly templates: Values;
  /** By place, turns a word of a command into what the pod's spec has. */
  readonly words: Readonly<Record<Place, (text: string) => string>>;
  /** Replaces the script of the health check. */
  readonly check: string | undefined;
}

interface Hidden {
  readonly word: (text: string) => string;
  readonly variables: Values;
  /** The variables whose values also occur by chance. Those must not change everywhere in a rollback. */
  readonly inexact: readonly string[];
}

export function hiddenValuesOf(context: ServiceContext): HiddenValues {
  const places = (['command', 'healthcheck', 'hooks', 'scheduled'] as const).map(
    (place) => [place, hiddenIn(context, place)] as const,
  );
  const inCheck = hiddenInCheck(context);
  const variables = places.flatMap(([, hidden]) => Object.entries(hidden.variables));
  const inexact = places.flatMap(([, hidden]) => hidden.inexact);
  const templates = variables
    .filter(([name]) => !inexact.includes(name))
    .map(([name]) => [name, `\${${name.slice(hiddenPrefix.length)}}`]);
  return {
    words: Object.fromEntries(places.map(([place, { word }]) => [place, word])) as HiddenValues['words'],
    check: inCheck && `eval "$${checkVariable}"`,
    variables: { ...Object.fromEntries(variables), ...(inCheck && { [checkVariable]: inCheck.script }) },
    templates: { ...Object.fromEntries(templates), ...(inCheck && { [checkVariable]: inCheck.template }) },
  };
}

function wordsIn({ service }: ServiceContext, place: Place): string[] {
  const textsIn = (commands: readonly unknown[]): string[] =>
    commands.flat().filter((word) => typeof word === 'string');
  switch (place) {
    case 'command':
      return textsIn([service.entrypoint, service.command]);
    case 'healthcheck': {
      const [form, ...words] = service.healthcheck?.disable === true ? [] : (service.healthcheck?.test ?? []);
      return form === 'CMD' ? words : [];
    }
    case 'hooks':
      return textsIn([
        ...[...(service.post_start ?? []), ...(service.pre_stop ?? [])].map(({ command }) => command),
        ...['before', 'after'].map((key) => at(service, `x-shoal.backup.${key}`)),
      ]);
    case 'scheduled':
      return textsIn(Object.values(fieldsOf(at(service, 'x-shoal.schedule'))).map((each) => at(each, 'command')));
  }
}

function hiddenIn(context: ServiceContext, place: Place): Hidden {
  const words = wordsIn(context, place);
  const templates = context.surroundings.usage?.services.get(context.name)?.[place] ?? [];
  const used = valuesIn(context, templates).filter(([, value]) => words.some((word) => word.includes(value)));
  // Nothing but hidden values is expanded in a hook.
  const isHook = place === 'hooks';
  if (used.length === 0 || mustStayOpen(context, place, used, words))
    return { word: isHook ? (text) => text : literal, variables: {}, inexact: [] };

  const longestFirst = used.map(([, value]) => value).sort((a, b) => b.length - a.length);
  const pattern = new RegExp(`(${longestFirst.map((value) => value.replaceAll(/[^\w]/g, '\\$&')).join('|')})`);
  const nameOf = (value: string): string => `${hiddenPrefix}${used.find((each) => each[1] === value)?.[0]}`;
  const matches = words.flatMap((word) => word.split(pattern).filter((_, index) => index % 2 === 1));
  const isExact = ([variable, value]: readonly [string, string]): boolean =>
    matches.filter((each) => each === value).length ===
    templates.flatMap(namesIn).filter((each) => each === variable).length;
  const escaped = (piece: string): string => (isHook ? piece : piece.replaceAll('$', '$$$$'));
  return {
    word: (text) =>
      text
        .split(pattern)
        .map((piece, index) => (index % 2 === 1 ? `$(${nameOf(piece)})` : escaped(piece)))
        .join(''),
    variables: Object.fromEntries(matches.map((value) => [nameOf(value), value])),
    inexact: used.filter((each) => !isExact(each)).map(([, value]) => nameOf(value)),
  };
}

function mustStayOpen(
  context: ServiceContext,
  place: Place,
  used: readonly (readonly string[])[],
  words: readonly string[],
): boolean {
  if (place === 'command') {
    const running = ['command', 'args'].flatMap((key) => at(liveContainerOf(context), key) ?? []);
    return staysOpen(context, 'command', used, sameContent(running, words.map(literal)));
  }
  if (place === 'scheduled' || mayUse(context.surroundings, 'hidden-values')) return false;
  warnOfOpen(context, place === 'hooks' ? '' : place, used, `to hide it, ${lackOf('hidden-values')}`);
  return true;
}

/** A script needs no help from the node, because its shell can read the variable. */
function hiddenInCheck(context: ServiceContext): { script: string; template: string } | undefined {
  const { service, surroundings, name } = context;
  const templates = surroundings.usage?.services.get(name)?.healthcheck ?? [];
  const used = valuesIn(context, templates);
  const [form, ...words] = service.healthcheck?.disable === true ? [] : (service.healthcheck?.test ?? []);
  if (used.length === 0 || form !== 'CMD-SHELL') return undefined;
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

function warnOfOpen(context: ServiceContext, key: string, used: readonly (readonly string[])[], remedy: string): void {
  for (const [name = ''] of used)
    if (/PASS|SECRET|TOKEN|KEY|AUTH/i.test(name))
      context.warn(key, `the role view can read the value of ${name} here; ${remedy}`);
}
