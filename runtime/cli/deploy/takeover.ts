// Stops a checkout of another project that has the same name, and remembers the checkouts of this one.

import { confirmLosses } from '../../admin/deploy-steps/protection.ts';
import type { DeployFlags } from '../../admin/deploy-steps/flags.ts';
import { warn } from '../../admin/deploy-steps/report.ts';
import type { CheckoutId, Choices } from '../../admin/deploy/live/choices.ts';
import { isOurs, kinds, workloadsIn } from '../../admin/deploy/live/installed.ts';
import type { Releases } from '../../admin/deploy/releases/releases.ts';
import { withCheckoutIds } from '../../admin/deploy/sources/checkout-ids.ts';
import { otherProjectText, signOfOtherProject } from '../../admin/deploy/sources/other-project.ts';
import type { Checkout } from '../../admin/deploy/sources/record.ts';
import type { ClusterFacts } from '../../admin/deploy/surroundings.ts';

interface Arrival {
  readonly checkout: Checkout;
  readonly ids: readonly CheckoutId[];
  readonly facts: ClusterFacts;
  readonly releases: Releases;
}

/**
 * Rejects without consent, and resolves with what the deployment must remember. Call it before any build, whose images
 * would get the other project's names.
 */
export async function settleCheckout(
  { checkout, ids, facts, releases }: Arrival,
  flags: DeployFlags,
): Promise<Choices> {
  if (!facts.isProtected) return {};
  const { installed, choices, isPreview } = facts;
  const isEmpty =
    workloadsIn(installed).length === 0 && !installed.some((each) => each.kind === kinds.claim.kind && isOurs(each));
  const known = isEmpty ? [] : (choices.checkouts ?? []);
  const { takenOverAfter } = choices;
  const sign = isEmpty ? null : await signOfOtherProject({ checkout, ids, known, releases, takenOverAfter });
  if (sign !== null) {
    const project = checkout.project.name;
    const losses = [
      otherProjectText(sign),
      `it would take over the services and data of ${project}; to run beside it, choose another name with -p`,
    ];
    if (flags.dryRun === true) warn(losses.join('; '));
    else await confirmLosses({ project, losses }, flags);
  }
  return {
    checkouts: withCheckoutIds(sign === null ? known : [], ids),
    ...(sign !== null && { takenOverAfter: releases.lastNumber }),
    // A kept preview may expire again, and its mark tells older commands as much.
    ...(isPreview !== true && { isProtected: true }),
  };
}
