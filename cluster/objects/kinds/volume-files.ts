// The space that a pod's generated files take on its node.

/** Stands for a pod's hosts and resolv.conf where volumes are measured. No volume can have this name. */
export const etcVolumeName = '.etc';

const pageBytes = 4_096;

/** Each file and directory takes whole pages, and at least one. */
export function spaceFor(
  files: readonly { readonly path: string; readonly data: string; readonly encoding: string }[],
): number {
  let pages = 0;
  for (const { path, data, encoding } of files) {
    const bytes = encoding === 'base64' ? (data.length * 3) / 4 : data.length;
    pages += Math.max(1, Math.ceil(bytes / pageBytes)) + path.split('/').length - 1;
  }
  return pages * pageBytes;
}
