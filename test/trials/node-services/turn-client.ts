// turn-client.ts SERVER OWN_ADDRESS COUNT FIRST: relays a datagram and its answer through COUNT allocations of a TURN
// server (RFC 8656), and prints the relay addresses. FIRST says who sends first: `client`, `peer`, or another `relay`.

import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import * as assert from 'uvu/assert';

const [server, ownAddress, count, first] = process.argv.slice(2);
const cookie = Buffer.from('2112a442', 'hex');
const methods = { allocate: 0x3, permit: 0x8, send: 0x16, data: 0x17 };
const types = { peer: 0x12, data: 0x13, relayed: 0x16, transport: 0x19 };
const short = (number) => Buffer.from([number >> 8, number & 0xff]);
const masked = (bytes) => Buffer.from(bytes.map((byte, at) => byte ^ cookie[at]));

const encoded = ({ address, port }) =>
  Buffer.concat([short(1), masked(short(port)), masked(address.split('.').map(Number))]);
const decoded = (value) => ({
  port: masked([...value.subarray(2, 4)]).readUInt16BE(),
  address: masked([...value.subarray(4)]).join('.'),
});

function message(method, attributes) {
  const parts = attributes.flatMap(([type, value]) => [
    short(type),
    short(value.length),
    value,
    Buffer.alloc(-value.length & 3),
  ]);
  const body = Buffer.concat(parts);
  return Buffer.concat([short(method), short(body.length), cookie, randomBytes(12), body]);
}

function attributesOf(bytes) {
  const found = new Map();
  for (let at = 20; at < bytes.length; at += 4 + ((bytes.readUInt16BE(at + 2) + 3) & ~3))
    found.set(bytes.readUInt16BE(at), bytes.subarray(at + 4, at + 4 + bytes.readUInt16BE(at + 2)));
  return found;
}

const received = (socket) => once(socket, 'message', { signal: AbortSignal.timeout(20_000) });

/** A port that the kernel chose could still have the allocation of an earlier run. */
let nextPort = { client: 20_000, peer: 22_000, relay: 24_000 }[first];

async function open() {
  const socket = createSocket('udp4').unref();
  await once(socket.bind(nextPort++, ownAddress), 'listening');
  return socket;
}

async function allocate() {
  const socket = await open();
  async function ask(method, attributes) {
    socket.send(message(method, attributes), 3478, server);
    const [answer] = await received(socket);
    assert.is(answer.readUInt16BE(), method | 0x100, `the server refused: ${answer}`);
    return attributesOf(answer);
  }
  const granted = await ask(methods.allocate, [[types.transport, Buffer.from([17, 0, 0, 0])]]);
  return {
    relay: decoded(granted.get(types.relayed)),
    permit: (peer) => ask(methods.permit, [[types.peer, encoded(peer)]]),
    send: (text, peer) =>
      socket.send(
        message(methods.send, [
          [types.peer, encoded(peer)],
          [types.data, Buffer.from(text)],
        ]),
        3478,
        server,
      ),
    async receive() {
      const attributes = attributesOf((await received(socket))[0]);
      return [attributes.get(types.data), decoded(attributes.get(types.peer))];
    },
  };
}

async function plainPeer() {
  const socket = await open();
  return {
    relay: socket.address(),
    permit() {},
    send: (text, { port, address }) => socket.send(text, port, address),
    receive: () => received(socket),
  };
}

// The sockets don't keep the process alive, and neither do the timeouts.
const alive = setInterval(() => {}, 1_000);
const relays = [];
for (let at = 0; at < Number(count); at++) {
  const client = await allocate();
  const peer = await (first === 'relay' ? allocate() : plainPeer());
  await client.permit(peer.relay);
  await peer.permit(client.relay);
  const [caller, callee] = first === 'client' ? [client, peer] : [peer, client];
  caller.send('ping', callee.relay);
  const [ping, from] = await callee.receive();
  callee.send('pong', from);
  const [pong] = await caller.receive();
  assert.is(`${ping} ${pong}`, 'ping pong');
  relays.push(client.relay);
}
clearInterval(alive);
console.log(JSON.stringify(relays));
