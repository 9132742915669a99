// RuntimeClass: which runtime handler runs a pod, on which nodes, and at what extra cost.

import { objectKey, resourceName } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import type { KubeObject, PodSpec, ResourceList } from '../types.ts';

export interface RuntimeClass extends KubeObject {
  readonly handler: string;
  readonly overhead?: { readonly podFixed?: ResourceList };
  readonly scheduling?: Pick<PodSpec, 'nodeSelector' | 'tolerations'>;
}

export const runtimeClassKey = (name: string): ObjectKey =>
  objectKey(resourceName('node.k8s.io/runtimeclasses'), '', name);
