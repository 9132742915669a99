// Tells a second checkout of a project from another project that has the same name, such as that of a second folder
// named `docker`. Git decides where both have a remote. Otherwise the compose file must resemble the deployed one.

import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import type { CheckoutId } from '../live/choices.ts';
import { hasAnyCommit } from '../releases/origin.ts';
import { deployedUnits } from '../releases/releases.ts';
import type { Releases } from '../releases/releases.ts';
import { imageIn } from '../translate/deployed.ts';
import type { Unit } from '../translate/workload.ts';
import { isAmong, isRepositoryId } from './checkout-ids.ts';
import { filesIn, serviceNamed } from './record.ts';
import type { Checkout } from './record.ts';
import { decodeSettings } from './settings.ts';

interface Evidence {
  readonly checkout: Checkout;
  readonly ids: readonly CheckoutId[];
  /** Where the project has been deployed from. */
  readonly known: readonly CheckoutId[];
  readonly releases: Releases;
  /** The releases up to this number are another project's. */
  readonly takenOverAfter?: number | undefined;
}

/** Why the checkout seems to be another project's. Null if it doesn't. */
export async function signOfOtherProject(evidence: Evidence): Promise<string | null> {
  const { checkout, ids, known, releases, takenOverAfter = 0 } = evidence;
  if (ids.some((id) => isAmong(known, id))) return null;
  const units = deployedUnits(releases);
  const own = ids.filter(isRepositoryId);
  const theirs = known.filter(isRepositoryId);
  // A fork or a renamed repository has another remote, but the same history.
  const commits = releases.releases
    .filter(({ number }) => number > takenOverAfter)
    .flatMap(({ commit }) => commit ?? []);
  const isSameRepository =
    own.some(({ repository }) => theirs.some((each) => each.repository === repository)) ||
    (await hasAnyCommit(checkout.directory, commits));
  const path = own[0]?.path;
  if (path === undefined || theirs.length === 0) return isSameRepository ? null : differenceInFile(checkout, units);
  if (!isSameRepository) return 'the running one was deployed from another Git repository';
  if (theirs.some((each) => each.path === path)) return null;
  // If the file is gone from there, the project has only moved.
  const [main = ''] = filesIn(units);
  const isStillThere = (other: string): boolean =>
    existsSync(join(checkout.directory, posix.relative(`/${path}`, `/${other}`), main));
  const sibling = theirs.find((each) => isStillThere(each.path));
  return sibling === undefined ? null : `the running one was deployed from ./${sibling.path} of this repository`;
}

export const otherProjectText = (sign: string): string =>
  `this folder may hold another project with the same name, because ${sign}`;

/** The image's name without its registry, owner and tag, all of which change in a project's life. */
const programName = (image: string): string => posix.basename(parseImageName(image)?.repository ?? image);

function differenceInFile(checkout: Checkout, units: readonly Unit[]): string | null {
  for (const { name, workload } of units) {
    const [, { image, build } = {}] = serviceNamed(checkout, name) ?? [];
    const running = imageIn(workload);
    if (image !== undefined && build === undefined && programName(image) !== programName(running))
      return `${name} would run ${image} instead of ${running.split('@')[0]}`;
  }
  const deployed = new Set(
    units.flatMap(({ sources }) => decodeSettings(sources?.files[0]?.settings ?? '')).map(({ id }) => id),
  );
  const present = new Set(checkout.files.flatMap(({ settings }) => settings).map(({ id }) => id));
  const isMostlyNew = checkout.files.length > 0 && 2 * deployed.intersection(present).size < deployed.size;
  return isMostlyNew ? "its compose file lacks most of the running one's settings" : null;
}
