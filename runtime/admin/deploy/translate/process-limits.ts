// Translates a service's `pids_limit`, `ulimits` and `cpu_shares`. They are stored in the workload's `Notes`, from
// which the pod annotation is derived.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import {
  processLimitsAnnotation,
  processLimitsError,
} from '../../../../cluster/objects/records/projects/process-limits.ts';
import type { ProcessLimits, Ulimit } from '../../../../cluster/objects/records/projects/process-limits.ts';
import { needsShoal, liveWorkloadOf, mayUseShoal, unlessEmpty } from './context.ts';
import type { ServiceContext } from './context.ts';
import { containerIn, notesOf, viewsOf } from './deployed.ts';
import type { ComposeService } from './project.ts';

const annotationsPath = 'spec.template.metadata.annotations';

/** The service's process limits, or undefined if the cluster doesn't support them. */
export function serviceLimitsOf(context: ServiceContext): ProcessLimits | undefined {
  const { service, surroundings } = context;
  const pidsKey = service.pids_limit === undefined ? 'deploy.resources.limits.pids' : 'pids_limit';
  const pids = Number(at(service, pidsKey) ?? 0);
  const cpuShares = Number(service.cpu_shares ?? 0);
  const ulimits = ulimitsOf(service);
  const byKey = new Map<string, ProcessLimits>();
  if (pids !== 0 && pids !== -1) byKey.set(pidsKey, { pids });
  if (cpuShares !== 0) byKey.set('cpu_shares', { cpuShares });
  if (ulimits.length > 0) byKey.set('ulimits', { ulimits });

  if (!mayUseShoal(surroundings)) {
    for (const key of byKey.keys()) context.warn(key, `ignored: ${needsShoal}`);
    return undefined;
  }
  const live = liveWorkloadOf(surroundings, context.name);
  const wasIgnored = live?.kind === 'Deployment' && notesOf(live)?.limits === undefined;
  for (const [key, limits] of byKey) {
    const error = processLimitsError(limits);
    if (error !== null) context.refuse(key, error);
    else if (wasIgnored) context.warn(key, "takes effect at the service's next update or `shoal compose restart`");
  }
  return Object.assign({}, ...byKey.values()) as ProcessLimits;
}

/** A missing `soft` or `hard` means 0, because Compose omits zeros from its output. */
function ulimitsOf({ ulimits = {} }: ComposeService): Ulimit[] {
  return Object.entries(ulimits).map(([name, value]) => {
    const { soft = 0, hard = 0 } = typeof value === 'object' ? value : { soft: value, hard: value };
    return { name, soft: Number(soft), hard: Number(hard) };
  });
}

/** Copies the process limits from the workload's `Notes` into its pod template's annotation. */
export function withNotedLimits<T extends object>(workload: T): T {
  const entries = viewsOf(workload).flatMap((view) => {
    const limits = unlessEmpty(notesOf(view)?.limits ?? {});
    return limits === undefined ? [] : [[textAt(containerIn(view), 'name'), limits] as const];
  });
  if (entries.length === 0) return workload;
  return withAt(workload, annotationsPath, {
    ...fieldsOf(at(workload, annotationsPath)),
    [processLimitsAnnotation]: JSON.stringify(Object.fromEntries(entries)),
  });
}

/**
 * Whether to defer the limits until the next restart: the running pods predate support for them, and the compose file
 * isn't known to have changed them since.
 */
export function limitsAwaitRestart(live: object, wanted: object): boolean {
  if (processLimitsAnnotation in fieldsOf(at(live, annotationsPath))) return false;
  const noted = (workload: object): unknown[] => viewsOf(workload).map((view) => notesOf(view)?.limits ?? null);
  return notesOf(live)?.limits === undefined || sameContent(noted(live), noted(wanted));
}
