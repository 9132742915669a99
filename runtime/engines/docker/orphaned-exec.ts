// Docker never closes an exec's stream if it removes the container before it has handled the program's exit.

import type { Duplex } from 'node:stream';
import type Dockerode from 'dockerode';
import { statusOf } from '../shared/errors.ts';

const lookMs = 10_000;

/** Closes the stream once the container is gone, and a slow client has read all output. */
export function closeIfOrphaned(stream: Duplex, container: Dockerode.Container, everyMs: number = lookMs): void {
  const timer = setTimeout(() => void look(), everyMs).unref();
  stream.once('close', () => clearTimeout(timer));

  async function look(): Promise<void> {
    const isGone = await container.inspect().then(
      () => false,
      (error: unknown) => statusOf(error) === 404,
    );
    if (isGone && stream.readableLength === 0 && !stream.isPaused()) stream.destroy();
    if (!stream.destroyed) timer.refresh();
  }
}
