// Stops a deployment that would drop a value, or start with an empty one, only because the deployer lacks its variable.

import type { Vanishing } from '../../admin/deploy/variables/vanishing.ts';
import { warn } from '../../admin/deploy-steps/report.ts';

const consequences: Record<Vanishing['effect'], (services: string) => string> = {
  blank: (services) => `had a value, but is not set here, so ${services} would get an empty value`,
  newBlank: (services) => `is not set, so ${services} would get an empty value`,
  password: (services) => `had a value, but is not set here, so the site of ${services} would lose its password`,
  default: (services) => `had a value, but is not set here, so ${services} would lose that value`,
  file: (services) => `had a value, but is in no env_file here, so ${services} would lose that value`,
};

/** A preview may fall back on the file's defaults, but not lose its password or get an empty value. */
export const harmsPreview = ({ effect }: Vanishing): boolean => ['blank', 'newBlank', 'password'].includes(effect);

/** `unset` are the variables that are dropped on purpose. */
export function checkVanishing(found: readonly Vanishing[], unset: readonly string[]): void {
  const stopping = found.filter(({ variable }) => !unset.includes(variable));
  if (stopping.length === 0) return;
  const names = [...new Set(stopping.map(({ variable }) => variable))];
  const flags = names.map((name) => `--unset ${name}`).join(' ');
  const isAllNew = stopping.every(({ effect }) => effect === 'newBlank');
  throw new Error(
    [
      `nothing was changed, because values ${isAllNew ? 'are missing' : 'would vanish'}:`,
      ...describe(stopping).map((line) => `  ${line}`),
      'Set each in your shell or env file, or store it for everyone with `shoal compose env set NAME`.',
      ...(stopping.some(({ effect }) => effect === 'file')
        ? ['For a line of an env_file, someone who has that file runs `shoal compose env import FILE`.']
        : []),
      isAllNew
        ? `If a value may be empty, write \${NAME:-} in the file, or deploy once with ${flags}.`
        : `To remove a value on purpose, deploy with ${flags}.`,
    ].join('\n'),
  );
}

/** For a one-off command, which takes no value away from the deployed service. */
export const warnOfVanishing = (found: readonly Vanishing[]): void => describe(found).forEach(warn);

function describe(found: readonly Vanishing[]): string[] {
  const groups = Map.groupBy(found, ({ variable, effect }) => `${variable} ${effect}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const services = [...new Set([first, ...others].map(({ service }) => service))].join(', ');
    return `${first.variable} ${consequences[first.effect](services)}`;
  });
}
