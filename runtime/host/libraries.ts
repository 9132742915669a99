// Large libraries that many peers never use. Each loads at its first use, which saves the others time and memory.

import { createRequire } from 'node:module';
import type Grpc from '@grpc/grpc-js';
import type Dockerode from 'dockerode';
import type Protobuf from 'protobufjs';

const require = createRequire(import.meta.url);

export const loadGrpc = (): typeof Grpc => require('@grpc/grpc-js') as typeof Grpc;
export const loadProtobuf = (): typeof Protobuf => require('protobufjs') as typeof Protobuf;

export function dockerClient(options?: Dockerode.DockerOptions): Dockerode {
  return new (require('dockerode') as typeof Dockerode)(options);
}
