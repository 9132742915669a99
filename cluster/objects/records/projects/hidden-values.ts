// Values that `shoal deploy` keeps out of a pod's spec. They are in the Secret with a container's variables, and commands
// refer to them as `$(SHOAL_VAR_NAME)`. Kubernetes fills that into the main command; nodes also do for probes and hooks.

import { ownValue } from '../../values/json.ts';

export const hiddenPrefix = 'SHOAL_VAR_';

/** By variable. */
export type HiddenVariables = Readonly<Record<string, string>>;

const reference = new RegExp(`\\$\\((${hiddenPrefix}\\w+)\\)`, 'g');

export const hiddenAmong = (variables: readonly { readonly name: string; readonly value: string }[]): HiddenVariables =>
  Object.fromEntries(
    variables.filter(({ name }) => name.startsWith(hiddenPrefix)).map(({ name, value }) => [name, value]),
  );

export const refersToHidden = (words: readonly string[] = []): boolean =>
  words.some((word) => word.includes(`$(${hiddenPrefix}`));

/** For a hook's command, in which nothing else is expanded. */
export const withHiddenValues = (words: readonly string[], hidden: HiddenVariables): string[] =>
  words.map((word) => word.replaceAll(reference, (whole, name: string) => ownValue(hidden, name) ?? whole));

/** For a message that may quote the command, and that goes into an Event. */
export const withoutHiddenValues = (text: string, hidden: HiddenVariables): string =>
  Object.entries(hidden)
    .filter(([, value]) => value !== '')
    .sort(([, a], [, b]) => b.length - a.length)
    .reduce((rest, [name, value]) => rest.split(value).join(`$(${name})`), text);
