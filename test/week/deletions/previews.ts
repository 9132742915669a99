// Opens and ends the previews of a week of deletions, as a branch's job would.

import { previewLimits } from '../../../cluster/limits/previews.ts';
import { get } from '../../../cluster/state/query.ts';
import { grantAccess } from '../../../runtime/admin/access.ts';
import { demand } from '../violation.ts';

const grant = 'previews';
const lifetimeMs = previewLimits.lifetimeMsMin;

/** `insist` types a command until no fault disturbs it. */
export function createPreviews(cluster, insist) {
  const isGone = (name) => get(cluster.state(), `core/namespaces//${name}`) === null;

  async function start() {
    await cluster.reportPodNetworks();
    const previews = { pattern: 'shop-pr-*', previewsMax: 10, lifetimeMs };
    await grantAccess(cluster.client, { name: grant, previews }, 600_000);
  }

  async function type(line, ...rest) {
    demand((await insist(line, ...rest)).code === 0, 'deleted/preview', `\`${line}\` has failed`);
  }

  return {
    start,
    async open(name, way) {
      await type(`preview open ${name}`, () => false, grant);
      if (way === 'kept') await type(`preview keep ${name}`);
    },
    close: (name) => type(`preview close ${name}`, () => isGone(name), grant),
    // A new leader counts a preview's age anew.
    expire: (name) => cluster.within(2 * lifetimeMs, () => isGone(name)),
  };
}
