// image: the files of a container image, read-only.

import { defaultPullPolicy, isImageReference } from '../../../objects/values/image-reference.ts';
import type { ImageSource } from '../../../ports/volumes.ts';
import { oneOf, required } from '../shared/validate.ts';
import type { VolumeType } from './volume-type.ts';

export const image: VolumeType<Pick<ImageSource, 'reference' | 'pullPolicy'>> = {
  defaults: (source) => ({ ...source, pullPolicy: source.pullPolicy || defaultPullPolicy(source.reference ?? '') }),
  validate(errors, { reference, pullPolicy }, path) {
    if (!reference) required(errors, `${path}.reference`);
    oneOf(errors, `${path}.pullPolicy`, pullPolicy, ['Always', 'IfNotPresent', 'Never']);
  },
  plan({ reference, pullPolicy }) {
    if (!isImageReference(reference)) return { error: `invalid image reference ${JSON.stringify(reference)}` };
    return { source: { kind: 'image', reference, pullPolicy }, readOnly: true, appliesFsGroup: false };
  },
};
