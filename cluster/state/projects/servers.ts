// Lists the workloads of a namespace that can be a project's services which keep running.

import { workloads } from '../../objects/kinds/workloads.ts';
import type { DaemonSet } from '../../objects/kinds/workloads.ts';
import { resources } from '../../objects/objects.ts';
import type { Deployment } from '../../objects/types.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';

export const serverWorkloadsIn = (state: State, namespace: string | undefined): (Deployment | DaemonSet)[] => [
  ...list<Deployment>(state, resources.deployments, namespace),
  ...list<DaemonSet>(state, workloads.daemonSets, namespace),
];
