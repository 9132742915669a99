// The images of the `partial-loads` trial. The new layers have enough files that a power cut catches some unflushed.

import { globSync } from 'node:fs';
import { imageOf } from '../../contract/layered-images.ts';

export const fileCountOf = (layer) => (/-(lower|upper)$/.test(layer) ? 300 : 20);

/** `interrupted` is cut short. Its `successor` shares only the lower of its new layers. */
export const layersOf = (round) => ({
  running: ['base', 'first'],
  interrupted: ['base', `${round}-lower`, `${round}-upper`, `${round}-top`],
  successor: ['base', `${round}-lower`, `${round}-other`],
});

const stores = ['overlay2/*/diff', '{,containerd/daemon/}io.containerd.snapshotter.v1.overlayfs/snapshots/*/fs'];

/** Where the engine with this root has unpacked a layer's files. */
export const unpackedFolders = (root, layer) => globSync(stores.map((folder) => `${root}/${folder}/${layer}`));

export const imageNamed = (round, role) => imageOf(layersOf(round)[role], fileCountOf);
