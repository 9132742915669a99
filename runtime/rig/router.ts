// A rig's router: the network namespace that joins its hosts, cuts their links, and connects this process to them.

import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { extname, join } from 'node:path';
import { createCgroup, inCgroup } from './cgroups.ts';
import type { DialReply, DialRequest } from './dialer-main.ts';
import type { Place } from './ledger.ts';
import { configure, cutRules, lanCommands } from './network.ts';
import type { Cut } from './network.ts';
import { cleanEnvironment, run, startUntilReady } from './programs.ts';
import type { Prefix } from './programs.ts';
import { createTurns } from './turns.ts';
import type { Undo } from './types.ts';

export interface Router {
  /** Enters only its network namespace. */
  readonly enter: Prefix;
  connect(ip: string, port: number): Promise<Socket>;
  cut(cuts: readonly Cut[]): Promise<Undo>;
  /** Whether a cut drops packets between these ports, in either direction. */
  separates(port: string, other: string): boolean;
  healAll(): Promise<void>;
  /** Ends `connect`. The network stays. */
  disconnect(): void;
}

const dialer = join(import.meta.dirname, `dialer-main${extname(import.meta.filename)}`);

/** A router that forwards answers a packet for the outside with "network unreachable", so that programs fail fast. */
const routerScript = 'echo 1 >/proc/sys/net/ipv4/ip_forward; echo $$; exec sleep infinity';

export async function startRouter({ path }: Place, signal: AbortSignal): Promise<Router> {
  createCgroup(path);
  const command = [...inCgroup(path), 'unshare', '--net', 'sh', '-ec', routerScript];
  const { firstLine: pid } = await startUntilReady('create a network namespace', command, signal);
  const enter = ['nsenter', `--net=/proc/${pid}/ns/net`];
  await configure(enter, ['link set lo up', ...lanCommands(0)]);

  const active = new Set<readonly Cut[]>();
  const inTurn = createTurns();
  function applyCuts(): Promise<void> {
    return inTurn([active], async () => {
      if (signal.aborted) return;
      await run('cut the network', [...enter, 'nft', '-f', '-'], { input: cutRules([...active].flat()) });
    });
  }

  return {
    enter,
    ...startDialer([...inCgroup(path), ...enter]),
    async cut(cuts) {
      active.add(cuts);
      await applyCuts();
      return async () => {
        if (active.delete(cuts)) await applyCuts();
      };
    },
    separates(port, other) {
      const drops = (sender: string, receiver: string): boolean =>
        [...active].flat().some(({ from, to }) => from.includes(sender) && to.includes(receiver));
      return drops(port, other) || drops(other, port);
    },
    async healAll() {
      active.clear();
      await applyCuts();
    },
  };
}

/** A socket stays in the network namespace in which it was made, also when it is handed to another process. */
function startDialer([program = '', ...args]: Prefix): Pick<Router, 'connect' | 'disconnect'> {
  const child = spawn(program, [...args, process.execPath, dialer], {
    env: cleanEnvironment(),
    cwd: '/',
    detached: true,
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  const pending = new Map<number, PromiseWithResolvers<Socket>>();
  const closed = (): Error => new Error("the hosts' network is closed");
  let lastId = 0;

  function failAll(): void {
    for (const call of pending.values()) call.reject(closed());
    pending.clear();
  }

  child.on('error', failAll).on('disconnect', failAll);
  child.on('message', ({ id, error }: DialReply, socket) => {
    const call = pending.get(id);
    pending.delete(id);
    if (socket) call?.resolve(socket as Socket);
    else call?.reject(Object.assign(new Error(error?.message ?? 'the connection was lost'), { code: error?.code }));
  });
  child.unref();
  return {
    connect(ip, port) {
      if (!child.connected) return Promise.reject(closed());
      const call = Promise.withResolvers<Socket>();
      const request: DialRequest = { id: ++lastId, ip, port };
      pending.set(request.id, call);
      child.send(request);
      return call.promise;
    },
    disconnect() {
      if (child.connected) child.disconnect();
    },
  };
}
