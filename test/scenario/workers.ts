// A simulated cluster of three members and some workers. The world's checks fail a scenario as soon as a foreign Secret
// or a signing key reaches a worker.

import { get, list } from '../../cluster/state/query.ts';
import { accepted, calmPlan, createScene, isReady } from './world.ts';

export const core = '/api/v1/namespaces/default';

export function clusterWithWorkers({ workers = 2, seed = 1, formed = true } = {}) {
  const notes = [],
    plan = calmPlan(seed, 3 + workers, { workers, formed, setup: { authority: 'fresh' } });
  const scene = createScene(plan, { onNote: (note) => notes.push(note) }),
    { world } = scene;
  scene.form();
  const state = () => world.checker.history.state;
  const peer = (number) => world.machine(number).life.peer;
  const live = () => world.machines.find(({ life, isWorker }) => life !== null && !isWorker).number;
  const create = (path, body) => accepted(scene.call(live(), 'POST', path, body), 201);
  return {
    ...scene,
    notes,
    state,
    peer,
    create,
    /** The number of the member that serves this worker. */
    memberOf: (worker) => Number(peer(worker).status().servedBy?.slice('peer-'.length) ?? 0),
    node: (number) => get(state(), `core/nodes//peer-${number}`),
    held: (worker, resource) => list(peer(worker).state(), resource).map(({ metadata }) => metadata.name),
    running: () =>
      world.checker.containers
        .live()
        .map(({ container }) => container.id)
        .sort(),
    wasNotReady: () =>
      list(state(), 'core/events')
        .filter(({ reason, involvedObject }) => reason === 'NodeNotReady' && involvedObject.kind === 'Node')
        .map(({ involvedObject }) => involvedObject.name),
    secret: (name) =>
      create(`${core}/secrets`, { metadata: { name }, stringData: { password: `the password of ${name}` } }),
    /** Starts a pod with the label `app: NAME` on that node, and waits until it is ready. */
    run(name, number, container = {}) {
      create(`${core}/pods`, {
        metadata: { name, labels: { app: name } },
        spec: {
          nodeName: `peer-${number}`,
          terminationGracePeriodSeconds: 1,
          containers: [{ name: 'app', image: 'shoal/app:1', ...container }],
        },
      });
      scene.until(
        `a ready ${name}`,
        () => scene.pods().some((pod) => pod.metadata.name === name && isReady(pod)),
        30_000,
      );
      return scene.pods().find((pod) => pod.metadata.name === name);
    },
  };
}
