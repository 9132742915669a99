// Accounts for every key of a compose file. One that is not listed here is refused, so none is dropped silently.

import { fieldsOf } from '../../../../cluster/objects/fields.ts';
import type { Findings } from './context.ts';

/** Paths have `*` for a name in a map, and nothing for an index in a list. A path covers everything below it. */
const paths = (text: string): readonly string[] => text.trim().split(/\s+/);
const under = (parent: string, text: string): readonly string[] => paths(text).map((path) => `${parent}.${path}`);
const inService = (text: string): readonly string[] => under('services.*', text);

/** The compose keys that Shoal translates, or that Compose has already applied. */
export const handled: ReadonlySet<string> = new Set([
  ...paths('name version jobs'),
  ...under('volumes.*', 'name external driver_opts'),
  ...under('networks.*', 'name external internal'),
  ...under('secrets.*', 'name external file environment'),
  ...under('configs.*', 'name external file environment content'),
  ...inService(`
    image build pull_policy platform profiles entrypoint command environment env_file working_dir user
    group_add labels label_file annotations restart scale stop_grace_period pre_start post_start.command
    pre_stop.command expose network_mode links container_name hostname extra_hosts dns_search dns_opt tmpfs shm_size
    cpus mem_limit mem_reservation privileged read_only cap_add cap_drop security_opt sysctls init pid
    ipc stdin_open tty networks.*.aliases stop_signal devices deploy.placement.constraints pids_limit ulimits cpu_shares`),
  ...inService('gpus runtime deploy.resources.reservations.devices logging volumes.bind.selinux'),
  ...under('services.*.ports', 'target published host_ip protocol mode'),
  ...under('services.*.depends_on.*', 'condition required restart'),
  ...under('services.*.healthcheck', 'test disable interval timeout retries start_period'),
  ...inService('secrets configs').flatMap((parent) => under(parent, 'source target uid gid mode')),
  ...under('services.*.volumes', 'type source target read_only tmpfs.size volume.nocopy volume.subpath'),
  ...inService('volumes.bind.propagation deploy.placement.max_replicas_per_node'),
  ...under(
    'services.*.deploy',
    'mode endpoint_mode labels replicas restart_policy.condition restart_policy.max_attempts',
  ),
  ...under('services.*.deploy.update_config', 'order parallelism failure_action monitor'),
  ...under(
    'services.*.deploy.resources',
    'limits.cpus limits.memory limits.pids reservations.cpus reservations.memory',
  ),
]);

/**
 * These change nothing that the application or its user relies on, so they get no warning. Each is in the table "Keys
 * without effect" of docs/reference/deploying.md.
 */
export const withoutEffect: ReadonlySet<string> = new Set([
  ...inService('attach develop healthcheck.start_interval volumes.consistency ports.name ports.app_protocol'),
  ...paths('networks.*.attachable networks.*.labels volumes.*.labels secrets.*.labels configs.*.labels'),
]);

/** Values that ask for what happens anyway. */
const defaults: Readonly<Record<string, string | true>> = {
  'services.*.volumes.bind.create_host_path': true,
  'volumes.*.driver': 'local',
  'networks.*.driver': 'bridge',
};

const explained = (...rows: readonly (readonly [readonly string[], string])[]): ReadonlyMap<string, string> =>
  new Map(rows.flatMap(([keys, text]) => keys.map((key) => [key, text] as const)));

/** The application works without these, but differently. */
const ignored = explained(
  [inService('deploy.placement.preferences'), 'the cluster chooses among the nodes that meet the constraints'],
  [inService('volumes.bind.create_host_path'), 'a missing folder that a service may write to becomes a new volume'],
  [inService('blkio_config'), 'projects share a disk by their weights on nodes that have `--io-cost on`'],
  [inService('dns'), "outside names go to the nodes' resolvers"],
  [
    inService(`
      cpu_count cpu_percent cpu_period cpu_quota cpuset mem_swappiness memswap_limit oom_score_adj
      oom_kill_disable storage_opt`),
    'only CPU, memory and processes can be limited; set deploy.resources',
  ],
  [
    under('services.*.deploy', 'rollback_config update_config.* restart_policy.*'),
    'restarts and updates follow the rules of Deployments',
  ],
  [
    [
      ...inService('domainname volumes.tmpfs.mode networks.*.priority networks.*.gw_priority'),
      ...inService('depends_on.*.* healthcheck.* secrets.* configs.*'),
      ...under('networks.*', 'driver driver_opts ipam enable_ipv4 enable_ipv6'),
    ],
    'the cluster has no such setting',
  ],
);

const byHand = 'remove it, or add it to the manifests of `shoal deploy --print` and apply those yourself';

const refused = explained(
  [inService('device_cgroup_rules'), `name the device under \`devices\` instead, or ${byHand}`],
  [inService('volumes_from'), 'list the named volumes under `volumes` in both services instead'],
  [inService('external_links'), 'remove it, and reach a service of another project as SERVICE.PROJECT'],
  [
    inService('deploy.resources.reservations.generic_resources'),
    'nodes offer no such resources; for a GPU, write `gpus: all` instead',
  ],
  [inService('use_api_socket'), "pods can't control Docker; remove it"],
  [
    inService('mac_address networks.*.mac_address networks.*.ipv4_address networks.*.ipv6_address'),
    'the cluster assigns addresses; remove it, and reach the service by its name',
  ],
  [under('volumes.*', 'driver'), 'create a PersistentVolumeClaim for it, and mark the volume `external: true`'],
);

const known = [...handled, ...withoutEffect, ...ignored.keys(), ...refused.keys()];

export function checkKeys(project: object, findings: Findings): void {
  function visit(value: unknown, pattern: string, key: string): void {
    if (handled.has(pattern) || withoutEffect.has(pattern) || defaults[pattern] === value) return;
    if (isUnset(value) && defaults[pattern] !== true) return;
    const reason = ignored.get(pattern);
    if (reason !== undefined) return findings.warn(key, `ignored: ${reason}`);
    if (pattern !== '' && !known.some((path) => path.startsWith(`${pattern}.`)))
      return findings.refuse(key, refused.get(pattern) ?? `not supported; ${byHand}`);
    if (Array.isArray(value)) return value.forEach((item) => visit(item, pattern, key));
    for (const [name, inner] of Object.entries(fieldsOf(value))) {
      const isKnownBelow = (step: string): boolean =>
        known.some((path) => `${path}.`.startsWith(`${joined(pattern, step)}.`));
      const step = !isKnownBelow(name) && isKnownBelow('*') ? '*' : name;
      if (name === 'x-shoal' && pattern === '') checkProjectExtension(inner, findings);
      else if (name === 'x-shoal' && !['services.*', 'volumes.*', 'services.*.volumes'].includes(pattern))
        findings.refuse(joined(key, name), 'move it into a service, a mount or a volume');
      else if (step === '*' || !name.startsWith('x-')) visit(inner, joined(pattern, step), joined(key, name));
    }
  }
  visit(project, '', '');
}

/** The keys of the project's own `x-shoal`, and their values. */
const projectKeys: ReadonlyMap<string, readonly string[]> = new Map([
  ['restore_point', ['required', 'optional']],
  ['data_rollback', ['automatic', 'manual']],
]);

/** Only `shoal sim` reads and checks it. */
const simulatorsKey = 'workload';

function checkProjectExtension(value: unknown, findings: Findings): void {
  const entries = Object.entries(fieldsOf(value));
  if (entries.some(([key]) => key === 'closed'))
    return findings.refuse('x-shoal.closed', 'every project is closed to the others now; remove it');
  const known = [...projectKeys.keys(), simulatorsKey];
  if (entries.length === 0 || entries.some(([key]) => !known.includes(key))) {
    const keys = known.join(', ').replace(/, (?=\w+$)/, ' and ');
    return findings.refuse('x-shoal', `move it into a service, a mount or a volume; only ${keys} belong here`);
  }
  for (const [key, given] of entries.filter(([name]) => name !== simulatorsKey)) {
    const values = projectKeys.get(key) ?? [];
    if (typeof given === 'object' || !values.includes(String(given)))
      findings.refuse(`x-shoal.${key}`, `expected ${values.join(' or ')}`);
  }
}

const joined = (path: string, step: string): string => (path === '' ? step : `${path}.${step}`);

const isUnset = (value: unknown): boolean =>
  value === undefined ||
  value === null ||
  value === false ||
  (typeof value === 'object' && Object.keys(value).length === 0);

/** The fields of an `x-shoal` key, which Compose doesn't check. */
export function extensionOf(
  value: unknown,
  keys: readonly string[],
  findings: Findings,
): Readonly<Record<string, unknown>> {
  const expected = `expected a mapping with ${keys.join(' or ')}`;
  if (value !== undefined && (typeof value !== 'object' || Array.isArray(value))) {
    findings.refuse('x-shoal', expected);
    return {};
  }
  for (const key of Object.keys(fieldsOf(value)))
    if (!keys.includes(key)) findings.refuse(`x-shoal.${key}`, `unknown key; ${expected}`);
  return fieldsOf(value);
}
