// What a scenario's manifests need from a closed network: their images, and no attempt to pull them.

import { at, fieldsOf, listAt, numberAt, textAt, withAt } from '../../cluster/objects/fields.ts';
import { replicatedClassName, replicatedProvisioner } from '../../cluster/objects/kinds/replicated-class.ts';
import { votersToReplicate } from '../../cluster/state/volumes/default-replication.ts';
import { builtinImages } from '../../runtime/engines/images/archive.ts';
import type { Kind } from '../../sdk/client.ts';
import type { Scenario } from '../scenario/file/load.ts';
import type { Manifest } from '../scenario/file/manifests.ts';
import { allManifests, usedImages } from '../scenario/runner/images/used-images.ts';
import { claimsOf } from '../scenario/file/surroundings/objects.ts';
import { containerPaths } from '../scenario/file/image-names.ts';
import { BadInput } from '../world/artefact.ts';

/** Without those that every peer brings along. */
export const imagesOf = (scenario: Scenario): string[] =>
  usedImages(scenario).filter((image) => !builtinImages.some(({ name }) => name === image));

const hasTag = (image: string): boolean => /:[^/]+$/.test(image);

/** To `docker save`, a name without a tag means all of its tags. */
export const withTag = (image: string): string => (hasTag(image) ? image : `${image}:latest`);

/** A replicated class in the manifests counts without a claim, because it may be the default, or an operator may use it. */
export function usesReplication(scenario: Scenario): boolean {
  return allManifests(scenario).some(({ object }) => {
    if (object.kind === 'StorageClass')
      return object.metadata.name === replicatedClassName || textAt(object, 'provisioner') === replicatedProvisioner;
    const hasReplicas = object.kind === 'StatefulSet' && (numberAt(object, 'spec.replicas') ?? 1) > 1;
    const fallback = scenario.nodes.length >= votersToReplicate && !hasReplicas ? replicatedClassName : 'local';
    return claimsOf(object).some((claim) => (at(claim, 'spec.storageClassName') ?? fallback) === replicatedClassName);
  });
}

/** The kinds that the scenario writes, waits for or counts. */
export function kindsOf({ manifests, changes, faults, expect }: Scenario): Kind[] {
  return [
    ...[...manifests, ...changes.flatMap((step) => step.manifests)].map(({ object }) => object),
    ...changes.flatMap((step) => (step.action === 'wait' ? step.wait : [])),
    ...faults.flatMap(({ when }) => (when !== undefined && 'kind' in when ? when : [])),
    ...expect.flatMap(({ objects }) => objects ?? []),
  ];
}

export const withoutPulls = (scenario: Scenario): Scenario => ({
  ...scenario,
  manifests: scenario.manifests.map(usingLocalImages),
  changes: scenario.changes.map((step) => ({ ...step, manifests: step.manifests.map(usingLocalImages) })),
});

function usingLocalImages(manifest: Manifest): Manifest {
  let { object } = manifest;
  for (const path of containerPaths(object)) {
    const containers = listAt(object, path).map((container, i) => {
      const image = textAt(container, 'image');
      if (image === '') return container;
      // An image that was copied from one engine to another has lost its digest.
      const [tagged = '', digest] = image.split('@');
      if (digest !== undefined && !hasTag(tagged)) {
        const place = manifest.locate([...path.split('.'), i, 'image']);
        throw new BadInput(`${place}: real hosts find an image by its tag; add one before the digest`);
      }
      return { ...fieldsOf(container), image: tagged, imagePullPolicy: 'IfNotPresent' };
    });
    object = withAt(object, path, containers);
  }
  // Webhooks' servers really run here, so their configurations are not left out.
  return { ...manifest, object, isAdapted: true };
}
