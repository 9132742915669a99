// Stops a deployment that differs only because the deployer lacks a compose file or a profile.

import { stripVTControlCharacters } from 'node:util';
import type { LeftOutFile, Straggler } from '../../admin/deploy/sources/left-out.ts';
import { warn } from '../../admin/deploy-steps/report.ts';

/** More would bury the advice. */
const keysShownMax = 5;

/** `unset` are the files and profiles that are dropped on purpose. */
export function checkFiles(found: readonly LeftOutFile[], unset: readonly string[], isForRun = false): void {
  const files = found.filter(({ path }) => !unset.some((each) => each.replace(/^\.\//, '') === path));
  const lines = files.map(({ path, services, keys, isOverruled }) => {
    const more = keys.length > keysShownMax ? ` and ${keys.length - keysShownMax} more` : '';
    const changes = keys.length === 0 ? `settings of ${services.join(', ')}` : keys.slice(0, keysShownMax).join(', ');
    const slip = isOverruled ? 'comes earlier here than when it was deployed' : 'was deployed, but is left out here';
    return `the file ${path} ${slip}, which changes ${changes}${more}`;
  });
  const names = files.map(({ path }) => path);
  const isReordered = files.some(({ isOverruled }) => isOverruled);
  const order = isReordered ? ', in the order that `shoal compose history` shows' : '';
  const onPurpose = isReordered ? `To change that on purpose, deploy with ${unsetFlags(names)}.` : toDrop(names);
  refuseSlips(lines, [
    `Name every file with -f, or in COMPOSE_FILE${order}.`,
    isForRun ? 'To run the service as it is deployed, pass -p PROJECT and no -f.' : onPurpose,
  ]);
}

const consequences: Record<Straggler['state'], (image: string) => string> = {
  down: () => "isn't started",
  'old image': (image) => `stays on its old image ${image}`,
  changed: () => 'keeps its old settings',
  'not built': () => "isn't built again",
};

/** A deployment that names its services leaves the others out on purpose, so `isWhole` is false for it. */
export function checkProfiles(found: readonly Straggler[], isWhole: boolean, unset: readonly string[]): void {
  const textOf = ({ service, state, image }: Straggler): string => `${service} ${consequences[state](image)}`;
  const isSlip = ({ profiles }: Straggler): boolean =>
    isWhole && profiles.length > 0 && !profiles.some((each) => unset.includes(each));
  for (const each of found)
    if (!isSlip(each) && each.state === 'old image') warn(`${textOf(each)}, because this command leaves it out`);
  const slips = found.filter(isSlip);
  const lines = slips.map(
    (each) => `the profile ${each.profiles[0]} was deployed, but is left out here, so ${textOf(each)}`,
  );
  const names = slips.flatMap(({ profiles }) => profiles.slice(0, 1));
  refuseSlips(lines, ['Name every profile with --profile, or in COMPOSE_PROFILES.', toDrop(names)]);
}

const unsetFlags = (names: readonly string[]): string => [...new Set(names)].map((name) => `--unset ${name}`).join(' ');

const toDrop = (names: readonly string[]): string => `To drop one on purpose, deploy with ${unsetFlags(names)}.`;

function refuseSlips(lines: readonly string[], advice: readonly string[]): void {
  if (lines.length === 0) return;
  const message = [
    'nothing was changed, because this is not the whole project:',
    ...lines.map((line) => `  ${line}`),
    ...advice,
  ];
  throw new Error(stripVTControlCharacters(message.join('\n')));
}
