// Reads Traefik's DaemonSet from the state.

import { objectKey } from '../../ids.ts';
import { workloads } from '../../objects/kinds/workloads.ts';
import type { DaemonSet } from '../../objects/kinds/workloads.ts';
import { ingressNames } from '../../objects/network/ingress.ts';
import type { Pod } from '../../objects/types.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

export const proxyKey = objectKey(workloads.daemonSets, ingressNames.namespace, ingressNames.proxy);

export const proxyTemplateOf = (state: State): Pick<Pod, 'spec'> | undefined =>
  get<DaemonSet>(state, proxyKey)?.spec.template;
