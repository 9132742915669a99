// Finds the volumes of folders that lie inside one another.

import type { ObjectInput } from '../../../../sdk/client.ts';
import { innerAnnotation, sourceAnnotation } from '../translate/context.ts';

/** From the project's folder. Undefined for any other volume. */
export const folderOf = (claim: ObjectInput | undefined): string | undefined =>
  /^folder:(.*)/s.exec(claim?.metadata.annotations?.[sourceAnnotation] ?? '')?.[1];

export function isInside(inner: ObjectInput | undefined, outer: ObjectInput | undefined): boolean {
  const [path, folder] = [inner, outer].map(folderOf);
  return (
    path !== undefined &&
    folder !== undefined &&
    path.startsWith(folder && `${folder}/`) &&
    path !== folder &&
    !/^\/?\.\.(\/|$)/.test(path.slice(folder.length))
  );
}

/** Release 0.5.0 made these two, and each has its own files for the inner folder. */
export const overlaps = (inner: ObjectInput | undefined, outer: ObjectInput | undefined): boolean =>
  isInside(inner, outer) && outer?.metadata.annotations?.[innerAnnotation] !== 'true';
