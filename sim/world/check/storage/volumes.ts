// Checks that a node removes no volume that is in use.

import { localVolumeOf, storage, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import type { VolumeCall } from '../../../../cluster/ports/volumes.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Report } from '../oracle.ts';

interface NodeView {
  readonly name: string;
  containers(): readonly ContainerFact[];
  /** The committed state, which may be ahead of the node's own. */
  state(): State;
}

export function checkVolumeCall(call: VolumeCall, node: NodeView, report: Report): void {
  if (call.call === 'tear-down') {
    const running = node.containers().find(({ pod, state }) => pod.uid === call.pod && state === 'running');
    if (running !== undefined) {
      report(
        'volumes-are-kept',
        `${node.name} removed the volumes of ${running.pod.name} while its container ${running.name} was running`,
      );
    }
  } else if (call.call === 'delete-local') {
    const state = node.state();
    for (const { metadata, spec } of list<PersistentVolumeClaim>(state, storage.claims)) {
      const volume = spec.volumeName ? get<PersistentVolume>(state, volumeKey(spec.volumeName)) : null;
      if (volume === null || localVolumeOf(volume)?.handle !== call.handle) continue;
      report(
        'volumes-are-kept',
        `${node.name} deleted the data of claim ${metadata.namespace}/${metadata.name}, which still exists`,
      );
    }
  }
}
