// What `shoal deploy` says before it acts: the new volumes, the plan, and the steps that need consent.

import { styleText } from 'node:util';
import { textAt } from '../../../cluster/objects/fields.ts';
import { autoGrowAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import { twoCopiesText } from '../../../cluster/objects/records/nodes/witness.ts';
import type { Pair } from '../../../cluster/state/volumes/volume-listing.ts';
import type { Request } from '../deploy/request.ts';
import type { Step } from '../deploy/changes/steps.ts';
import type { ClassChoice } from '../deploy/preflight/storage-class.ts';
import { sourceAnnotation } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { isNfs } from '../deploy/translate/nfs.ts';
import { spelled } from '../deploy/translate/paths.ts';
import { computer } from '../../client/computer.ts';
import { confirmed } from '../../client/ask.ts';
import { warn } from './report.ts';

export function announceVolumes(newClaims: readonly Manifest[], choice: ClassChoice): void {
  const unreplicated: string[] = [];
  for (const claim of newClaims.filter((each) => !isNfs(each))) {
    const className = textAt(claim, 'spec.storageClassName'),
      size = textAt(claim, 'spec.resources.requests.storage');
    const key = `volumes.${claim.metadata.name}`,
      condition = choice.isTentative === true && className === choice.className ? ' if the nodes can hold copies' : '';
    const where = claim.metadata.annotations?.[sourceAnnotation]?.startsWith('volume:') ? '' : ' on its mount';
    const growth = claim.metadata.annotations?.[autoGrowAnnotation] === 'true' ? ' and growing as needed' : '';
    if (className === '') unreplicated.push(key);
    else
      computer().console.error(
        `${key}: new, ${className}${condition}, ${size}${growth} (x-shoal.size${where} sets that)`,
      );
  }
  const isAnyReplicated = newClaims.some((claim) => textAt(claim, 'spec.storageClassName') === choice.className);
  if (choice.pair !== undefined && isAnyReplicated) computer().console.error(priceOf(choice.pair));
  if (unreplicated.length === 0) return;
  const text = `${unreplicated.join(', ')}: not replicated, so the data depends on one node: ${choice.whyNot}. \`shoal volume move\` can replicate it later`;
  // The owner of a single server expects no copy, and has no other choice.
  if (choice.hasOneServer === true) computer().console.error(text);
  else warn(text);
}

function priceOf({ soleVoter }: Pair): string {
  const copies = `Each of the two servers gets a copy. ${twoCopiesText}`;
  if (soleVoter === null) return copies;
  return (
    `${copies}\nServices with a replicated volume prefer ${soleVoter}, the only voter, and stop whenever it is away. ` +
    'If it is lost, `shoal recover` brings them back.'
  );
}

export function printPlan(
  project: string,
  namespace: string,
  steps: readonly Step[],
  risks: readonly string[],
  print = computer().console.log,
): void {
  print(`Plan for ${project}${project === namespace ? '' : `, in the namespace ${namespace}`}:`);
  for (const { workload, action, details } of steps)
    print([`  ${styleText('bold', workload)} ${action}`, ...details].join('\n      '));
  if (risks.length > 0) print(styleText('yellow', ['This needs your consent:', ...risks].join('\n  ')));
}

export const withoutKnownDetails = (step: Step): Step => ({
  ...step,
  details: step.details.filter((line) => step.knownDetails?.includes(line) !== true),
});

export async function askConsent(): Promise<void> {
  if (await confirmed('Go on?')) return;
  throw new Error(
    computer().process.stdin.isTTY
      ? 'nothing was changed'
      : 'the plan puts data at risk, so nothing was changed; if you mean it, pass --yes',
  );
}

/**
 * How to ask the user about a mounted folder. Undefined without a terminal, and with --yes, which promises that nothing
 * is asked.
 */
export function folderQuestion({ yes }: { readonly yes?: boolean }): Request['ask'] {
  if (yes === true || !computer().process.stdin.isTTY || !computer().process.stdout.isTTY) return undefined;
  return async ({ service, path, target }) => {
    computer().console.log(
      `${service} mounts ${spelled(path)} at ${target}. A folder of data becomes a volume in the cluster.\n` +
        'A folder of configuration is copied read-only, and follows your edits here. Your answer is remembered.',
    );
    return (await confirmed(`Does ${service} write to ${spelled(path)}?`)) ? 'data' : 'config';
  };
}
