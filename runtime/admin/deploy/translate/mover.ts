// The parts of a pod that let a container of any image run the mover.

import { moverImage } from '../../../engines/images/archive.ts';

export const moverVolume = { name: 'shoal-mover', emptyDir: {} };
export const moverMount = { name: moverVolume.name, mountPath: '/.shoal' };
export const moverPath = `${moverMount.mountPath}/mover`;

/** An init container. */
export const moverInstaller = {
  name: 'shoal-mover',
  image: moverImage.name,
  args: ['install', moverMount.mountPath],
  volumeMounts: [moverMount],
};
