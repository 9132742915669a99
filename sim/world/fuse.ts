// A process that dies within an event: its calls into the world pass through a fuse, which blows when so many
// have been made in one event and the next is due. What came before is done, what should come after never
// happens, and the process is gone when the event is over.
// What always holds: once blown, nothing of this process reaches the world any more; a fuse that is not set
// changes nothing.

import type { PeerId } from '../../cluster/ids.ts';
import type { Entry } from '../../cluster/protocol/log.ts';
import type { Ports } from '../../cluster/ports.ts';
import { decodeCommand, decodeMessage, isRefusal } from '../../cluster/wire.ts';
import { logNumbers, logTypes } from './check/facts/frames.ts';
import type { FusePort } from './faults/plan.ts';

export interface Fuse {
  /** Blows after so many calls of one event. */
  set(port: FusePort, calls: number): void;
  /**
   * Blows when the process, as the leader, has put so many of its own wishes into its log, and the next is to
   * leave it: neither its disk nor any other peer gets to know of that one.
   */
  setActs(wishes: number): void;
  unset(): void;
  /** An event begins. */
  begin(): void;
  readonly blown: boolean;
  /** A new process. */
  renew(): void;
  /** Whether a call to this port may be made. */
  passes(port: Exclude<FusePort, 'any'>): boolean;
  /** To the disk, or to another peer. */
  passesEntries(port: 'disk' | 'network', entries: readonly Entry[]): boolean;
  readonly countsActs: boolean;
}

/** The fuse of `self`'s processes. */
export function createFuse(self: PeerId): Fuse {
  let set: { readonly port: FusePort; readonly calls: number } | null = null;
  let made = 0, blown = false, acts: number | null = null, seen = 0;
  const fuse: Fuse = {
    set(port, calls) { set = { port, calls }; },
    setActs(wishes) { acts = wishes; },
    get countsActs() { return acts !== null; },
    unset() {
      set = null;
      acts = null;
    },
    begin() { made = 0; },
    get blown() { return blown; },
    renew() {
      blown = false;
      made = 0;
    },
    passes(port) {
      if (set === null || blown) return !blown;
      if (set.port !== 'any' && set.port !== port) return true;
      if (made < set.calls) {
        made += 1;
        return true;
      }
      blown = true;
      set = null;
      return false;
    },
    passesEntries(port, entries) {
      if (acts === null || blown) return fuse.passes(port);
      // The same entries go to several peers, and to the disk.
      const act = entries.findLast((entry) => entry.index > seen && isAct(entry, self));
      if (act === undefined) return fuse.passes(port);
      seen = act.index;
      acts -= 1;
      if (acts >= 0) return fuse.passes(port);
      blown = true;
      acts = null;
      return false;
    },
  };
  return fuse;
}

function entriesOf(frame: Uint8Array): readonly Entry[] {
  if (logNumbers(frame)[0] !== logTypes.append) return [];
  const message = decodeMessage(frame);
  if (isRefusal(message) || message.kind !== 'log' || message.message.type !== 'append') return [];
  return message.message.entries;
}

/** What a scheduler or a controller of `self` wants while it leads. */
function isAct({ kind, term, data }: Entry, self: PeerId): boolean {
  if (kind !== 'command') return false;
  const command = decodeCommand(data);
  return !isRefusal(command) && command.fence === term && command.id.origin === self;
}

/** The ports as a process has them that dies by this fuse. Clock, random and trace tell nobody anything. */
export function fused(ports: Ports, fuse: Fuse): Ports {
  const { disk, network, containers, clients, traffic, outbound, volumes } = ports;
  return {
    ...ports,
    ...volumes && { volumes: { ...volumes, call(op, call) { if (!fuse.blown) volumes.call(op, call); } } },
    disk: {
      write(write) { if (fuse.passesEntries('disk', write.entries)) disk.write(write); },
      saveSnapshot(meta, chunks, keepFrom) {
        if (fuse.passes('disk')) disk.saveSnapshot(meta, chunks, keepFrom);
      },
      saveFact(name, value) { if (fuse.passes('disk')) disk.saveFact(name, value); },
      probe() { if (!fuse.blown) disk.probe?.(); },
    },
    network: {
      ...network,
      setMembers(members) { if (fuse.passes('network')) network.setMembers(members); },
      send(to, frame) {
        const entries = fuse.countsActs ? entriesOf(frame) : [];
        if (fuse.passesEntries('network', entries)) network.send(to, frame);
      },
      publish(frame) { if (fuse.passes('network')) network.publish(frame); },
      dial(address) { if (fuse.passes('network')) network.dial(address); },
      sendJoin(to, frame) { if (fuse.passes('network')) network.sendJoin(to, frame); },
    },
    containers: {
      name: containers.name,
      call(op, call) { if (fuse.passes('containers')) containers.call(op, call); },
      openLog(stream, container, options, credit) {
        if (fuse.passes('containers')) containers.openLog(stream, container, options, credit);
      },
      logCredit(stream, bytes) { if (fuse.passes('containers')) containers.logCredit(stream, bytes); },
      closeLog(stream) { if (fuse.passes('containers')) containers.closeLog(stream); },
      openFlow(flow, target, credit) {
        if (fuse.passes('containers')) containers.openFlow(flow, target, credit);
      },
      flowInput(flow, input) { if (fuse.passes('containers')) containers.flowInput(flow, input); },
      flowCredit(flow, bytes) { if (fuse.passes('containers')) containers.flowCredit(flow, bytes); },
      closeFlow(flow) { if (fuse.passes('containers')) containers.closeFlow(flow); },
    },
    clients: {
      respond(id, response) { if (fuse.passes('clients')) clients.respond(id, response); },
      open(id, status, headers, first) {
        if (fuse.passes('clients')) clients.open(id, status, headers, first);
      },
      chunk(id, data) { if (fuse.passes('clients')) clients.chunk(id, data); },
      tell(ids, data) { for (const id of ids) if (fuse.passes('clients')) clients.chunk(id, data); },
      end(id) { if (fuse.passes('clients')) clients.end(id); },
      upgrade(id, streams) { if (fuse.passes('clients')) clients.upgrade(id, streams); },
      breakOff(id) { if (fuse.passes('clients')) clients.breakOff(id); },
      flowOutput(id, flow, channel, data) {
        if (fuse.passes('clients')) clients.flowOutput(id, flow, channel, data);
      },
      flowEnd(id, flow, end) { if (fuse.passes('clients')) clients.flowEnd(id, flow, end); },
      flowGrant(id, flow, bytes) { if (fuse.passes('clients')) clients.flowGrant(id, flow, bytes); },
    },
    traffic: { apply(routes) { if (!fuse.blown) traffic.apply(routes); } },
    outbound: {
      call(id, request) { if (fuse.passes('clients')) outbound.call(id, request); },
      stream(id, request, credit) { if (fuse.passes('clients')) outbound.stream(id, request, credit); },
      grant(id, bytes) { if (!fuse.blown) outbound.grant(id, bytes); },
      cancel(id) { if (!fuse.blown) outbound.cancel(id); },
    },
  };
}
