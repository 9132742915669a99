// Notices when an `external` secret or config has changed. A pod sees such a file as it was when the pod started, so
// the workload notes which content it was deployed with.

import { at, fieldsOf, listAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { hashOf } from '../translate/context.ts';
import { notesAnnotation, notesOf, volumesPath } from '../translate/deployed.ts';
import { secretNamed } from '../translate/inputs.ts';
import type { Unit } from '../translate/workload.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export function withExternalsNoted(
  client: Client,
  units: readonly Unit[],
  installed: readonly KubeObject[],
): Promise<Unit[]> {
  async function versionOf(volume: unknown, namespace: string | undefined): Promise<[key: string, hash: string]> {
    const key = textAt(listAt(at(volume, 'secret') ?? at(volume, 'configMap'), 'items')[0], 'key');
    const name = textAt(volume, 'configMap.name');
    const object =
      name === ''
        ? secretNamed(installed, textAt(volume, 'secret.secretName'))
        : await client.get({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace } });
    const content = ['data', 'binaryData'].map((field) => fieldsOf(at(object, field))[key]);
    // Whoever may read the workload but not the Secret lacks its UID, and so can't test guesses against the hash.
    return [key, hashOf([textAt(object, 'metadata.uid'), content])];
  }
  async function noted(unit: Unit): Promise<Unit> {
    const { workload } = unit;
    const notes = notesOf(workload);
    const volumes = listAt(workload, volumesPath).filter((each) =>
      /^(guest-\d+-)?external-\d+$/.test(textAt(each, 'name')),
    );
    if (!isServer(workload) || notes === undefined || volumes.length === 0) return unit;
    const versions = await Promise.all(volumes.map((volume) => versionOf(volume, workload.metadata.namespace)));
    const text = JSON.stringify({ ...notes, externals: Object.fromEntries(versions) });
    const annotations = { ...workload.metadata.annotations, [notesAnnotation]: text };
    return { ...unit, workload: withAt(workload, 'metadata.annotations', annotations) };
  }
  return Promise.all(units.map(noted));
}

/** The names of those whose content differs from what the running workload has noted. */
export function changedExternals(workload: unknown, live: unknown): string[] {
  const before = new Map(Object.entries(notesOf(live)?.externals ?? {}));
  const now = Object.entries(notesOf(workload)?.externals ?? {});
  return now.filter(([name, hash]) => (before.get(name) ?? hash) !== hash).map(([name]) => name);
}
