// Begins a scenario's faults of nodes, and announces when each begins and ends.

import { describeDegradation } from '../../file/degradation.ts';
import type { Degradation } from '../../file/degradation.ts';
import { describeReach } from '../../file/faults.ts';
import type { AnyCluster, Cut, NodeAction } from '../any-cluster.ts';
import { drain } from './drain.ts';
import { adjust, together } from '../overlap.ts';
import type { Undo } from '../overlap.ts';
import { patchNode } from '../setup.ts';

export type Inject = (
  action: NodeAction | 'drain',
  nodes: readonly string[],
  willEnd?: boolean,
  by?: Degradation,
  cut?: Cut,
) => Undo;

export function createInjector(cluster: AnyCluster): Inject {
  const { hosts, loop, events, draining } = cluster;

  function startDrain(name: string): Undo {
    if (adjust(draining, name, 1) === 1) loop.spawn(drain(cluster, name, () => !draining.has(name)));
    return () => {
      if (adjust(draining, name, -1) === 0) loop.spawn(patchNode(cluster, name, { unschedulable: false }));
    };
  }

  return (action, nodes, willEnd = false, by, cut = {}) => {
    const how = by ? describeDegradation(by) : describeReach({ apartFrom: cut.others, direction: cut.direction });
    const detail = how === '' ? undefined : { by, how, target: nodes.join(', ') };
    events.emit('fault', nodes, 'begin', action, willEnd, detail);
    const undo = action === 'drain' ? together(nodes.map(startDrain)) : hosts.begin(action, nodes, by ?? {}, cut);
    return () => {
      undo();
      events.emit('fault', nodes, 'end', action, willEnd, detail);
    };
  };
}
