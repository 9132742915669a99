// A state behind the leader's gate, and objects to fill it with.

import { createGate } from '../../../../../actors/member/replication/gate.ts';
import { applyEntry } from '../../../../../cluster/state/apply.ts';
import { stateLimitOp } from '../../../../../cluster/state/capacity.ts';
import { contentsOf, createState, moveOn } from '../../../../../cluster/state/state.ts';
import { encodeCommand } from '../../../../../cluster/wire.ts';

export const mebibyte = 2 ** 20;
export const text = (bytes, n = 0) => String(n).padEnd(bytes, 'x');

export function create(key, fields = {}, metadata = {}) {
  const [, , namespace, name] = key.split('/');
  const identity = { name, ...(namespace && { namespace }), uid: name, resourceVersion: '', creationTimestamp: '' };
  return {
    op: 'create',
    key,
    object: { apiVersion: 'v1', kind: 'Thing', metadata: { ...identity, ...metadata }, ...fields },
  };
}

export const secret = (name, bytes, namespace = 'a') =>
  create(`core/secrets/${namespace}/${name}`, { data: text(bytes) });

/** A leader's state, with its gate in front of a log that applies on `settle`. */
export function createLeader() {
  const state = createState();
  const log = [];
  const answers = new Map();
  let sequence = 0;
  const command = (ops, more = {}) => {
    const id = { origin: 'peer', incarnation: 1, sequence: (sequence += 1) };
    return { from: null, ids: [id], data: [encodeCommand({ id, ...more, ops })] };
  };
  const leader = {
    state,
    command,
    isSettled: true,
    settle() {
      for (const data of log.splice(0))
        applyEntry(state, { index: state.revision + 1, term: 1, kind: 'command', data });
    },
    /** Past the gate. */
    write(...ops) {
      log.push(...command(ops).data);
      leader.settle();
    },
    update: (key, change) => ({ op: 'update', key, object: { ...state.objects.get(key), ...change } }),
    limit: (bytes) => leader.write(stateLimitOp(state, bytes, { uid: 'limit', nowWallMs: 0 })),
    elect: () => (gate = createGate(leader, hooks)),
    propose(batch) {
      gate(batch);
      return answers.get(batch.ids[0].sequence);
    },
    offer(op, more) {
      const answer = leader.propose(command([op], more));
      leader.settle();
      return answer;
    },
  };
  const hooks = {
    append({ ids, data }) {
      for (const id of ids) answers.set(id.sequence, 'taken');
      return state.revision + log.push(...data);
    },
    isSettled: () => leader.isSettled,
    refuse(_from, ids, why) {
      leader.why = why;
      for (const id of ids) answers.set(id.sequence, why === undefined ? 'later' : 'refused');
    },
  };
  let gate = createGate(leader, hooks);
  leader.write(create('core/namespaces//a'), create('core/namespaces//b'));
  return leader;
}

export function createFullLeader(level = 4) {
  const leader = createLeader();
  moveOn(leader.state, { ...contentsOf(leader.state), level });
  leader.write(secret('big', mebibyte), create('core/pods/a/running', { spec: {} }));
  leader.write(create('apps/replicasets/a/web', { spec: { replicas: 3 } }));
  leader.write(create('apps/replicasets/a/typo', { spec: { replicas: 100_000 } }));
  leader.limit(mebibyte);
  return leader;
}
