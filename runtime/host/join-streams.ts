// Makes one stream of a readable and a writable one.

import { Duplex } from 'node:stream';
import type { Readable, Writable } from 'node:stream';
import type { ReadableWritablePair } from 'node:stream/web';

/** Node takes a pair of its own streams, but its types name only a pair of web streams. */
export const joinStreams = (readable: Readable, writable: Writable): Duplex =>
  Duplex.from({ readable, writable } as unknown as ReadableWritablePair);
