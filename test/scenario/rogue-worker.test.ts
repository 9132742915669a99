// A worker's identity in the hands of a test: it sends what only members may, and writes what is not its own.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createJoiner, stepJoiner } from '../../cluster/join.ts';
import { nonceWithLevels, thisRelease } from '../../cluster/release.ts';
import { get } from '../../cluster/state/query.ts';
import { decodeMessage, encodeCommand, encodeMessage } from '../../cluster/wire.ts';
import { decodeWorkerMessage, encodeWorkerMessage, isWorkerFrame } from '../../cluster/wire/workers.ts';
import { headIn } from '../../cluster/workers/lines.ts';
import { clusterWithWorkers } from './workers.ts';

/** Takes the place of peer-4, which runs the pod `own`, and attaches to the leader. */
function rogue() {
  const scene = clusterWithWorkers(),
    { world } = scene,
    { id, name } = world.machine(4),
    leader = scene.leader();
  scene.secret('foreign');
  const pods = {
    own: scene.run('own', 4),
    foreign: scene.run('foreign', 5, { envFrom: [{ secretRef: { name: 'foreign' } }] }),
  };
  world.crash(4);
  scene.pass(50);
  const heard = [],
    heads = [],
    session = 'rogue';
  const port = world.network.attach(id, [], (event) => {
    if (event.frame === undefined) return;
    world.checker.workers.reaches(name, event.frame, 'connection');
    const message = isWorkerFrame(event.frame) ? decodeWorkerMessage(event.frame) : decodeMessage(event.frame);
    heard.push(message);
    if (message.type !== 'update') return;
    heads.push(headIn(message.pieces));
    send({ type: 'ack', sequence: message.sequence, frames: 1 });
  });
  const send = (message) => port.workers.send(leader.id, encodeWorkerMessage({ session, ...message }));
  const knock = (frame) => {
    heard.length = 0;
    port.sendJoin(leader.id, frame);
    scene.pass(200);
    return heard.find(({ type }) => type !== 'update');
  };
  const attach = (as) =>
    knock(
      encodeWorkerMessage({
        type: 'attach',
        session,
        name: as,
        cursor: { epoch: 0, revision: 0 },
        resumes: false,
        levels: thisRelease,
      }),
    );
  port.dial(leader.address);
  scene.pass(50);
  port.workers.open(leader.id);
  assert.is(attach('peer-5').type, 'declined');
  assert.is(attach(name).type, 'attached');
  send({ type: 'heartbeat', ready: true, reason: '' });
  scene.pass(100);
  let last = 0;
  function ask(request) {
    last += 1;
    send({ type: 'request', id: last, oldest: last, request });
    const reply = () => heads.flatMap(({ replies }) => replies).find((each) => each.id === last);
    scene.until('a reply', () => reply() !== undefined, 1_000);
    return reply().result;
  }
  return { scene, id, leader, pods, heard, heads, ask, knock };
}

test('every message that only members may send is refused, on every channel', () => {
  const { scene, id, leader, pods, heard } = rogue(),
    { term, members } = leader.life.peer.log(),
    victim = scene.world.machine(5).id;
  const commandId = { origin: id, incarnation: 1, sequence: 1 };
  const command = encodeCommand({ id: commandId, ops: [{ op: 'delete', key: 'core/pods/default/foreign' }] });
  const target = {
    pod: 'core/pods/default/foreign',
    podUid: pods.foreign.metadata.uid,
    node: 'peer-5',
    container: 'app',
  };
  const logs = {
    ...target,
    follow: false,
    previous: false,
    timestamps: false,
    tailLines: null,
    sinceSeconds: null,
    limitBytes: null,
  };
  const streams = {
    ...target,
    kind: 'exec',
    command: ['sh'],
    stdin: false,
    stdout: true,
    stderr: true,
    tty: false,
    ports: [],
  };
  const rumours = [{ peer: members[1].id, status: 'dead', incarnation: 2 ** 47, from: id }];
  const messages = [
    { kind: 'log', message: { type: 'timeout-now', term: term + 1 } },
    { kind: 'gossip', message: { type: 'ping', sequence: 1, rumours, beats: [] } },
    { kind: 'repair', message: { type: 'pull', id: 1, first: 1 } },
    { kind: 'repair', message: { type: 'pull-snapshot', id: 2, index: 0, offset: 0 } },
    { kind: 'forward', ids: [commandId], data: [command] },
    { kind: 'not-appended', ids: [commandId], reason: '', leader: id, code: 'Retry' },
    { kind: 'read', id: 1 },
    { kind: 'read-reply', id: 1, index: 1, leader: id },
    { kind: 'admit', member: { id, name: 'peer-4', addresses: [], voter: true }, asOf: 1_000 },
    { kind: 'remove', peer: members[1].id, asOf: 1_000 },
    { kind: 'level-ask', id: 1 },
    { kind: 'level-reply', id: 1, maxLevel: 9 },
    { kind: 'logs-open', stream: '1/a', logs, credit: 1_000 },
    { kind: 'logs-credit', stream: '1/a', credit: 1 },
    { kind: 'logs-close', stream: '1/a' },
    { kind: 'flow-open', flow: '1/a', streams, port: 0 },
    { kind: 'flow-input', flow: '1/a', sequence: 0, input: { type: 'data', data: new Uint8Array(1) } },
    { kind: 'usage-ask', id: 1, pods: true },
    { kind: 'routes-ask', id: '1/1', ip: '10.0.0.2', revision: 0 },
    { kind: 'page-ask', id: '1', path: '/stats/summary' },
    { kind: 'actors-ask', id: '1', selectors: [] },
  ].map(encodeMessage);
  assert.equal(
    messages.map(decodeMessage).filter((message) => 'refused' in message),
    [],
    'a member could send each of them',
  );
  const amongMembers = [
    {
      type: 'report',
      run: 1,
      from: 0,
      to: 1,
      claims: [{ worker: victim, state: 'attached', ready: false, reason: 'forged' }],
    },
    { type: 'report-ask' },
    { type: 'move', session: '1.1', to: victim },
    { type: 'to-worker', worker: victim, frame: messages[12] },
    { type: 'from-worker', worker: victim, frame: messages[12] },
  ].map(encodeWorkerMessage);
  const relayed = messages.flatMap((frame) =>
    [leader.id, members[1].id, victim].map((peer) => encodeWorkerMessage({ type: 'relayed', peer, frame })),
  );

  const foreign = get(scene.state(), target.pod);
  heard.length = 0;
  // Straight into the peer, as if the network had let everything through.
  for (const frame of [...messages, ...amongMembers, ...relayed]) {
    for (const type of ['message', 'worker-message', 'join-message']) {
      const before = scene.notes.length;
      leader.life.peer.deliver({ type, from: id, frame });
      assert.match(
        scene.notes
          .slice(before)
          .map(({ area, what }) => `${area} ${what}`)
          .join(),
        /^wire (refused|stranger)$/,
      );
    }
  }
  scene.pass(2_000);
  assert.equal(
    [
      heard.filter(({ type }) => type !== 'update'),
      get(scene.state(), target.pod),
      leader.life.peer.log().term,
      leader.life.peer.log().members,
    ],
    [[], foreign, term, members],
  );
  assert.ok(leader.life.peer.status().workers.every(({ ready }) => ready));
});

test('a worker gets tokens only for its own pods, as their volumes ask for them', () => {
  const { pods, heads, ask } = rogue();
  const token = ({ metadata }, change = {}) =>
    ask({
      what: 'token',
      pod: `core/pods/default/${metadata.name}`,
      podUid: metadata.uid,
      audience: '',
      expirationSeconds: 3_607,
      askedWallMs: 0,
      ...change,
    }).ok;
  assert.equal(
    [
      token(pods.foreign),
      token(pods.own, { audience: 'vault' }),
      token(pods.own, { expirationSeconds: 2 ** 31 }),
      token(pods.own),
    ],
    [false, false, false, true],
  );
  const [issued, ...more] = heads.flatMap(({ tokens }) => tokens),
    claims = JSON.parse(Buffer.from(issued.token.split('.')[1], 'base64url').toString());
  assert.equal([more, claims['kubernetes.io'].pod.name, claims['kubernetes.io'].node.name], [[], 'own', 'peer-4']);
});

test("neither a worker's token nor a member's makes a worker a member", () => {
  const { scene, id, leader, knock } = rogue();
  function join(token) {
    const joiner = createJoiner({
      self: id,
      name: 'peer-4',
      addresses: [],
      token,
      nonce: nonceWithLevels('0'.repeat(32), thisRelease),
    });
    let [effect] = stepJoiner(joiner, { type: 'connected', door: leader.id });
    while (effect.type === 'send') {
      const { message } = knock(encodeMessage({ kind: 'join', message: effect.message }));
      effect = stepJoiner(joiner, { type: 'message', from: leader.id, message }).find(({ type }) => type !== 'disarm');
    }
    return effect.reason;
  }
  assert.match(join('worker.qrstuvwxyzabcdef'), 'that token admits only workers');
  assert.match(join('simula.abcdefghijklmnop'), '`shoal role peer-4 member` makes it a member');
  assert.ok(get(scene.state(), '_shoal/workers//peer-4'));
});

test.run();
