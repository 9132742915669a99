// The images that a scenario's pods use, for the worlds in which they really run.

import type { Scenario } from '../../file/load.ts';
import type { Manifest } from '../../file/manifests.ts';
import { templateOf } from '../../file/surroundings/objects.ts';
import { imagesIn, sourceRuleOf } from '../../file/image-names.ts';

/**
 * The images of a scenario's pods, and those that a rule names with a tag, such as the images that an operator will
 * use.
 */
export function usedImages(scenario: Scenario): string[] {
  const inPods = imagesIn(allManifests(scenario));
  const inRules = scenario.images.map(({ match }) => match).filter((match) => /^[^*]+:[^*/]+$/.test(match));
  return [...new Set([...inPods, ...inRules].filter((image) => image !== ''))].sort();
}

/** The scenario's manifests, including those that its steps apply. */
export const allManifests = ({ manifests, changes }: Scenario): Manifest[] => [
  ...manifests,
  ...changes.flatMap((step) => (step.action === 'delete' ? [] : step.manifests)),
];

/** Adds the Jobs that fill a compose project's volumes. A program or an executable has no files for them. */
export function withSeeds(scenario: Scenario): Scenario {
  const seeds = (scenario.project?.seeds ?? []).filter(({ object }) => {
    const rule = sourceRuleOf(scenario.images, templateOf(object)?.spec.containers[0]?.image ?? '');
    return rule === undefined || rule.image !== undefined;
  });
  return { ...scenario, manifests: [...scenario.manifests, ...seeds] };
}
