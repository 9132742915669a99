// Explains failed pulls. They are those of pods that the manifests don't show, such as an operator's.

import type { Pod } from '../../cluster/objects/types.ts';
import type { Change } from '../../cluster/state/types.ts';
import { containersOf } from '../scenario/file/surroundings/objects.ts';
import { withTag } from './manifests.ts';

const pullFailures = ['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull'];

/** A warning for each image that the pod of this change can't get. */
export function pullWarnings({ object }: Pick<Change, 'object'>): string[] {
  if (object.kind !== 'Pod') return [];
  const { spec, status } = object as Pod;
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const waiting = statuses.filter(({ state }) => pullFailures.includes(state?.waiting?.reason ?? ''));
  return containersOf(spec)
    .filter(({ name }) => waiting.some((each) => each.name === name))
    .map(({ image = '', imagePullPolicy }) => {
      const policy = imagePullPolicy === 'Always' ? ', and give its pods imagePullPolicy: IfNotPresent' : '';
      return `the hosts can't pull ${image}; list it as images: [{match: '${withTag(image)}'}]${policy}`;
    });
}
