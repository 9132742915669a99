// The oracle of environments: a container is made with what its pod asks for, worked out here anew. Its own
// variables win over those of `envFrom`, a later source over an earlier one; a value may speak of variables
// before it; besides there are only the namespace's Services.
// Source: Kubernetes, "Define Environment Variables for a Container", EnvFromSource in the API reference.
// What always holds: a value that is not worked out here (of the downward API) is not judged.

import { resources } from '../../../../cluster/objects/objects.ts';
import { decodeBase64Text } from '../../../../cluster/api/resources/shared/base64.ts';
import type { ConfigMap, Container, EnvVar, Pod, Secret } from '../../../../cluster/objects/types.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import type { ContainerFact, ContainerSpec, RuntimeCall } from '../../../../cluster/ports.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { ContainersOracle } from './containers.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';

export interface EnvironmentOracle {
  exited(container: ContainerFact): void;
  /** The kubelet on `machine` calls its runtime; `state`: as this very kubelet knows it. */
  called(machine: string, call: RuntimeCall, state: State): void;
}

/** Null: not judged. */
type Variables = Map<string, string | null>;

const ofService = /^[A-Z0-9_]+_(SERVICE_HOST|SERVICE_PORT|PORT)(_|$)/;

/** Reads an object of the pod's namespace at one revision. */
type Read = (resource: ResourceName, name: string) => unknown;

interface Kubelet {
  /** Its revision at its latest runtime call. */
  revision: number;
  /** By pod uid, or uid and container name: the oldest revision that the next container's environment may come from. */
  readonly floors: Map<string, number>;
}

export function createEnvironmentOracle(
  report: Report, history: Pick<History, 'objectAt'>, containers: Pick<ContainersOracle, 'homeOf'>,
): EnvironmentOracle {
  const kubelets = new Map<string, Kubelet>();

  function kubeletOn(machine: string, { revision }: State): Kubelet {
    const kubelet = kubelets.get(machine) ?? { revision, floors: new Map<string, number>() };
    kubelets.set(machine, kubelet);
    // A peer may restart with an older state.
    if (revision < kubelet.revision) for (const key of kubelet.floors.keys()) kubelet.floors.set(key, revision);
    kubelet.revision = revision;
    return kubelet;
  }

  function check(machine: string, created: ContainerSpec, state: State, floor: number): void {
    const { pod: { namespace, name, uid }, name: container, env } = created;
    const pod = get<Pod>(state, objectKey(resources.pods, namespace, name));
    const spec = [...pod?.spec.initContainers ?? [], ...pod?.spec.containers ?? []]
      .find((each) => each.name === container);
    if (spec === undefined || pod?.metadata.uid !== uid) return;
    const problem = mismatch(env, wantedBy(spec, (kind, source) => get(state, objectKey(kind, namespace, source))));
    if (problem === null) return;
    for (let revision = floor; revision < state.revision; revision += 1) {
      const read: Read = (kind, source) => history.objectAt(objectKey(kind, namespace, source), revision);
      if (mismatch(env, wantedBy(spec, read)) === null) return;
    }
    report('environment-as-told', `${machine} created container ${container} of ${namespace}/${name} ${problem}`);
  }

  return {
    exited({ pod, name }) {
      const kubelet = kubelets.get(containers.homeOf(pod.uid) ?? '');
      kubelet?.floors.set(`${pod.uid}/${name}`, kubelet.revision);
    },
    called(machine, call, state) {
      const { floors } = kubeletOn(machine, state);
      if (call.call === 'create-sandbox' && !floors.has(call.sandbox.pod.uid)) {
        floors.set(call.sandbox.pod.uid, state.revision);
      }
      if (call.call !== 'create-container') return;
      const { pod: { uid }, name, mounts } = call.container;
      // Mounts are prepared after the environment is read, so it may come from any one revision since the launch began.
      const floor = mounts === undefined ? undefined : floors.get(`${uid}/${name}`) ?? floors.get(uid);
      check(machine, call.container, state, floor ?? state.revision);
      floors.set(`${uid}/${name}`, state.revision);
    },
  };
}

function mismatch(env: ContainerSpec['env'], wanted: Variables): string | null {
  const given = new Map(env.map((one) => [one.name, one.value]));
  for (const [key, value] of wanted) {
    if (value === null || given.get(key) === value) continue;
    return `with ${key}=${given.get(key) ?? '(unset)'}; expected ${value}`;
  }
  const foreign = [...given.keys()].find((key) => !wanted.has(key) && !ofService.test(key));
  return foreign === undefined ? null : `with the variable ${foreign}, which its spec does not set`;
}

function wantedBy({ envFrom = [], env = [] }: Container, read: Read): Variables {
  const all: Variables = new Map();
  for (const { prefix = '', configMapRef, secretRef } of envFrom) {
    const found = configMapRef === undefined ? secretIn(read, secretRef?.name)
      : dataIn(read, configMapRef.name);
    for (const [key, value] of Object.entries(found)) all.set(prefix + key, value);
  }
  for (const one of env) {
    const value = valueOf(one, all, read);
    if (value !== undefined) all.set(one.name, value);
  }
  return all;
}

/** Undefined: the variable is left out. */
function valueOf(
  { value = '', valueFrom }: EnvVar, before: Variables, read: Read,
): string | null | undefined {
  if (valueFrom === undefined) return expanded(value, before);
  const { configMapKeyRef: map, secretKeyRef: secret } = valueFrom;
  if (map !== undefined) return dataIn(read, map.name)[map.key];
  if (secret !== undefined) return secretIn(read, secret.name)[secret.key];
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

const dataIn = (read: Read, name: string): Readonly<Record<string, string>> =>
  (read(resources.configMaps, name) as ConfigMap | null)?.data ?? {};

function secretIn(read: Read, name = ''): Readonly<Record<string, string>> {
  const { data = {} } = (read(resources.secrets, name) as Secret | null) ?? {};
  return Object.fromEntries(Object.entries(data).map(([key, text]) => [key, decodeBase64Text(text) ?? '']));
}
