// A container's resolver. It follows the pod's hosts file and resolv.conf, and asks the DNS servers of Shoal's peers.

import { podHostsFile, podResolvConf } from '../../../actors/agents/dns/pod-files.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { DnsAnswer } from '../../../cluster/ports/dns.ts';
import type { Machine } from '../../world/machine.ts';
import type { Lookup } from '../protocol/messages.ts';
import { delayMs, isLost } from './socket.ts';
import type { Endpoint } from './socket.ts';
import type { KernelWorld } from './surroundings.ts';

export interface Resolver {
  /** By path. */
  readonly files: Readonly<Record<string, string>>;
  /** As the notice `lookUp`. */
  lookUp(name: string, type: string, done: (found: Lookup) => void): void;
}

/** For a program that has no DNS server. It knows only addresses. */
export function listResolver(addressesOf: (name: string) => readonly string[]): Resolver {
  return {
    files: {},
    lookUp(given, type, done) {
      const name = given.toLowerCase().replace(/\.$/, '');
      const found = name === 'localhost' ? ['127.0.0.1'] : [...addressesOf(name)];
      if (found.length === 0) done('ENOTFOUND');
      else done(type === 'host' || type === 'A' ? found : 'ENODATA');
    },
  };
}

/** As in glibc. */
const timeoutMs = 5_000;
const rounds = 2;

export function createResolver(kernel: KernelWorld, end: Endpoint, pod: Pod): Resolver {
  const standby = kernel.world.machines.find((machine) => machine !== end.machine && machine.life !== null);
  const servers = standby === undefined ? [end.machine] : [end.machine, standby];
  const hosts = podHostsFile(pod, end.ip, { hosts: '127.0.0.1\tlocalhost\n' });
  const resolvConf = podResolvConf(pod, { servers: servers.map(({ hostIP }) => hostIP), resolvConf: '' }).text ?? '';
  const searches = /^search (.*)/m.exec(resolvConf)?.[1]?.split(' ') ?? [];
  const dotsMin = Number(/\bndots:(\d+)/.exec(resolvConf)?.[1] ?? 1);
  const entries = hosts.split('\n').flatMap((line) => (/^[\d.]+\t/.test(line) ? [line.split(/\s+/)] : []));

  /** `done` gets null if no server answers. */
  function ask(name: string, type: string, left: readonly Machine[], done: (answer: DnsAnswer | null) => void): void {
    const [server, ...others] = left;
    if (server === undefined) return done(null);
    const there = { ...end, machine: server, node: server.name, pod: undefined };
    let isOver = false;
    function conclude(answer?: DnsAnswer): void {
      if (isOver) return;
      isOver = true;
      kernel.world.heap.cancel(timer);
      if (answer === undefined || answer.code === 'SERVFAIL') ask(name, type, others, done);
      else done(answer);
    }
    function reply(answer?: DnsAnswer): void {
      if (!isLost(kernel, there, end)) kernel.after(delayMs(kernel, there, end), () => conclude(answer));
    }
    const timer = kernel.after(timeoutMs, conclude);
    if (server.podNetwork.plan() === null || isLost(kernel, end, there)) return;
    kernel.after(delayMs(kernel, end, there), () => {
      if (server.life?.dns.query({ name, type }, reply, end.ip) !== true) reply();
    });
  }

  function search(names: readonly string[], type: string, done: (found: Lookup) => void): void {
    const [name = '', ...others] = names;
    ask(name, type, Array.from({ length: rounds }, () => servers).flat(), (answer) => {
      if (answer === null) return done('ETIMEOUT');
      const found = answer.records
        .filter((record) => record.type === type)
        .map(({ data }) =>
          typeof data === 'string' ? data : { name: data.target, port: data.port, priority: 0, weight: data.weight },
        );
      if (found.length > 0) return done(found);
      if (others.length > 0) return search(others, type, done);
      done(answer.code === 'NOERROR' && answer.forward === undefined ? 'ENODATA' : 'ENOTFOUND');
    });
  }

  return {
    files: { '/etc/hosts': hosts, '/etc/resolv.conf': resolvConf },
    lookUp(given, type, done) {
      const name = given.toLowerCase().replace(/\.$/, '');
      if (type !== 'host') return search([name], type, done);
      const listed = entries.filter((words) => words.includes(name, 1)).map(([ip = '']) => ip);
      if (listed.length > 0) return done(listed);
      const searched = given.endsWith('.') ? [] : searches.map((suffix) => `${name}.${suffix}`);
      search(name.split('.').length > dotsMin ? [name, ...searched] : [...searched, name], 'A', done);
    },
  };
}
