// Connects the library's client and users' controllers to a real cluster.

import { createClient } from '../../sdk/client.ts';
import type { Client } from '../../sdk/client.ts';
import { defineController } from '../../sdk/controller.ts';
import type { Controller } from '../../sdk/controller.ts';
import type { Clock, Transport } from '../../sdk/environment.ts';
import { startController } from '../../sdk/start.ts';
import type { RunningController } from '../../sdk/start.ts';
import { endpointOf, inClusterEndpoint } from './kubeconfig.ts';
import { createHttpTransport } from './transport.ts';
import { after } from '../host/clock.ts';

export interface ConnectOptions {
  /** By default $KUBECONFIG, then the pod's service account, then the kubeconfig of a local Shoal cluster. */
  readonly kubeconfig?: string;
  readonly context?: string;
}

export interface ControllerOptions extends ConnectOptions {
  /** Standard error by default. */
  readonly log?: (message: string) => void;
}

const systemClock: Clock = { now: () => Date.now(), after };

export const connect = (options: ConnectOptions = {}): Client => createClient(transportFor(options), 'shoal-client');

/** Keeps the process alive until it is stopped. */
export function runController(controller: Controller, options: ControllerOptions = {}): RunningController {
  const { log = (message) => console.error(`${controller.name}: ${message}`) } = options;
  const environment = { transport: transportFor(options), clock: systemClock, random: Math.random, log };
  return startController(defineController(controller), environment);
}

function transportFor(options: ConnectOptions): Transport {
  const inPod = options.kubeconfig || options.context || process.env['KUBECONFIG'] ? null : inClusterEndpoint();
  return createHttpTransport(inPod ?? endpointOf({ ...options, anyCluster: true }));
}
