// Where Antithesis' SDKs and users' scripts write their messages, in simulated and real containers.

/** Below /dev it is writable in a read-only container, and no volume covers it. */
const sdkFolder = '/dev/antithesis';
const sdkFile = `${sdkFolder}/sdk.jsonl`;
/** Some published scripts use the second name. */
export const sdkFiles: readonly string[] = [sdkFile, `${sdkFolder}/sdk.json`];

/** This variable names a program that asks for some seconds without faults. Only simulated Linux containers have it. */
export const stopFaultsVariable = 'ANTITHESIS_STOP_FAULTS';
export const stopFaultsPath = `${sdkFolder}/stop-faults`;

/**
 * The variables of the Antithesis SDK. They replace a container's own values, which would send its assertions
 * elsewhere.
 */
export const sdkVariables: Readonly<Record<string, string>> = {
  ANTITHESIS_OUTPUT_DIR: sdkFolder,
  ANTITHESIS_SDK_LOCAL_OUTPUT: sdkFile,
};

/**
 * An SDK that finds the library at the first path ignores the variables. Instrumented programs are linked against it,
 * so it moves to the folders in which the dynamic linkers of Debian, Fedora, Alpine and any recent glibc also look.
 */
export const hiddenLibrary: readonly [path: string, ...newFolders: string[]] = [
  '/usr/lib/libvoidstar.so',
  `/usr/lib/${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu`,
  '/usr/lib64',
  '/usr/local/lib',
  '/usr/lib/glibc-hwcaps/x86-64-v2',
];
