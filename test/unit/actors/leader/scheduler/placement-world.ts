// A leader with a few labelled nodes, and shorthands for pods with placement constraints.

import { resources } from '../../../../../cluster/objects/objects.ts';
import { list } from '../../../../../cluster/state/query.ts';
import { addNode, create, createWorld } from '../leader-world.ts';

export const zone = 'topology.kubernetes.io/zone',
  host = 'kubernetes.io/hostname';
export const hard = 'requiredDuringSchedulingIgnoredDuringExecution';
export const soft = 'preferredDuringSchedulingIgnoredDuringExecution';

export const term = (app, topologyKey = zone, more = {}) => ({
  topologyKey,
  labelSelector: { matchLabels: { app } },
  ...more,
});
export const near = (...terms) => ({ affinity: { podAffinity: { [hard]: terms } } });
export const apart = (...terms) => ({ affinity: { podAntiAffinity: { [hard]: terms } } });
export const spread = (app, more = {}) => ({
  topologySpreadConstraints: [term(app, zone, { maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule', ...more })],
});
export const asking = (cpu) => ({ containers: [{ name: 'c', image: 'x:1', resources: { requests: { cpu } } }] });

/** Node `peer-N` is in the zone that the Nth letter names; `-` is a node without a zone. */
export function cluster(zones, schedulingPolicy) {
  const world = createWorld();
  world.services.schedulingPolicy = schedulingPolicy;
  world.lead();
  [...zones].forEach((name, at) => addNode(world, at + 1, name === '-' ? {} : { labels: `${zone}:${name}` }));
  world.run(500);
  const pod = (name) => list(world.state, resources.pods).find(({ metadata }) => metadata.name === name);
  const put = (object) => create(world, JSON.stringify({ apiVersion: 'v1', ...object }));
  /** The pod's node or the reason that it has none, after any back-off but before the periodic retry. */
  function where(name) {
    world.run(11_000);
    const { spec, status } = pod(name);
    return spec.nodeName ?? status.conditions[0].message;
  }
  /** Pod `web-1` gets the label `app: web`. */
  function add(name, spec = {}, metadata = {}) {
    const labels = { app: name.split('-')[0] };
    put({ kind: 'Pod', metadata: { name, labels, ...metadata }, spec: { ...asking('100m'), ...spec } });
    return name;
  }
  return { world, pod, put, add, where, place: (...args) => where(add(...args)) };
}
