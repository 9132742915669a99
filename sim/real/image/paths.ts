// Where things lie in a program's image. They are kept out of the folders at which manifests mount volumes.

export const imagePaths = {
  /** Node.js and the tools. */
  programs: '/shoal-sim/bin',
  /** The entrypoint. Every command that a manifest names is a link to it. */
  start: '/shoal-sim/start',
  launcher: '/shoal-sim/launcher.cjs',
  settings: '/shoal-sim/settings.json',
  /** The user's files, below their whole real paths, so that imports find the same modules. */
  files: '/shoal-sim/files',
} as const;

export const searchPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Holds `NODE_OPTIONS` while the launcher runs, which they are not meant for. */
export const savedOptionsVariable = 'SHOAL_SIM_NODE_OPTIONS';

export const inImage = (realPath: string): string => imagePaths.files + realPath.replace(/^\/$/, '');

export const isWithin = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);
