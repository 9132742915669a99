// Paths on the user's computer and in containers.

import { isAbsolute, posix, relative, sep } from 'node:path';

/** A path in a container, without a trailing slash. */
export const cleanPath = (path: string): string => posix.resolve('/', path);

/** Relative, and with forward slashes on every system. */
export const pathFrom = (folder: string, path: string): string => relative(folder, path).replaceAll(sep, '/');

export function isBelow(path: string, folder: string): boolean {
  const way = pathFrom(folder, path);
  return way !== '' && way.split('/')[0] !== '..' && !isAbsolute(way);
}

/** A relative path as a compose file spells it. */
export const spelled = (path: string): string => (path.startsWith('../') ? path : `./${path}`);

/** A service that mounts one of these wants the machine that it runs on, not a copy from this one. */
export const machinePath = /^\/(|etc|tmp|home|var|(dev|proc|sys|run|boot|lib|usr|var\/(run|lib|log))(\/.*)?)$/;
const sharedPath =
  /^\/(root|mnt|media|opt|srv|Users|(home|Users)\/[^/]+|(etc|s?bin|lib\d+|var\/(cache|spool|mail))(\/.*)?)$/;

/** Whether a folder holds more than one application's data. It then becomes a volume only if the user says so. */
export const isSystemFolder = (path: string, project: string): boolean =>
  !(isBelow(path, project) && project !== sep) &&
  (path === project || isBelow(project, path) || machinePath.test(path) || sharedPath.test(path));
