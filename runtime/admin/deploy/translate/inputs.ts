// The record of the variables that went into a service. It is a Secret that no pod uses, and that lasts as long as a
// release names it. With it, a later command tells a forgotten variable from an edit to the file.

import { canonicalText } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { having, listOf, optional, text, textMap } from '../../../../cluster/objects/values/shape.ts';
import { serviceLabel } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { containersPath } from './deployed.ts';
import { secretOf } from './files.ts';
import type { Unit } from './workload.ts';
import { hiddenValuesOf } from './hidden-values.ts';
import { namesIn, valueIn } from './interpolation.ts';
import type { Values } from './interpolation.ts';
import type { ServiceUsage } from './usage.ts';

export interface Inputs extends Pick<ServiceUsage, 'environment' | 'files' | 'password'> {
  /** The variables that the service uses and that were set. */
  readonly values: Values;
  /** The container's variables that came from an `env_file`. */
  readonly fromFiles: readonly string[];
  /** If it has an `env_file`: the project's variables that were unset, which that file may use. */
  readonly blank?: readonly string[] | undefined;
  /** Those of its variables that were stored. */
  readonly stored?: readonly string[];
  /** Those that also went into an image, a domain or a port of the project. */
  readonly pinned?: readonly string[];
  /** The words of its command, health check and scheduled commands that have variables. */
  readonly words?: readonly string[];
}

type Secret = KubeObject | Manifest;

export const inputsKey = 'inputs.json';

/** The Secrets that record a service's variables. None for a service that uses no variables. */
export function inputsSecretsOf(context: ServiceContext): Manifest[] {
  const { usage } = context.surroundings;
  const own = usage?.services.get(context.name);
  if (usage === undefined || own === undefined || (own.texts.length === 0 && own.listed === undefined)) return [];
  const { environment, files, password, listed } = own;
  const names = own.texts.flatMap(namesIn);
  const fromFiles = Object.keys(context.service.environment ?? {}).filter((name) => listed?.includes(name) === false);
  const identities = [...usage.services.values()].flatMap(({ identity }) => identity.flatMap(namesIn));
  const isOwn = (name: string): boolean => names.includes(name) || fromFiles.includes(name);
  const inputs: Inputs = {
    environment: { ...environment, ...hiddenValuesOf(context).templates },
    files,
    password,
    values: Object.fromEntries(Object.entries(usage.values).filter(([name]) => names.includes(name))),
    fromFiles,
    ...(listed !== undefined && { blank: usage.blank.toSorted() }),
    stored: usage.stored.filter(isOwn).sort(),
    pinned: [...new Set(identities.filter(isOwn))].sort(),
    words: [...own.command, ...own.healthcheck, ...(own.scheduled ?? [])],
  };
  return [secretOf(context, 'inputs', { stringData: { [inputsKey]: canonicalText(inputs) } })];
}

/** Names the unit's records in the unit itself, because a release is stored without its Secrets. */
export function withInputsNamed(unit: Unit): Unit {
  const records = unit.secrets.filter((secret) => Object.hasOwn(fieldsOf(secret['stringData']), inputsKey));
  const entries = records.map(({ metadata }) => [metadata.labels?.[serviceLabel], metadata.name]);
  return { ...unit, inputs: Object.fromEntries(entries) };
}

const noInputs: Inputs = { environment: {}, files: {}, values: {}, fromFiles: [] };

/**
 * The recorded inputs of a service. Undefined if they aren't known, as for a release of 0.9.0 or earlier. `service` is
 * the value of the label.
 */
export function inputsOf(units: readonly Unit[], service: string, objects: readonly Secret[]): Inputs | undefined {
  const own = units.filter(({ workload }) => containerNamed(workload, service) !== undefined);
  if (own[0]?.inputs === undefined) return undefined;
  const name = own.map(({ inputs = {} }) => valueIn(inputs, service)).find(Boolean);
  if (name === undefined) return noInputs;
  try {
    const inputs: unknown = JSON.parse(contentOf(secretNamed(objects, name))[inputsKey] ?? '');
    return isInputs(inputs) ? (inputs as Inputs) : undefined;
  } catch {
    return undefined;
  }
}

const isInputs = having({
  environment: textMap,
  files: textMap,
  password: optional(text),
  values: textMap,
  fromFiles: listOf(text),
  blank: optional(listOf(text)),
  stored: optional(listOf(text)),
  pinned: optional(listOf(text)),
  words: optional(listOf(text)),
});

export const containerNamed = (workload: unknown, service: string): unknown =>
  listAt(workload, containersPath).find((container) => textAt(container, 'name') === service);

export const secretNamed = (objects: readonly Secret[], name: string): Secret | undefined =>
  objects.find(({ kind, metadata }) => kind === 'Secret' && metadata.name === name);

/** The texts of a Secret, whether it is planned or read from the cluster. */
export function contentOf(secret: Secret | undefined): Values {
  const decoded = Object.entries(fieldsOf(at(secret, 'data'))).map(([key, base64]) => [
    key,
    Buffer.from(String(base64), 'base64').toString(),
  ]);
  return { ...Object.fromEntries(decoded), ...fieldsOf(at(secret, 'stringData')) };
}

/** A container's variables. Undefined if their Secret is gone. */
export function environmentOf(container: unknown, objects: readonly Secret[]): Values | undefined {
  const secrets = listAt(container, 'envFrom').map((each) => secretNamed(objects, textAt(each, 'secretRef.name')));
  if (container === undefined || secrets.includes(undefined)) return undefined;
  const direct = listAt(container, 'env').map((each) => [textAt(each, 'name'), textAt(each, 'value')]);
  return Object.fromEntries([...secrets.flatMap((secret) => Object.entries(contentOf(secret))), ...direct]);
}
