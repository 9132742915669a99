// Removes from a cluster's objects whatever may be secret. Everything else stays, so that no field that affects
// placement is lost for being unknown here.

import { at, fieldsOf } from '../../../cluster/objects/fields.ts';
import { replicatedProvisioner } from '../../../cluster/objects/kinds/replicated-class.ts';
import type { Container, KubeObject, Pod, PodSpec, PodTemplateSpec } from '../../../cluster/objects/types.ts';

/** Others may hold anything: `last-applied-configuration` has the whole manifest. */
const keptAnnotation = /^(shoal\.dev\/|storageclass\.(beta\.)?kubernetes\.io\/|volume\.(beta\.)?kubernetes\.io\/)/;
/** Free-form settings of volumes, classes and webhooks, which can hold passwords. */
const freeForm = new Set(['volumeAttributes', 'options', 'mountOptions', 'parameters', 'repository', 'caBundle']);

export function redact<T extends KubeObject>(object: T): T {
  const { managedFields, ...metadata } = object.metadata;
  const copy = { ...object, metadata: withoutAnnotations(metadata) };
  if (object.kind === 'Pod') return { ...copy, ...redactPod(object as KubeObject as Pod) };
  const template = at(object, 'spec.template') as PodTemplateSpec | undefined;
  if (template === undefined) return at(object, 'provisioner') === replicatedProvisioner ? copy : withoutFreeForm(copy);
  const spec = {
    ...fieldsOf(at(object, 'spec')),
    template: { metadata: withoutAnnotations(template.metadata ?? {}), spec: redactSpec(template.spec) },
  };
  return { ...copy, spec };
}

function withoutAnnotations<T extends { readonly annotations?: Readonly<Record<string, string>> }>(metadata: T): T {
  const kept = Object.entries(metadata.annotations ?? {}).filter(([key]) => keptAnnotation.test(key));
  return { ...metadata, annotations: Object.fromEntries(kept) };
}

function withoutFreeForm<T>(value: T): T {
  if (Array.isArray(value)) return value.map(withoutFreeForm) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, inner]) => {
      if (key === 'url') return [[key, 'https://external']];
      if (key === 'labels' || key === 'matchLabels' || key === 'selector') return [[key, inner]];
      return freeForm.has(key) ? [] : [[key, withoutFreeForm(inner)]];
    }),
  ) as T;
}

/** A container's last words, in its status, can quote its settings. */
function redactPod({ spec, status }: Pod): Pick<Pod, 'spec' | 'status'> {
  if (status === undefined) return { spec: redactSpec(spec) };
  const { initContainerStatuses, containerStatuses = [], conditions = [], message, ...rest } = status;
  return {
    spec: redactSpec(spec),
    status: {
      ...rest,
      conditions: conditions.map(({ message: _, ...condition }) => condition),
      containerStatuses: containerStatuses.map(({ state, lastState, ...container }) => container),
    },
  };
}

function redactSpec({ ephemeralContainers, ...spec }: PodSpec): PodSpec {
  const redactContainer = (container: Container): Container => {
    const { env, command, args, lifecycle, startupProbe, readinessProbe, livenessProbe, ...rest } = container;
    return rest;
  };
  // Such a claim is deleted with its pod, and the replacement gets a new one wherever it lands.
  const volumes = spec.volumes?.map((volume) =>
    at(volume, 'ephemeral') === undefined ? withoutFreeForm(volume) : { name: volume.name, emptyDir: {} },
  );
  return {
    ...spec,
    containers: spec.containers.map(redactContainer),
    ...(spec.initContainers && { initContainers: spec.initContainers.map(redactContainer) }),
    ...(volumes && { volumes }),
  };
}
