// A small compose project, and seeded edits of it.

import { busybox } from '../../docker.ts';
import { seededPicker } from '../../file-trees.ts';

/** The images of the family `keeping` declare /data and /cache with VOLUME. */
export const families = ['plain', 'keeping'] as const;
export const imageOf = (family: string, version: number): string => `shoal.test/${family}:${version}`;

export interface Service {
  name: string;
  readonly family: (typeof families)[number];
  version: number;
  /** Where its named volume is mounted. The volume keeps the service's first name. */
  mount: string;
  readonly volume: string;
  readonly networks: readonly string[];
  readonly user: string | undefined;
  variables: Record<string, string>;
  replicas: number;
  isPresent: boolean;
  /** The most replicas that it has had under this name. */
  replicasMax: number;
  /** A replica that had been removed is back. */
  hasReturned: boolean;
}

export interface Step {
  readonly kind: (typeof editKinds)[number] | 'first deployment';
  readonly title: string;
  /** The first attempt to apply it gets this signal, once it has printed so many times. */
  readonly interruption?: { readonly signal: NodeJS.Signals; readonly outputs: number };
  readonly services: readonly Service[];
}

export const editKinds = [
  'rename',
  'new image',
  'moved mount',
  'new variable',
  'scale',
  'remove',
  'add back',
  'interrupt',
] as const;
const values = ['plain', 'two words', '$(HOME) $$ "quoted"', 'größe', ''];

/** The first step is the project as it begins. Its first service is of the family `keeping`. */
export function stepsOf(seed: number, edits: number): Step[] {
  const pick = seededPicker(seed);
  const services = [['front'], ['front', 'back'], ['back']]
    .slice(pick(2))
    .map((networks, index): Service => ({
      name: `app${index}`,
      volume: `app${index}`,
      family: index === 0 || pick(4) === 0 ? 'keeping' : 'plain',
      version: 1,
      networks,
      user: pick(2) === 0 ? '1000:1000' : undefined,
      mount: '/data',
      variables: { FIRST: 'yes' },
      replicas: 1,
      replicasMax: 1,
      isPresent: true,
      hasReturned: false,
    }));
  const steps: Step[] = [{ kind: 'first deployment', title: 'first deployment', services: structuredClone(services) }];
  while (steps.length <= edits) {
    const absent = services.find(({ isPresent }) => !isPresent),
      kind = absent !== undefined && pick(2) === 0 ? 'add back' : (editKinds[pick(editKinds.length)] ?? 'rename');
    const service = (kind === 'add back' ? absent : undefined) ?? (services[pick(services.length)] as Service),
      title = `${kind} of ${service.name}`;
    const isLast = services.filter(({ isPresent }) => isPresent).length === 1;
    if (service.isPresent === (kind === 'add back') || (kind === 'remove' && isLast)) continue;
    if (kind === 'rename')
      Object.assign(service, { name: `${service.volume}_v${steps.length}`, replicasMax: 0, hasReturned: false });
    else if (kind === 'new image') service.version = 3 - service.version;
    else if (kind === 'moved mount') service.mount = service.mount === '/data' ? '/srv' : '/data';
    else if (kind === 'scale') service.replicas = 3 - service.replicas;
    else if (kind === 'remove' || kind === 'add back') service.isPresent = !service.isPresent;
    else service.variables[`V${steps.length}`] = values[pick(values.length)] ?? '';
    service.hasReturned ||= kind === 'add back' || (kind === 'scale' && service.replicas + service.replicasMax === 4);
    service.replicasMax = Math.max(service.replicasMax, service.replicas);
    const interruption = { signal: pick(2) === 0 ? 'SIGINT' : 'SIGKILL', outputs: 1 + pick(8) } as const;
    steps.push({ kind, title, services: structuredClone(services), ...(kind === 'interrupt' && { interruption }) });
  }
  return steps;
}

/** The services wait for the first of these. Nothing says that the second ends, and it has no `restart`. */
export const oneOffs = ['migration', 'task'] as const;

/** Each run of a one-off adds a line to its file in /runs, which every service can read. */
export function fileOf({ services }: Step): object {
  const present = services.filter(({ isPresent }) => isPresent);
  const servers = present.map(({ name, family, version, mount, volume, networks, user, variables, replicas }) => [
    name,
    {
      image: imageOf(family, version),
      user,
      networks,
      command: ['httpd', '-f', '-p', '8000', '-h', '/www'],
      init: true,
      restart: 'always',
      stop_grace_period: '1s',
      environment: Object.fromEntries(
        Object.entries(variables).map(([key, value]) => [key, value.replaceAll('$', '$$$$')]),
      ),
      volumes: [`${volume}:${mount}`, 'runs:/runs:ro'],
      deploy: { replicas },
      depends_on: { [oneOffs[0]]: { condition: 'service_completed_successfully' } },
    },
  ]);
  const others = oneOffs.map((name) => [
    name,
    { image: busybox, command: ['sh', '-c', `echo run >> /runs/${name}`], volumes: ['runs:/runs'], networks: ['back'] },
  ]);
  return {
    services: Object.fromEntries([...others, ...servers]),
    volumes: Object.fromEntries(['runs', ...present.map(({ volume }) => volume)].map((name) => [name, {}])),
    networks: { front: {}, back: {} },
  };
}
