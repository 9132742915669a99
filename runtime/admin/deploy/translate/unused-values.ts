// Warns about keys that Shoal reads, but that have no effect with this value or on this kind of service.

import type { ServiceContext } from './context.ts';

const pullPolicies = ['always', 'build', 'missing', 'if_not_present'];

export function warnOfUnusedValues(context: ServiceContext, isOneOff: boolean): void {
  const { service, project } = context;
  const { pull_policy: pullPolicy = 'missing', depends_on: dependencies = {} } = service;
  if (!pullPolicies.includes(pullPolicy))
    context.warn('pull_policy', 'ignored: an image is pulled if it is missing, and then kept until you pull again');
  for (const [name, { required }] of Object.entries(dependencies))
    if (required === false && name in project.services)
      context.warn(`depends_on.${name}.required`, `if ${name} fails, the deployment fails all the same`);
  // A copy or a volume is not the user's file, so only a node's own folder could need the label.
  for (const { type, source, bind } of service.volumes ?? [])
    if (type === 'node' && bind?.selinux !== undefined)
      context.warn('volumes.bind.selinux', `ignored: if the node enforces SELinux, label ${source} yourself`);
  if (isOneOff) warnForOneOff(context);
  else warnForServer(context);
}

function warnForOneOff({ service: { healthcheck, deploy }, warn }: ServiceContext): void {
  if (healthcheck !== undefined && healthcheck.disable !== true)
    warn('healthcheck', 'ignored: a one-off is judged by its exit code');
  if (Object.keys(deploy?.update_config ?? {}).some((key) => key !== 'failure_action'))
    warn('deploy.update_config', 'ignored: a one-off runs anew at each deployment, so only failure_action applies');
}

function warnForServer({ service: { restart = '', deploy }, warn }: ServiceContext): void {
  const text = 'the limit is ignored: a service that crashes is restarted, after ever longer pauses';
  if (restart.includes(':')) warn('restart', text);
  if (deploy?.restart_policy?.max_attempts !== undefined) warn('deploy.restart_policy.max_attempts', text);
}
