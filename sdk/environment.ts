// What a controller needs from its surroundings. A real cluster and the simulator each implement this.

import type { InspectionEvent } from 'xstate';

export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** With its query string. */
  readonly path: string;
  readonly body?: string;
  readonly contentType?: string;
}

export interface HttpResponse {
  readonly status: number;
  readonly body: string;
}

export type Cancel = () => void;

export interface Transport {
  /** Rejects if no response arrives. The request may have taken effect all the same. */
  request(request: HttpRequest): Promise<HttpResponse>;
  /** Streams the body of a GET. Unless cancelled, `onEnd` is called once, however the stream ends or fails. */
  stream(path: string, onText: (text: string) => void, onEnd: () => void): Cancel;
}

export interface Clock {
  /** Milliseconds since the Unix epoch. */
  now(): number;
  after(ms: number, work: () => void): Cancel;
}

export interface Environment {
  readonly transport: Transport;
  readonly clock: Clock;
  /** In [0, 1). */
  readonly random: () => number;
  readonly log: (message: string) => void;
  /** In a simulation: gets XState's inspection events of the controller's actors. */
  readonly inspect?: ((event: InspectionEvent) => void) | undefined;
}

export const sleep = (clock: Clock, ms: number): Promise<void> => new Promise((wake) => clock.after(ms, wake));

export { messageOf } from '../cluster/error-message.ts';
