// csi: accepted with a warning, as conformance requires. Its pod waits, like one on a node that lacks the driver.

import { nameErrors } from '../names.ts';
import { invalidEach, required } from '../validate.ts';
import type { VolumeType } from './volume-type.ts';

export const csi: VolumeType<{ readonly driver: string }> = {
  validate(errors, { driver }, path) {
    if (!driver) required(errors, `${path}.driver`);
    else invalidEach(errors, `${path}.driver`, driver, nameErrors(driver.toLowerCase(), 'subdomain'));
  },
  plan: ({ driver }) => ({ error: `Shoal does not run CSI drivers such as ${driver}; use another type of volume` }),
};
