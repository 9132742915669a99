// A project as `docker compose config` prints it: merged, interpolated, validated, and in the long syntax.
// Only the keys that the translation reads are typed; keys.ts accounts for the others.

type Named<T> = Readonly<Record<string, T>>;
/** Compose prints some numbers as strings. */
type Numeric = number | string;

export interface Project {
  readonly name: string;
  readonly services: Named<ComposeService>;
  /** derived-services.ts turns these into services. */
  readonly jobs?: Named<ComposeService & { readonly name?: string; readonly triggers?: Triggers }>;
  readonly volumes?: Named<Volume>;
  readonly networks?: Named<{ readonly name?: string; readonly internal?: boolean; readonly external?: boolean }>;
  readonly secrets?: Named<FileSource>;
  readonly configs?: Named<FileSource>;
}

export interface Volume {
  /** Docker's name for it, which is its identity. */
  readonly name?: string;
  readonly external?: boolean;
  readonly 'x-shoal'?: unknown;
  readonly driver_opts?: Named<Numeric>;
  /** These are added by volumes.ts. */
  readonly claim?: string;
  readonly source?: string | undefined;
  readonly pathHash?: string | undefined;
  readonly hasInner?: boolean | undefined;
}

export interface FileSource {
  readonly name?: string;
  readonly external?: boolean;
  readonly file?: string;
  readonly content?: string;
  readonly environment?: string;
}

export interface ComposeService {
  readonly image?: string;
  readonly build?: object;
  readonly profiles?: readonly string[];
  readonly pull_policy?: string;
  readonly platform?: string;
  readonly entrypoint?: readonly string[] | null;
  readonly command?: readonly string[] | null;
  readonly environment?: Named<string | null>;
  readonly working_dir?: string;
  readonly user?: string;
  readonly group_add?: readonly Numeric[];
  readonly labels?: Named<string>;
  readonly annotations?: Named<string>;
  readonly restart?: string;
  readonly scale?: number;
  readonly depends_on?: Named<{ readonly condition: string; readonly required?: boolean; readonly restart?: boolean }>;
  readonly healthcheck?: Healthcheck;
  readonly stop_signal?: string;
  readonly stop_grace_period?: string;
  /** derived-services.ts turns these into services. */
  readonly pre_start?: readonly (ComposeService & { readonly per_replica?: boolean })[];
  /** Set if it stands for a `pre_start` hook of that service. */
  readonly 'x-shoal-hook'?: { readonly service: string; readonly isPerReplica?: boolean | undefined };
  /** Set if it stands for a job. */
  readonly 'x-shoal-job'?: Triggers;
  readonly post_start?: readonly { readonly command: readonly string[] }[];
  readonly pre_stop?: readonly { readonly command: readonly string[] }[];
  readonly ports?: readonly Port[];
  readonly expose?: readonly string[];
  readonly networks?: Named<{ readonly aliases?: readonly string[] } | null>;
  readonly network_mode?: string;
  readonly links?: readonly string[];
  readonly container_name?: string;
  readonly hostname?: string;
  readonly extra_hosts?: readonly string[];
  readonly dns_search?: readonly string[];
  readonly dns_opt?: readonly string[];
  readonly volumes?: readonly Mount[];
  /** Added by volumes.ts: for each replica, the mounts of the volumes that it has to itself. */
  readonly ownVolumes?: readonly (readonly Mount[])[];
  readonly devices?: readonly (
    | string
    | { readonly source: string; readonly target?: string; readonly permissions?: string }
  )[];
  readonly gpus?: readonly DeviceRequest[];
  readonly runtime?: string;
  readonly tmpfs?: readonly string[];
  readonly shm_size?: Numeric;
  readonly secrets?: readonly FileUse[];
  readonly configs?: readonly FileUse[];
  readonly cpus?: Numeric;
  readonly pids_limit?: Numeric;
  readonly cpu_shares?: Numeric;
  readonly logging?: { readonly driver?: string; readonly options?: Readonly<Record<string, unknown>> };
  readonly ulimits?: Readonly<Record<string, Numeric | { readonly soft?: Numeric; readonly hard?: Numeric }>>;
  readonly mem_limit?: Numeric;
  readonly mem_reservation?: Numeric;
  readonly privileged?: boolean;
  readonly read_only?: boolean;
  readonly cap_add?: readonly string[];
  readonly cap_drop?: readonly string[];
  readonly security_opt?: readonly string[];
  readonly sysctls?: Named<Numeric>;
  readonly init?: boolean;
  readonly pid?: string;
  readonly ipc?: string;
  readonly stdin_open?: boolean;
  readonly tty?: boolean;
  readonly deploy?: {
    readonly mode?: string;
    readonly endpoint_mode?: string;
    readonly labels?: Named<string>;
    readonly replicas?: number;
    readonly placement?: { readonly constraints?: readonly string[]; readonly max_replicas_per_node?: number };
    readonly resources?: {
      readonly limits?: Resources;
      readonly reservations?: Resources & { readonly devices?: readonly DeviceRequest[] };
    };
    readonly restart_policy?: { readonly condition?: string; readonly max_attempts?: number };
    readonly update_config?: {
      readonly order?: string;
      readonly parallelism?: number;
      readonly failure_action?: string;
      readonly monitor?: string;
    };
  };
  readonly 'x-shoal'?: unknown;
}

export interface Triggers {
  readonly manual?: boolean;
  readonly schedule?: readonly {
    readonly cron: string;
    readonly timezone?: string;
    readonly concurrency?: string;
    readonly missed_fires?: string;
  }[];
}

export interface Resources {
  readonly cpus?: Numeric;
  readonly memory?: Numeric;
}

export interface DeviceRequest {
  readonly driver?: string;
  /** -1 for all. */
  readonly count?: Numeric;
  readonly device_ids?: readonly string[];
  readonly capabilities?: readonly string[];
  readonly options?: Named<string>;
}

export interface Healthcheck {
  readonly test?: readonly string[];
  readonly disable?: boolean;
  readonly interval?: string;
  readonly timeout?: string;
  readonly retries?: number;
  readonly start_period?: string;
  readonly start_interval?: string;
}

export interface Port {
  readonly target: number;
  /** A port, or a range to pick one from. */
  readonly published?: string;
  readonly host_ip?: string;
  readonly protocol?: string;
}

export interface Mount {
  readonly type: string;
  readonly source?: string;
  readonly target: string;
  readonly read_only?: boolean;
  readonly volume?: { readonly nocopy?: boolean; readonly subpath?: string | undefined };
  readonly bind?: { readonly propagation?: string; readonly selinux?: string };
  readonly tmpfs?: { readonly size?: Numeric };
  readonly 'x-shoal'?: unknown;
  /** Added by volumes.ts to a mount that is copied. */
  readonly folder?: Folder;
}

export interface Folder {
  /** The folder whose volume holds this path: itself or one above it. Undefined if the path is copied. */
  readonly holder?: string | undefined;
  /** The folders below it that have volumes of their own, which must be mounted into it. */
  readonly inner: readonly string[];
  /** It is copied, but may be data. */
  readonly isInDoubt?: boolean;
  /** It is copied only because release 0.5.0 did so, and the service would restart on other files. */
  readonly isOldCopy?: boolean;
}

export const isUnnamed = ({ type, source }: Mount): boolean => type === 'volume' && !source;

export const isGlobal = ({ deploy }: ComposeService): boolean => deploy?.mode === 'global';

export const isJob = (service: ComposeService | undefined): boolean => service?.['x-shoal-job'] !== undefined;

/** The service that this one is a `pre_start` hook of. */
export const hookOwnerOf = (service: ComposeService | undefined): string | undefined =>
  service?.['x-shoal-hook']?.service;

/** The service whose network this one uses, with `network_mode: service:NAME`. */
export const networkOwnerOf = (service: ComposeService | undefined): string | undefined =>
  /^service:(.+)/.exec(service?.network_mode ?? '')?.[1];

export interface FileUse {
  readonly source: string;
  readonly target?: string;
  readonly uid?: string;
  readonly gid?: string;
  /** In octal if it is a string. */
  readonly mode?: Numeric;
}

const secondsPerUnit: Named<number> = { h: 3600, m: 60, s: 1, ms: 1e-3, µs: 1e-6, us: 1e-6, ns: 1e-9 };

/** Reads a duration as Go prints it, such as `1m30s`, and rounds it up. */
export function secondsOf(duration: string | undefined, fallback: number): number {
  if (duration === undefined) return fallback;
  const parts = [...duration.matchAll(/([\d.]+)([a-z\u00b5]+)/g)];
  return Math.ceil(parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (secondsPerUnit[unit] ?? 0), 0));
}

/** Compose doubles every `$` in what it prints, so that it can read that again. */
export const unescaped = (config: string): string => config.replaceAll('$$', '$');

/** A service's image, or the name that Compose gives to one that it builds. */
export const imageNameOf = ({ name, services }: Project, service: string): string =>
  services[service]?.image ?? `${name}-${service}`.toLowerCase();
