// The shell commands that copy files with all their attributes.

import { runChecked } from './programs.ts';

/**
 * Tests for GNU's cp, the only one that can be trusted with holes and extended attributes. It is preferred to tar,
 * because it can clone files.
 */
export const hasGnuCp = "cp --version 2>&1 | grep -q 'GNU coreutils'";
export const pack = 'tar --format=posix --sparse --xattrs --numeric-owner --warning=no-file-ignored -c';
export const unpack = "tar --xattrs --xattrs-include='*' --numeric-owner --warning=no-timestamp -xp";

/** Copies the directory $1 into $2; $3 says when to leave holes. Unlike `cp -a`, it warns of attributes that it drops. */
export const copyScript = `if ${hasGnuCp}; then cp -dR --preserve=all --reflink=auto --sparse="$3" "$1/." "$2"
else { ${pack} -C "$1" -f - . || kill $$; } | ${unpack} -C "$2" -f -
fi`;

/** tar compares contents, sizes, owners, modes, times and links. It skips sockets. */
export const replaceScript = `cd "$2"; find . -mindepth 1 -delete; set -- "$1" . "$3"; ${copyScript}; sync -f .
tar -C "$1" --numeric-owner --warning=no-file-ignored -cf - . | tar --numeric-owner -df -`;

/** How cp and tar warn of an extended attribute that doesn't fit. XFS allows 64 KiB, and ext4 4 KiB for all of a file's. */
const attributeTooLarge =
  /(?:setting attribute|Cannot set) .([^']*).*: (?:No space left|Argument list too long|Numerical result|Disk quota)/;

/** Runs a copy, and fails if it drops an extended attribute for its size, of which cp and tar only warn. */
export async function runKeepingAttributes(command: readonly string[], signal: AbortSignal): Promise<void> {
  let dropped: string | undefined;
  await runChecked(command, {
    signal,
    env: { ...process.env, LC_ALL: 'C' },
    onLine: (line) => (dropped ??= attributeTooLarge.exec(line)?.[1]),
  });
  if (dropped === undefined) return;
  throw new Error(
    `the new volume has no room for the extended attribute ${JSON.stringify(dropped)}; ` +
      "ext4 holds about 4 KiB of attributes for each file, and `getfattr -Rm-` lists the volume's",
  );
}
