// The oracles of newcomers and of quotas: silent where all is well, and speaking for the smallest thing that
// is wrong.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ResourceQuota } from '../../cluster/objects/quota/ledger.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { index, objectKey, peerId, term } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import { emptyStoredLog, storeEntry } from '../../cluster/log/stored.ts';
import type { LogDescription } from '../../cluster/log/log.ts';
import type { Entry, LogMember } from '../../cluster/protocol/log.ts';
import { applyEntry } from '../../cluster/state/apply.ts';
import { createState } from '../../cluster/state/state.ts';
import type { Op } from '../../cluster/state/types.ts';
import { encodeMembers } from '../../cluster/wire.ts';
import { createNewcomersOracle } from '../../sim/world/check/log/newcomers.ts';
import type { OracleName } from '../../sim/world/check/oracle.ts';
import { createQuotasOracle } from '../../sim/world/check/api/quotas.ts';
import { create, entryOf, namespace, noop } from './stage.ts';

const [a, b, c] = ['a', 'b', 'c'].map((id) => peerId(id)) as [PeerId, PeerId, PeerId];
const member = (id: PeerId, voter = true): LogMember => ({ id, name: String(id), addresses: [], voter });
const config = (at: number, members: readonly LogMember[]): Entry =>
  ({ index: index(at), term: term(1), kind: 'config', data: encodeMembers(members) });

function watch() {
  const said: OracleName[] = [], disk = emptyStoredLog();
  const disks = new Map([[c, { id: c, name: 'c', synced: disk }]]);
  const oracle = createNewcomersOracle((name) => said.push(name), disks);
  oracle.committed([member(a), member(b), member(c)], 1);
  return { said, disk, oracle };
}

test('newcomers-learn: a voter that lost its log learns first, and has what was committed', () => {
  const { said, oracle } = watch();
  const after = (role: LogDescription['role'], lastIndex: number): void =>
    oracle.after(c, { role, lastIndex: index(lastIndex) } as LogDescription);
  after('follower', 0);
  oracle.wiped(c, 2);
  after('learner', 1);
  assert.equal(said, []);
  after('follower', 2);
  assert.equal(said.splice(0), ['newcomers-learn'], 'it was no learner');
  oracle.committed([member(a), member(b), member(c, false)], 1);
  oracle.committed([member(a), member(b), member(c)], 1);
  after('follower', 2);
  assert.equal(said, []);
  oracle.wiped(c, 3);
  oracle.committed([member(a), member(b)], 1);
  after('candidate', 2);
  assert.equal(said, ['newcomers-learn'], 'it lacks an entry');
});

test('votes-are-earned: not with an empty disk, nor far behind', () => {
  const { said, disk, oracle } = watch(), far = 2 * limits.promotionLagMax + 2;
  oracle.committed([member(a), member(b), member(c, false)], 1);
  storeEntry(disk, noop(1, 1));
  oracle.wrote(config(5, [member(a), member(b), member(c)]));
  assert.equal(said, []);
  oracle.wrote(config(far, [member(a), member(b), member(c)]));
  oracle.wrote(config(far, [member(a), member(b), member(c)]));
  oracle.wrote(config(6, [member(a), member(b), member(peerId('d'))]));
  assert.equal(said, ['votes-are-earned', 'votes-are-earned'], 'each entry once');
});

test('votes-are-earned: not after its disk is lost, but who had it all may be gone a moment later', () => {
  const { said, disk, oracle } = watch(), all = [member(a), member(b), member(c)];
  oracle.committed([member(a), member(b), member(c, false)], 1);
  storeEntry(disk, noop(1, 1));
  oracle.wiped(c, 1);
  Object.assign(disk, emptyStoredLog());
  oracle.wrote(config(2, all));
  assert.equal(said, []);
  oracle.opened(c);
  oracle.wrote(config(3, all));
  assert.equal(said, ['votes-are-earned']);
});

test('votes-are-earned: a leader that slept may give back a vote that was taken since', () => {
  const { said, oracle } = watch(), all = [member(a), member(b), member(c)];
  oracle.committed([member(a), member(b), member(c, false)], 7);
  oracle.wrote(config(6, all));
  assert.equal(said, [], 'it goes by what held before entry 7, and is not followed');
  oracle.wrote(config(8, all));
  assert.equal(said, ['votes-are-earned']);
});

test('votes-are-earned: not before it has learned who else is there', () => {
  const { said, disk, oracle } = watch(), d = peerId('d');
  storeEntry(disk, noop(1, 1));
  oracle.committed([member(a), member(b), member(c, false), member(d, false)], 2);
  oracle.wrote(config(3, [member(a), member(b), member(c), member(d, false)]));
  assert.equal(said.splice(0), ['votes-are-earned'], 'it never heard of d');
  storeEntry(disk, noop(2, 1));
  oracle.wrote(config(4, [member(a), member(b), member(c), member(d, false)]));
  assert.equal(said, []);
});

test('within-quota: one too many, and a count that is not what is there', () => {
  const said: OracleName[] = [], state = createState();
  const oracle = createQuotasOracle((name) => said.push(name));
  let at = 0;
  const apply = (...ops: Op[]): void => {
    const applied = applyEntry(state, entryOf(at += 1, ops));
    assert.ok(applied.outcome.ok, JSON.stringify(applied));
    oracle.applied(state, applied.changes);
  };
  const key = objectKey(resources.resourceQuotas, 'default', 'q');
  const secret = (name: string): Op =>
    create(objectKey(resources.secrets, 'default', name), { apiVersion: 'v1', kind: 'Secret' });
  const status = (hard: string, used: string): ResourceQuota['status'] =>
    ({ hard: { secrets: hard }, used: { secrets: used } });
  apply(namespace, secret('one'), create(key, { apiVersion: 'v1', kind: 'ResourceQuota' }));
  const set = (now: ResourceQuota['status']): void => {
    const quota = state.objects.get(key) as ResourceQuota;
    apply({ op: 'update', key, object: { ...quota, status: now } as ResourceQuota });
  };
  set(status('2', '1'));
  apply(secret('two'));
  set(status('1', '2'));
  assert.equal(said, [], 'what is there already may be more than is allowed by now');
  set(status('5', '1'));
  assert.equal(said.splice(0), ['within-quota']);
  set(status('2', '0'));
  said.length = 0;
  apply(secret('three'));
  assert.equal(said, ['within-quota']);
});

test.run();
