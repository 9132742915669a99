// The oracle of environments: a container is made with what its pod asks for, worked out here anew. Its own
// variables win over those of `envFrom`, a later source over an earlier one; a value may speak of variables
// before it; besides there are only the namespace's Services.
// Source: Kubernetes, "Define Environment Variables for a Container", EnvFromSource in the API reference.
// What always holds: a value that is not worked out here (of the downward API) is not judged.

import { resources } from '../../cluster/objects/objects.ts';
import { decodeBase64Text } from '../../cluster/api/resources/base64.ts';
import type { ConfigMap, Container, EnvVar, Pod, Secret } from '../../cluster/objects/types.ts';
import { objectKey } from '../../cluster/ids.ts';
import type { RuntimeCall } from '../../cluster/ports.ts';
import { get } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Report } from './oracle.ts';

export interface EnvironmentOracle {
  /** The kubelet on `machine` calls its runtime; `state`: as this very kubelet knows it. */
  called(machine: string, call: RuntimeCall, state: State): void;
}

/** Null: not judged. */
type Variables = Map<string, string | null>;

const ofService = /^[A-Z0-9_]+_(SERVICE_HOST|SERVICE_PORT|PORT)(_|$)/;

export function createEnvironmentOracle(report: Report): EnvironmentOracle {
  return {
    called(machine, call, state) {
      if (call.call !== 'create-container') return;
      const { pod: { namespace, name, uid }, name: container, env, mounts } = call.container;
      const pod = get<Pod>(state, objectKey(resources.pods, namespace, name));
      const spec = [...pod?.spec.initContainers ?? [], ...pod?.spec.containers ?? []]
        .find((each) => each.name === container);
      if (spec === undefined || pod?.metadata.uid !== uid) return;
      const wanted = wantedBy(spec, namespace, state);
      // Mounts are prepared after the environment is read, and its sources may have changed since.
      if (mounts !== undefined && (spec.envFrom !== undefined || spec.env?.some(({ valueFrom }) => valueFrom))) return;
      const given = new Map(env.map((one) => [one.name, one.value]));
      const say = (what: string): void =>
        report('environment-as-told', `${machine} makes ${container} of ${namespace}/${name} ${what}`);
      for (const [key, value] of wanted) {
        if (value === null || given.get(key) === value) continue;
        return say(`with ${key}=${given.get(key) ?? '(nothing)'}, and it is to be ${value}`);
      }
      const foreign = [...given.keys()].find((key) => !wanted.has(key) && !ofService.test(key));
      if (foreign !== undefined) say(`with ${foreign}, which nobody has asked for`);
    },
  };
}

function wantedBy({ envFrom = [], env = [] }: Container, namespace: string, state: State): Variables {
  const all: Variables = new Map();
  for (const { prefix = '', configMapRef, secretRef } of envFrom) {
    const found = configMapRef === undefined ? secretIn(state, namespace, secretRef?.name)
      : dataIn(state, namespace, configMapRef.name);
    for (const [key, value] of Object.entries(found)) all.set(prefix + key, value);
  }
  for (const one of env) {
    const value = valueOf(one, all, namespace, state);
    if (value !== undefined) all.set(one.name, value);
  }
  return all;
}

/** Undefined: the variable is left out. */
function valueOf(
  { value = '', valueFrom }: EnvVar, before: Variables, namespace: string, state: State,
): string | null | undefined {
  if (valueFrom === undefined) return expanded(value, before);
  const { configMapKeyRef: map, secretKeyRef: secret } = valueFrom;
  if (map !== undefined) return dataIn(state, namespace, map.name)[map.key];
  if (secret !== undefined) return secretIn(state, namespace, secret.name)[secret.key];
  return null;
}

/** With `$(NAME)` filled in; null where a name or an escape is met that only the kubelet can judge. */
function expanded(text: string, before: Variables): string | null {
  if (text.includes('$$')) return null;
  const [first = '', ...parts] = text.split('$(');
  let whole = first;
  for (const part of parts) {
    const end = part.indexOf(')'), known = before.get(part.slice(0, end));
    if (end < 0 || known === undefined || known === null) return null;
    whole += known + part.slice(end + 1);
  }
  return whole;
}

const dataIn = (state: State, namespace: string, name: string): Readonly<Record<string, string>> =>
  get<ConfigMap>(state, objectKey(resources.configMaps, namespace, name))?.data ?? {};

function secretIn(state: State, namespace: string, name = ''): Readonly<Record<string, string>> {
  const { data = {} } = get<Secret>(state, objectKey(resources.secrets, namespace, name)) ?? {};
  return Object.fromEntries(Object.entries(data).map(([key, text]) => [key, decodeBase64Text(text) ?? '']));
}
