// Which container engines can hand a GPU to a container by CDI, and how to turn that on.

export type CdiEngine = keyof typeof engines;

const engines = {
  docker: {
    name: 'Docker',
    since: [25, 0],
    onByDefault: [28, 2],
    source: "from Docker's repository (https://docs.docker.com/engine/install/)",
    setting: '`"features": {"cdi": true}` in /etc/docker/daemon.json',
  },
  containerd: {
    name: 'containerd',
    since: [1, 7],
    onByDefault: [2, 0],
    source: '(https://containerd.io/downloads/)',
    setting: '`enable_cdi = true` for the CRI plugin in /etc/containerd/config.toml',
  },
} as const;

export const hasCdiSwitch = (engine: CdiEngine, version: string): boolean => isFrom(version, engines[engine].since);

export const hasCdiByDefault = (engine: CdiEngine, version: string): boolean =>
  isFrom(version, engines[engine].onByDefault);

/** For example `Docker 25.0 or later`. */
export const engineNeeded = (engine: CdiEngine): string =>
  `${engines[engine].name} ${engines[engine].since.join('.')} or later`;

/** Why an engine whose CDI is off can't use an NVIDIA GPU, and what to do. */
export function cdiDefect(engine: CdiEngine, version: string): { readonly problem: string; readonly fix: string } {
  const { name, onByDefault, source, setting } = engines[engine];
  if (hasCdiSwitch(engine, version)) {
    return {
      problem: `${name} ${version} has CDI turned off, which NVIDIA GPUs need`,
      fix: `set ${setting}, and restart ${name} and the peer`,
    };
  }
  return {
    problem: `${name} ${version} has no CDI, and NVIDIA GPUs need ${engineNeeded(engine)}`,
    fix: `install ${name} ${onByDefault.join('.')} or later, which has CDI turned on, ${source}`,
  };
}

function isFrom(version: string, [major, minor]: readonly [number, number]): boolean {
  const [first = 0, second = 0] = version.match(/\d+/g)?.map(Number) ?? [];
  return first > major || (first === major && second >= minor);
}
