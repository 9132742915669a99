// Where a compose file uses variables, and which values they have for this command.

import type { Values } from './interpolation.ts';

export interface Usage {
  /** By the name in the file. */
  readonly services: ReadonlyMap<string, ServiceUsage>;
  /** The variables that the services use and that are set. */
  readonly values: Values;
  /** Those that Compose has warned of, because they are unset and have no default. */
  readonly blank: readonly string[];
  /** The names of the stored variables. */
  readonly stored: readonly string[];
}

/** A service's texts that have variables, as the file spells them. */
export interface ServiceUsage {
  /** By the container's variable. */
  readonly environment: Values;
  /** Secrets and configs, by their path in the container. */
  readonly files: Values;
  readonly password?: string | undefined;
  /** Of the entrypoint and the command. */
  readonly command: readonly string[];
  readonly healthcheck: readonly string[];
  /** Of `post_start`, `pre_stop` and its backup commands. */
  readonly hooks: readonly string[];
  /** Of its scheduled commands. */
  readonly scheduled?: readonly string[];
  /** All of them, except those that only a build sees. */
  readonly texts: readonly string[];
  /** Its image, domains and ports, which a rollback always takes from the release. */
  readonly identity: readonly string[];
  /** If it has an `env_file`: the variables under `environment`. The others come from the files. */
  readonly listed?: readonly string[] | undefined;
}
