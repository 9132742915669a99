// The services that stand for Compose's `jobs`. They have no replicas, and run on their schedules or by `compose run`.

import { lackOf, mayUse, needsShoal } from './context.ts';
import type { ServiceContext } from './context.ts';
import type { Notes } from './deployed.ts';
import { isJob, networkOwnerOf } from './project.ts';
import { timeOf, timeoutSecondsMax } from './schedules.ts';
import type { Schedule } from './schedules.ts';

export function checkJob(context: ServiceContext): void {
  const { service, project, surroundings } = context;
  if (!isJob(service)) return;
  if (!surroundings.isPortable && !mayUse(surroundings, 'compose-jobs')) context.refuse('', lackOf('compose-jobs'));
  if (service.ports?.length) context.refuse('ports', "a job's runs get no requests; remove this key");
  if (service.deploy?.replicas !== 0) context.refuse('', "a job can't be scaled; start it with `shoal compose run`");
  if (networkOwnerOf(service) !== undefined)
    context.refuse('network_mode', "a run is a new pod, which can't join another service's network");
  if (service.healthcheck !== undefined) context.warn('healthcheck', 'ignored: a run is judged by its exit code');
  for (const name of Object.keys(service.depends_on ?? {}).filter((each) => isJob(project.services[each])))
    context.refuse(`depends_on.${name}`, "a job can't start another; join their commands in one job");
}

export function jobNoteOf({ service }: ServiceContext): Notes['job'] {
  if (!isJob(service)) return undefined;
  return service['x-shoal-job']?.manual === false ? 'scheduled' : 'manual';
}

/** They have no command, so each run has the job's own. Compose sets no time limit, so they get the longest. */
export function jobSchedulesOf(context: ServiceContext): Schedule[] {
  const key = 'triggers.schedule';
  return (context.service['x-shoal-job']?.schedule ?? []).map((given, index) => {
    const { cron, timezone, concurrency = 'forbid', missed_fires: missed = 'one' } = given;
    if (concurrency === 'queue' && missed === 'skip')
      context.refuse(key, 'a queued run would count as missed; remove `concurrency: queue` or `missed_fires: skip`');
    if (concurrency === 'forbid' && missed === 'one' && context.surroundings.isPortable)
      context.warn(key, `a run that is due during another starts after it; to skip it, ${needsShoal}`);
    const findings = {
      warn: context.warn,
      refuse: (own: string, text: string) => context.refuse(`${key}.${own}`, text),
    };
    return {
      name: String(index + 1),
      ...timeOf(cron, timezone, findings),
      timeoutSeconds: timeoutSecondsMax,
      skipsOverlaps: concurrency === 'forbid' || undefined,
      skipsMissed: missed === 'skip' || undefined,
    };
  });
}
