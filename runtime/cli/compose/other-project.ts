// Tells a command that is about to remove services or data that it may have been typed in the wrong folder.

import { warn } from '../../admin/deploy-steps/report.ts';
import { withAllProfiles } from '../../admin/deploy/compose/compose.ts';
import type { ComposeFlags } from '../../admin/deploy/compose/compose.ts';
import { readChoices } from '../../admin/deploy/live/choices.ts';
import { readReleases } from '../../admin/deploy/releases/release-store.ts';
import { checkoutIds } from '../../admin/deploy/sources/checkout-ids.ts';
import { otherProjectText, signOfOtherProject } from '../../admin/deploy/sources/other-project.ts';
import { checkoutOf } from '../../admin/deploy/sources/record.ts';
import type { LiveProject } from '../../admin/compose/project.ts';

/** Call it before asking for the project's name. */
export async function warnOfOtherProject(project: LiveProject, flags: ComposeFlags): Promise<void> {
  const { client, namespace, compose, file } = project;
  if (compose === null || file === null) return;
  const [checkout, ids, { checkouts: known = [], takenOverAfter }, releases] = await Promise.all([
    withAllProfiles(compose, file).then((all) => checkoutOf(compose, all, flags)),
    checkoutIds(compose.directory),
    readChoices(client, namespace),
    readReleases(client, namespace),
  ]);
  const sign = await signOfOtherProject({ checkout, ids, known, releases, takenOverAfter });
  if (sign !== null) warn(`${otherProjectText(sign)}; this command acts on the running one`);
}
