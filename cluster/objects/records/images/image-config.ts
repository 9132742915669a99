// The part of an image's configuration that decides how Docker Compose runs it.

import { at, fieldsOf, listAt, numberAt, textAt } from '../../fields.ts';

export interface ImageConfig {
  /** The paths of its `VOLUME` instructions, sorted. */
  readonly volumes: readonly string[];
  /** Such as `80/tcp`. */
  readonly ports: readonly string[];
  readonly user: string;
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  /** Its `NVIDIA_VISIBLE_DEVICES`, which decides what `runtime: nvidia` gives it. Release 0.11.0 noted none. */
  readonly visibleGpus?: string;
  /** In the form of Compose's `healthcheck`. */
  readonly healthcheck?: {
    readonly test: readonly string[];
    readonly interval: string;
    readonly timeout: string;
    readonly start_period: string;
    readonly retries: number;
  };
}

/** A scenario tells `shoal deploy --print --nodes` about images that don't come from Docker: JSON of `[name, config]` pairs. */
export const imageConfigsVariable = 'SHOAL_IMAGE_CONFIGS';

/** What a node says about an image. `ref` is `NAME@DIGEST`, or null if the image came from no registry. */
export interface InspectedImage {
  readonly config: ImageConfig;
  readonly ref: string | null;
}

/** Reads the `config` of an OCI image, which Docker's `inspect` calls `Config`. */
export function imageConfigOf(config: unknown): ImageConfig {
  const keys = (field: string): string[] => Object.keys(fieldsOf(at(config, field))).sort();
  const duration = (field: string): string => `${(numberAt(config, `Healthcheck.${field}`) || 0) / 1e6}ms`;
  const test = listAt(config, 'Healthcheck.Test').map(String);
  const healthcheck = {
    test,
    interval: duration('Interval'),
    timeout: duration('Timeout'),
    start_period: duration('StartPeriod'),
    retries: numberAt(config, 'Healthcheck.Retries') || 0,
  };
  const visibleGpus = listAt(config, 'Env')
    .map((entry) => /^NVIDIA_VISIBLE_DEVICES=(.*)$/.exec(String(entry))?.[1])
    .findLast((value) => value !== undefined);
  return {
    volumes: keys('Volumes'),
    ports: keys('ExposedPorts'),
    user: textAt(config, 'User'),
    entrypoint: listAt(config, 'Entrypoint').map(String),
    command: listAt(config, 'Cmd').map(String),
    ...(visibleGpus !== undefined && { visibleGpus }),
    ...(test.length > 0 && { healthcheck }),
  };
}
