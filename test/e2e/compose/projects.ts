// Generates compose projects from the forms that public files use (forms.ts).

export const registry = '127.0.0.1:5050';
/** The images of the family `keeping` declare /data and /cache with VOLUME. */
export const families = ['plain', 'keeping'] as const;
/** The services wait for the first of these. Nothing says that the second ends, unless it has `restart: "no"`. */
export const oneOffs = ['migration', 'task'];
export const values = [
  'plain',
  'two words',
  '$$(HOME) $$$$ "quoted" \'too\'',
  'größe',
  '',
  'a=b',
  'two\nlines\n',
  ' padded ',
  7,
  null,
  '$GIVEN',
  '${GIVEN}',
  '${UNSET:-a default}',
  '${GIVEN:?}',
];

export interface Project {
  readonly file: { services: Record<string, object>; volumes: Record<string, object>; networks?: object };
  /** What lies beside the compose file before the first command. */
  readonly files: Record<string, string>;
}

export const chooser = (pick: (bound: number) => number) => ({
  oneOf: <T>(...list: T[]): T => list[pick(list.length)],
  oneIn: (count: number): boolean => pick(count) === 0,
});

/** `movesIn`: it runs under Compose first. Configuration is mounted below /etc, where no program writes. */
export function projectOf(seed: number, pick: (bound: number) => number, movesIn: boolean): Project {
  const { oneOf, oneIn } = chooser(pick);
  const files = { '.env': 'GIVEN="from .env"\nV0=inherited\nTAG=stable\n' },
    file: Project['file'] = { services: {}, volumes: {} };
  const tag = oneOf('', ':latest', ':stable', ':${TAG}'),
    usualFamily = oneOf(...families),
    data: string[] = [];
  let port = 10_000 + (seed % 1000) * 20;

  const mount = (source: string, target: string, isReadOnly: boolean) =>
    oneIn(3) && source in files
      ? { type: 'bind', source, target, read_only: isReadOnly }
      : `${source}:${target}${oneIn(5) && !(source in files) ? '/' : ''}${isReadOnly ? ':ro' : ''}`;

  function volume(name: string): string {
    file.volumes[name] = {};
    return name;
  }

  /** A small folder that is at no VOLUME leaves doubt, which only a person can settle. */
  function newData(name: string, isAtVolume: boolean): string {
    const source = oneIn(3)
      ? volume(name)
      : oneOf(`./${name}`, `./var/${name}`, `./var/${name}`, `./${name}.d`, `../${name}`);
    if (source !== name && movesIn)
      files[`${source}/part/rows`] = 'row\n'.repeat(isAtVolume && !oneIn(3) ? 9 : 300_000);
    data.push(source);
    return source;
  }

  function othersData(): string {
    const source = oneOf(...data);
    if (!source.startsWith('.')) return source;
    return oneOf(source, `${source}/part`, source.startsWith('./var/') ? './var' : `${source}/part`);
  }

  function configuration(name: string) {
    const isFolder = oneIn(2),
      source = isFolder ? oneOf(`./conf/${name}`, `../conf-${name}`) : `./${name}.conf`;
    files[isFolder ? `${source}/sites/main.conf` : source] = oneOf('a = $1\n', '\ufeffwindows\r\n', 'no line end', '');
    const inner = isFolder && oneIn(3) ? [`${volume(`${name}-state`)}:/etc/app/state`] : [];
    return [mount(source, '/etc/app', inner.length === 0 && oneIn(2)), ...inner];
  }

  function image(name: string, family: string) {
    if (!oneIn(8)) return { image: `${registry}/seed-${seed}/${family}${tag}` };
    files[`./build/${name}/Dockerfile`] = `FROM ${registry}/${family}:1\nENV BUILT=${seed}-${name}\n`;
    return { build: oneOf<unknown>(`./build/${name}`, { context: `./build/${name}` }) };
  }

  function server(name: string) {
    const family = oneIn(4) ? oneOf(...families) : usualFamily,
      earlier = Object.keys(file.services).filter((each) => !oneOffs.includes(each));
    const variables = [0, 1, 2].map((index) => [`V${index}`, oneOf(...values)]),
      shared = data.length > 0 && !oneIn(4) ? [mount(othersData(), '/shared', !oneIn(4))] : [];
    const check = 'wget -qO- http://127.0.0.1:8000/',
      other = earlier[0];
    const optional = {
      command: oneOf<unknown>('serve "two words" $$HOME', ['serve', '$$(V1)', '', 'two\nlines']),
      entrypoint: oneOf<unknown>('serve first', ['serve', '$$$$']),
      healthcheck: {
        test: oneOf<unknown>(check, ['CMD-SHELL', check], ['CMD', ...check.split(' ')]),
        interval: '5s',
        timeout: '20s',
        retries: 10,
        start_period: '5s',
      },
      ports: oneOf([8000], [8000, '8000/udp'], [8443, 8000]).map((target) => `${port++}:${target}`),
      expose: [8000],
      user: oneOf('0', '1000:1000', '1000', 'root', 'www', ':'),
      cap_add: ['NET_ADMIN'],
      container_name: `seed-${seed}-${name}`,
      hostname: `host-${name}`,
      platform: `linux/${process.arch.replace('x64', 'amd64')}`,
      working_dir: '/www',
      init: true,
      restart: oneOf('always', 'unless-stopped'),
      depends_on:
        other &&
        oneOf<unknown>([other], {
          [other]: { condition: file.services[other].healthcheck ? 'service_healthy' : 'service_started' },
        }),
    };
    return {
      ...image(name, family),
      ...Object.fromEntries(Object.entries(optional).filter(([, value]) => value && oneIn(3))),
      ...(file.networks && { networks: oneOf(['front'], ['front', 'back'], ['back']) }),
      ...(file.services.migration && { depends_on: { migration: { condition: 'service_completed_successfully' } } }),
      environment: oneIn(2)
        ? Object.fromEntries(variables)
        : variables.map(([key, value]) => (value === null ? key : `${key}=${value}`)),
      volumes: [
        mount(newData(name, family === 'keeping'), '/data', false),
        ...shared.map((each) => each.replace(/^(\.\/var:[^:]*)$/, '$1:ro')),
        ...(oneIn(3) ? [] : configuration(name)),
        ...(file.volumes.runs ? ['runs:/runs:ro'] : []),
      ],
    };
  }

  if (oneIn(4)) file.networks = { front: {}, back: {} };
  for (const name of oneOffs.filter(() => oneIn(6)))
    file.services[name] = {
      image: `${registry}/plain:1`,
      command: ['sh', '-c', `echo run >> /runs/${name}`],
      volumes: [`${volume('runs')}:/runs`],
      ...(oneIn(2) && { restart: 'no' }),
    };
  for (const name of ['app0', 'app1']) file.services[name] = server(name);
  file.services.tool = { ...server('tool'), profiles: ['tools'] };
  return { file, files };
}
