// How the state records workers: peers that run pods, but hold no cluster key and take no part in the log.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey, PeerId } from '../../../ids.ts';
import type { KubeObject } from '../../types.ts';
import { recordResource } from '../../record-kinds.ts';

/** No path of the API leads to this resource. A record has its Node's name, and deleting it revokes the worker. */
export const workerRecords = recordResource('workers');
export const workerKey = (name: string): ObjectKey => objectKey(workerRecords, '', name);

export interface WorkerRecord extends KubeObject {
  readonly peer: PeerId;
  /** Set by `shoal role NAME member`: a token with which this peer, and no other, may join as a member. */
  readonly promotion?: { readonly id: string; readonly secret: string };
}

/** On a worker's Node, with the value `true`. Access is decided by the record, never by the label. */
export const workerLabel = 'shoal.dev/worker';

export const isWorkerNode = ({ metadata }: KubeObject): boolean => metadata.labels?.[workerLabel] === 'true';

/** Members may have this label, with an empty value. A worker can't give it to itself. */
export const controlPlaneLabel = 'node-role.kubernetes.io/control-plane';
