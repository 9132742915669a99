// The first translation of a project, with all that a deployment reads of the cluster before it changes anything.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { ImageList } from '../../../cluster/protocol/image-store.ts';
import type { Client } from '../../../sdk/client.ts';
import { storedImagesFor } from './images/images.ts';
import { listCronJobs } from './live/schedules.ts';
import { readReleases } from './releases/release-store.ts';
import type { Releases } from './releases/releases.ts';
import type { Request } from './request.ts';
import { askCluster, surroundingsOf } from './surroundings.ts';
import type { ClusterFacts } from './surroundings.ts';
import type { Surroundings } from './translate/context.ts';
import { translate } from './translate/translate.ts';
import type { Translation } from './translate/translate.ts';

/** A translation that hasn't seen the images. */
export interface Draft extends Translation {
  readonly facts: ClusterFacts;
  readonly cronJobs: readonly KubeObject[];
  readonly releases: Releases;
  readonly storedImages: ImageList['items'];
  readonly surroundings: Surroundings;
}

export async function draftOf(
  client: Client,
  { compose, project, namespace, asVolume = () => false, recreate, usage }: Request,
): Promise<Draft> {
  const [facts, cronJobs, releases, storedImages] = await Promise.all([
    askCluster(client, namespace),
    listCronJobs({ client, namespace }),
    readReleases(client, namespace),
    storedImagesFor(client, namespace),
  ]);
  const surroundings = { ...(await surroundingsOf(compose, project, facts)), asVolume, renews: recreate, usage };
  const translation = translate({ ...project, name: namespace }, { ...surroundings, isDraft: true });
  return { ...translation, facts, cronJobs, releases, storedImages, surroundings };
}
