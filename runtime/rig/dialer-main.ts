// Runs in the router's network namespace. It opens TCP connections for its parent, and hands the sockets over.

import { Socket } from 'node:net';

export interface DialRequest {
  readonly id: number;
  readonly ip: string;
  readonly port: number;
}

export interface DialReply {
  readonly id: number;
  readonly error?: DialError;
}

interface DialError {
  readonly message: string;
  readonly code?: string | undefined;
}

/** A host that is cut off never answers. */
const connectTimeoutMs = 5_000;

function dial({ id, ip, port }: DialRequest): void {
  // Whatever this process read would be lost to the parent.
  const socket = new Socket().setNoDelay().pause();
  const timeout = setTimeout(fail, connectTimeoutMs, { code: 'ETIMEDOUT', message: `connect ETIMEDOUT ${ip}:${port}` });

  function fail({ message, code }: DialError): void {
    clearTimeout(timeout);
    socket.destroy();
    process.send?.({ id, error: { message, code } } satisfies DialReply);
  }

  socket.on('error', fail);
  try {
    socket.connect(port, ip, () => {
      clearTimeout(timeout);
      process.send?.({ id } satisfies DialReply, socket);
    });
  } catch (error) {
    fail(error as DialError);
  }
}

process.on('message', dial).on('disconnect', () => process.exit());
