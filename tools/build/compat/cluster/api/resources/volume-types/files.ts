// `filesPlan` no longer needs the volume's context.

import { filesPlan as plan } from '../../../../../../../cluster/api/resources/volume-types/files.ts';
import type { VolumeContext } from '../../../../../../../cluster/api/resources/volume-types/volume-type.ts';

export const filesPlan: (...args: [...Parameters<typeof plan>, context: VolumeContext]) => ReturnType<typeof plan> = (
  files,
  options,
) => plan(files, options);
