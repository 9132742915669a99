// What outlasts the pods of a compose project: the nodes that keep their logs, and why each service last ended.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { recordResource } from '../../record-kinds.ts';
import type { KubeObject } from '../../types.ts';

/** Named after its namespace. */
export interface ProjectRuns extends KubeObject {
  /** A later namespace of the same name starts afresh. */
  readonly namespaceUid: string;
  /** `leftAt` is set once the node has none of the project's pods. */
  readonly nodes: readonly { readonly name: string; readonly leftAt?: string }[];
  readonly ends: readonly ServiceEnd[];
}

export interface ServiceEnd {
  readonly service: string;
  /** RFC 3339. */
  readonly at: string;
  /** Such as `out of memory (limit 64Mi)`. */
  readonly cause: string;
}

export const projectRuns = recordResource('projectruns');
export const projectRunsKey = (namespace: string): ObjectKey => objectKey(projectRuns, '', namespace);

/** Whether `shoal deploy` or `shoal compose` made the object. */
export const isOfProject = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.['app.kubernetes.io/managed-by'] === 'shoal-deploy';

/**
 * The compose service that an object belongs to. Undefined unless `shoal deploy` made the object for a service. The
 * pods of `shoal compose run` have none.
 */
export const composeServiceOf = (object: KubeObject): string | undefined =>
  isOfProject(object) ? object.metadata.labels?.['app.kubernetes.io/name'] : undefined;
