// Decides which services the cluster restarts when they keep failing their health check.

import { at, textsAt } from '../../../../cluster/objects/fields.ts';
import { isDatabase } from '../../../../cluster/objects/records/projects/health-restarts.ts';
import { mayUseShoal, needsShoal } from './context.ts';
import type { ServiceContext } from './context.ts';
import type { Reach } from './network.ts';

const key = 'x-shoal.restart_unhealthy';

export function restartsUnhealthy(context: ServiceContext, reach: Reach, probe: object | undefined): true | undefined {
  const { service, surroundings } = context;
  const asked = at(service, key);
  if (asked !== undefined && typeof asked !== 'boolean') context.refuse(key, 'expected true or false');
  const obstacle = obstacleTo(context, reach, probe);
  if (asked === true && obstacle !== null && !surroundings.isDraft) context.warn(key, `ignored: ${obstacle}`);
  if (asked === false || obstacle !== null) return undefined;
  // The file's own words, since the probe's may be hidden in a Secret.
  const check = [...(service.healthcheck?.test ?? []), ...textsAt(probe, 'exec.command')];
  return asked === true || !isDatabase(service.image ?? '', check) || undefined;
}

function obstacleTo(context: ServiceContext, reach: Reach, probe: object | undefined): string | null {
  if (!mayUseShoal(context.surroundings)) return needsShoal;
  if (at(probe, 'exec') === undefined) return 'the service has no health check';
  return hasPort(context, reach)
    ? null
    : "a worker's check may fail during a long job; if it is a server, add `expose`";
}

/** A worker often shares a server's image, whose ports then say nothing about it. */
function hasPort({ name, service, surroundings }: ServiceContext, { ports, webPort }: Reach): boolean {
  if (ports.length > 0 || webPort !== undefined) return true;
  const hasOwnProgram = Boolean(service.command ?? service.entrypoint);
  return !hasOwnProgram && (surroundings.configOf?.(name)?.ports?.length ?? 0) > 0;
}
