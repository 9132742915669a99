// Programs run on this computer's own processor. These checks say what to do about programs for another one.

/** By the field `e_machine` of an ELF header. */
const elfArchitectures = new Map([
  [3, '386'],
  [40, 'arm'],
  [62, 'amd64'],
  [183, 'arm64'],
]);
const machineOffset = 18;

/** As Docker names it. */
export const ownArchitecture = (): string => (process.arch === 'x64' ? 'amd64' : process.arch);
export const ownPlatform = (): string => `linux/${ownArchitecture()}`;

/** Takes the start of a file. Undefined if that is no program or library for a known processor. */
export function platformOfFile(start: Buffer): string | undefined {
  if (start.length < machineOffset + 2 || start.toString('latin1', 0, 4) !== '\x7fELF') return undefined;
  const architecture = elfArchitectures.get(start.readUInt16LE(machineOffset));
  return architecture && `linux/${architecture}`;
}

export function foreignImage(name: string, platforms: readonly string[]): Error {
  const flag = `--platform ${ownPlatform()}`;
  return new Error(
    `it is built for ${platforms.join(', ')}, not for this computer's ${ownPlatform()}; ` +
      `run \`docker pull ${flag} ${name}\` or \`docker build ${flag}\`, or remove "platform" from the compose file ` +
      'and build it again. If the image comes from an archive, save it again',
  );
}

/** For the platforms of some files. One program for this computer is enough, since the others may never run. */
export function requireOwnPlatform(path: string, platforms: ReadonlySet<string>): void {
  if (platforms.size === 0 || platforms.has(ownPlatform())) return;
  throw new Error(
    `${path} is built for ${[...platforms].join(', ')}; build it for this computer, which is ${ownPlatform()}`,
  );
}
