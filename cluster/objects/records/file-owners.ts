// Who owns a file that `shoal deploy` has copied. Kubernetes has no field for that, so it is at the end of the file's key
// in its Secret, where it follows the file through every edit of the pod's volumes.

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** As for a container's user. */
export const ownerIdMax = 2 ** 31 - 1;

export const keyWithOwner = (key: string, owner: FileOwner | undefined): string =>
  owner === undefined ? key : `${key}-owner-${owner.uid}-${owner.gid}`;

export function ownerInKey(key: string): FileOwner | undefined {
  const [, uid = NaN, gid = NaN] = /-owner-(\d+)-(\d+)$/.exec(key)?.map(Number) ?? [];
  return uid <= ownerIdMax && gid <= ownerIdMax ? { uid, gid } : undefined;
}
