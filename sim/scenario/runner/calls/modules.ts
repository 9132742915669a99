// Calls the functions of users' modules. Each module runs as a JavaScript program outside the cluster, so its
// libraries get the simulated network and clock. module-main.ts is the other end.

import { basename, extname } from 'node:path';
import type { Socket } from '../../../programs/kernel/socket.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { FunctionTarget } from '../../file/calls/call.ts';
import type { Variables } from '../../file/calls/placeholders.ts';
import type { ModuleReply, ModuleRequest } from './module-protocol.ts';
import { answerWithin, failed } from './reach.ts';
import type { Answer, Reach } from './reach.ts';

const mainUrl = new URL(`./module-main${extname(import.meta.url)}`, import.meta.url).href;
/** The programs share one loopback, so each listens on a port of its own. */
const firstPort = 7_000;
/** Until the program listens. */
const dialPauseMs = 10;

export class Modules {
  readonly #reach: Reach;
  /** By file. */
  readonly #programs = new Map<string, ModuleProgram>();
  #connections = 0;

  constructor(reach: Reach) {
    this.#reach = reach;
  }

  /** Calls that pass the same number share the result of a module's `connect`. */
  newConnection(): number {
    this.#connections += 1;
    return this.#connections;
  }

  /** Rejects with `BadInput` if the module can't be loaded, or has ended its program. */
  call(target: FunctionTarget, connection: number, variables: Variables, timeoutMs: number): Promise<Answer> {
    let program = this.#programs.get(target.file);
    if (program === undefined) {
      program = new ModuleProgram(this.#reach, target.file, firstPort + this.#programs.size);
      this.#programs.set(target.file, program);
    }
    return program.call(target, connection, variables, timeoutMs);
  }

  close(connection: number): void {
    for (const program of this.#programs.values()) program.send({ close: connection });
  }
}

class ModuleProgram {
  readonly #reach: Reach;
  readonly #file: string;
  readonly #port: number;
  /** By the id of the call. */
  readonly #waiting = new Map<number, (reply: ModuleReply) => void>();
  /** What was sent before the program listened. */
  readonly #unsent: string[] = [];
  #socket: Socket | undefined;
  #lastId = 0;
  /** Why no call can succeed any more. */
  #obstacle: string | undefined;

  constructor(reach: Reach, file: string, port: number) {
    this.#reach = reach;
    this.#file = file;
    this.#port = port;
    reach.kernel.startOutside(reach, { file, args: [String(port)], preload: mainUrl }, (code) => {
      this.#obstacle ??= `${basename(file)} has ended its program with code ${code}; throw an error instead`;
    });
    this.#dial();
  }

  async call(target: FunctionTarget, connection: number, variables: Variables, timeoutMs: number): Promise<Answer> {
    this.#lastId += 1;
    const id = this.#lastId;
    const answer = await answerWithin(this.#reach, timeoutMs, (settle) => {
      this.#waiting.set(id, (reply) => settle(this.#answerOf(reply, target)));
      this.send({ id, connection, name: target.name, variables: Object.fromEntries(variables) });
      return () => void this.#waiting.delete(id);
    });
    if (this.#obstacle !== undefined) throw new BadInput(this.#obstacle);
    return answer;
  }

  send(request: ModuleRequest): void {
    const line = `${JSON.stringify(request)}\n`;
    if (this.#socket === undefined) this.#unsent.push(line);
    else this.#socket.send(Buffer.from(line));
  }

  #answerOf({ outcome, text }: ModuleReply, { name, isOptional }: FunctionTarget): Answer {
    const { answerBytesMax } = this.#reach;
    const module = basename(this.#file);
    switch (outcome) {
      case 'returned':
        return { text: text.slice(0, answerBytesMax), isCut: text.length > answerBytesMax };
      case 'returned false':
        return failed('declined', 'it returned false');
      case 'threw':
        return failed('failed', text);
      case 'missing':
        return isOptional ? { text: '' } : failed('missing', `${module} exports no function "${name}"`);
      case 'not loaded':
        this.#obstacle ??= `can't load ${module}: ${text}`;
        return failed('failed', text);
    }
  }

  #dial(): void {
    const { kernel, end } = this.#reach;
    let unread = Buffer.alloc(0);
    const socket = kernel.connect(end, { ip: '127.0.0.1', port: this.#port }, 0, {
      connected: (error) => {
        if (error === null) {
          this.#socket = socket;
          socket.send(Buffer.from(this.#unsent.splice(0).join('')));
        } else if (this.#obstacle === undefined) {
          this.#reach.after(dialPauseMs, () => this.#dial());
        }
      },
      data: (bytes) => {
        socket.consumed(bytes.length);
        unread = Buffer.concat([unread, bytes]);
        for (let lineEnd = unread.indexOf('\n'); lineEnd >= 0; lineEnd = unread.indexOf('\n')) {
          const reply = JSON.parse(unread.toString('utf8', 0, lineEnd)) as ModuleReply;
          unread = unread.subarray(lineEnd + 1);
          this.#waiting.get(reply.id)?.(reply);
        }
      },
      ended() {},
    });
  }
}
