// A service's container: its command, variables, limits, health check and hooks.

import { needsShoal, mayUseShoal, unlessEmpty } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { secretOf } from './files.ts';
import { gpuLimitsOf } from './gpus.ts';
import { hiddenValuesOf, literal } from './hidden-values.ts';
import { secondsOf } from './project.ts';
import type { Healthcheck, Resources } from './project.ts';
import { securityContextOf } from './security.ts';
import { drainLimits } from '../../../../cluster/limits/drain.ts';
import { signalNumbers } from '../../../../cluster/objects/values/signals.ts';

export const drainSeconds = drainLimits.seconds;
/** Without a health check or a port, this is how long a new pod gets before it takes over. */
const warmUpSeconds = 5;

/** What the container needs both as a server and as a one-off. The variables are in a Secret, like its files. */
export function containerOf(context: ServiceContext): { container: object; objects: readonly Manifest[] } {
  const { service } = context;
  const { entrypoint, command, deploy } = service;
  const hidden = hiddenValuesOf(context);
  const variables = Object.entries({ ...service.environment, ...hidden.variables }).filter(
    (entry): entry is [string, string] => entry[1] !== null,
  );
  const fitsSecret = ([name]: readonly [string, string]): boolean => /^[\w-][\w.-]*$/.test(name);
  const stringData = unlessEmpty(Object.fromEntries(variables.filter(fitsSecret)));
  const objects = stringData === undefined ? [] : [secretOf(context, 'env', { stringData })];
  const words = entrypoint?.length === 0 ? { command, args: null } : { command: entrypoint, args: command };
  if (entrypoint?.length === 0 && !command?.length) context.refuse('entrypoint', 'an empty entrypoint needs a command');
  if (command?.length === 0 && !entrypoint)
    context.refuse('command', 'an empty command needs an entrypoint; name the one of the image');
  const limits = { cpus: service.cpus, memory: service.mem_limit, ...deploy?.resources?.limits };
  // Kubernetes would reserve the whole limit, and Compose reserves nothing.
  const requests = {
    cpus: limits.cpus && 0,
    memory: service.mem_reservation ?? (limits.memory && 0),
    ...deploy?.resources?.reservations,
  };
  const container = {
    image: context.surroundings.imageOf(context.name),
    command: unlessEmpty(words.command?.map(hidden.words.command)),
    args: unlessEmpty(words.args?.map(hidden.words.command)),
    workingDir: service.working_dir,
    envFrom: unlessEmpty(objects.map(({ metadata: { name } }) => ({ secretRef: { name } }))),
    env: unlessEmpty(
      variables.filter((each) => !fitsSecret(each)).map(([name, value]) => ({ name, value: literal(value) })),
    ),
    resources: unlessEmpty({
      limits: unlessEmpty({ ...quantitiesOf(limits), ...gpuLimitsOf(context) }),
      requests: quantitiesOf(requests),
    }),
    securityContext: securityContextOf(context),
    stdin: service.stdin_open,
    tty: service.tty,
  };
  return { container, objects };
}

const quantitiesOf = ({
  cpus,
  memory,
}: Readonly<Record<keyof Resources, number | string | undefined>>): object | undefined =>
  unlessEmpty({
    cpu: cpus === undefined ? undefined : `${Math.round(Number(cpus) * 1000)}m`,
    memory: memory?.toString(),
  });

export interface Readiness {
  readonly probe?: object;
  /** When Compose would call a container that hasn't passed its check unhealthy. */
  readonly unhealthyAfterSeconds?: number;
}

/**
 * As in Compose, the file's settings override the image's. Without a check, a pod is ready once it listens on `port`.
 */
export function readinessOf(context: ServiceContext, port: number | undefined): Readiness {
  const check: Healthcheck = { ...imageCheckOf(context, port), ...context.service.healthcheck };
  const [form, ...words] = check.disable === true ? ['NONE'] : (check.test ?? []);
  if (form === undefined || form === 'NONE')
    return port === undefined ? {} : { probe: { tcpSocket: { port }, periodSeconds: 2 } };
  const intervalSeconds = secondsOf(check.interval, 0) || 30,
    timeoutSeconds = secondsOf(check.timeout, 0) || 30,
    failureThreshold = check.retries || 3;
  const hidden = hiddenValuesOf(context);
  const command =
    form === 'CMD-SHELL'
      ? ['/bin/sh', '-c', literal(hidden.check ?? words.join(' '))]
      : words.map(hidden.words.healthcheck);
  return {
    probe: { exec: { command }, periodSeconds: intervalSeconds, timeoutSeconds, failureThreshold },
    unhealthyAfterSeconds: secondsOf(check.start_period, 0) + failureThreshold * intervalSeconds + timeoutSeconds,
  };
}

/** A worker often shares the image of a server, whose check it never passes. Compose runs it all the same. */
function imageCheckOf(context: ServiceContext, port: number | undefined): Healthcheck | undefined {
  const { name, service, project, surroundings } = context;
  const check = surroundings.configOf?.(name)?.healthcheck;
  const isAwaited = Object.values(project.services).some(
    ({ depends_on }) => depends_on?.[name]?.condition === 'service_healthy',
  );
  const hasOwnProgram = Boolean(service.command ?? service.entrypoint);
  if (!hasOwnProgram || isAwaited || port !== undefined || service.healthcheck !== undefined) return check;
  if (check !== undefined && check.test[0] !== 'NONE')
    context.warn(
      'healthcheck',
      "the image's check isn't used, since the service runs another command and names no port",
    );
  return undefined;
}

export function lifecycleOf(
  context: ServiceContext,
  pauses: { readonly warmUp: boolean; readonly drain: boolean },
): object | undefined {
  function hook(key: 'post_start' | 'pre_stop', seconds: number): object | undefined {
    const [first, second] = context.service[key] ?? [];
    if (second !== undefined) context.refuse(key, 'a container has one such hook; join the commands with `sh -c`');
    if (first === undefined) return seconds > 0 ? { sleep: { seconds } } : undefined;
    if (key === 'pre_stop' && seconds > 0)
      context.warn(key, `requests may arrive for ${seconds} s after it starts; let it wait that long`);
    return { exec: { command: first.command?.map(hiddenValuesOf(context).words.hooks) } };
  }
  return unlessEmpty({
    postStart: hook('post_start', pauses.warmUp ? warmUpSeconds : 0),
    preStop: hook('pre_stop', pauses.drain ? drainSeconds : 0),
    stopSignal: stopSignalOf(context),
  });
}

export function stopSignalOf(context: ServiceContext): string | undefined {
  const { stop_signal: given } = context.service;
  if (given === undefined) return undefined;
  const name = `SIG${given.toUpperCase().replace(/^SIG/, '')}`;
  const signal = [...signalNumbers].find(([each, number]) => each === name || `${number}` === given)?.[0];
  if (signal !== undefined && mayUseShoal(context.surroundings)) return signal;
  const reason = signal === undefined ? `there is no signal "${given}"` : needsShoal;
  if (signal !== 'SIGTERM') context.warn('stop_signal', `ignored: ${reason}`);
  return undefined;
}
